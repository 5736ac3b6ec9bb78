using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// Revokes those of some client leases that have no key, and that the caller may revoke. It never ends a lock, even if
/// its holder has taken it after the sender listed the leases.
/// </summary>
public sealed record LeaseRevokeUnusedCommand(ImmutableArray<long> Ids) : KvCommand
{
    internal const byte Tag = 67;

    internal static LeaseRevokeUnusedCommand Read(ref ByteReader reader) => new(reader.Numbers());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Numbers(Ids);

    internal override KvErrorCode Check(in Authorizer caller) => caller.CheckUser();

    internal override KvResult Apply(KvState state)
    {
        var (leases, caller) = (state.Store.Leases, state.AuthorizerFor(Caller));
        foreach (var id in Ids)
        {
            var isUnused = leases.IsClientLease(id) && leases.Table[id].Keys.IsEmpty;
            if (isUnused && caller.CheckLease(id, Access.Write) == KvErrorCode.None)
            {
                leases.Remove(id);
            }
        }

        return new DoneResult();
    }
}
