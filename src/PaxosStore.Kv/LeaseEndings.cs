using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv;

/// <summary>Maps each <see cref="LeaseEnding"/> to the key space that handles it.</summary>
internal static class LeaseEndings
{
    public static void End(KvState state, KeyLease lease)
    {
        switch (lease.Ending)
        {
            case LeaseEnding.Delete:
                state.Store.Revoke(lease.Id);
                break;
            case LeaseEnding.Znodes:
                ZnodeEdit.EndLease(state, lease.Id);
                break;
            case LeaseEnding.Catalog:
                var edit = new CatalogEdit(state);
                edit.Expire(lease);
                edit.Commit();
                break;
        }
    }
}
