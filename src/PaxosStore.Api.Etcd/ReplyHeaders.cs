using Etcdserverpb;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Etcd;

/// <summary>Creates response headers, which contain the cluster ID, member ID, revision and term.</summary>
internal sealed class ReplyHeaders(IKvStore store)
{
    private StoreStatus? _identity;

    internal ulong ClusterId => Identity.ClusterId;

    internal ulong MemberId => Identity.MemberId;

    // Cached, because computing the status can be expensive. The IDs are final once the member knows a leader.
    private StoreStatus Identity
    {
        get
        {
            if (_identity is { } cachedIdentity)
            {
                return cachedIdentity;
            }

            var status = store.Status;
            if (status.LeaderId != 0)
            {
                _identity = status;
            }

            return status;
        }
    }

    internal ResponseHeader At(long revision, ulong term)
    {
        var id = Identity;
        return new ResponseHeader
        {
            ClusterId = id.ClusterId,
            MemberId = id.MemberId,
            Revision = revision,
            RaftTerm = term,
        };
    }

    internal ResponseHeader At(KvView view) => At(view.Revision, view.Term);

    internal ResponseHeader At(KvResult result) => At(result.Revision, result.Term);
}
