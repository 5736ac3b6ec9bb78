using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Reports finished calls to the <see cref="RequestMonitor"/>.</summary>
internal static class CallRecorder
{
    private const string Watch = "Watch";

    private static readonly string[] CredentialErrors =
    [
        EtcdErrors.UserEmpty.Status.Detail,
        EtcdErrors.InvalidAuthToken.Status.Detail,
    ];

    /// <param name="context">The call.</param>
    /// <param name="method">Its short name.</param>
    /// <param name="request">The request, or null for a stream of them.</param>
    /// <param name="replyBytes">The size of the reply of a unary call.</param>
    /// <param name="error">The error, or null.</param>
    /// <param name="time">The duration, or null if the call waits for changes.</param>
    internal static void Record(
        EtcdCall context,
        string method,
        IMessage? request,
        long replyBytes,
        RpcException? error,
        TimeSpan? time
    )
    {
        if (context.Caller is not { } store)
        {
            return;
        }

        var bytes = (request?.CalculateSize() ?? 0) + replyBytes;
        var key = FindKeys(request, static (_, _) => true)?.Start ?? default;
        var hasFailed = error is { StatusCode: not StatusCode.Cancelled };
        var counts = RequestCounts.Of(bytes, time, hasFailed);

        // Each renewal has counted itself, and some clients open a stream for every one.
        var isCounted = method == nameof(Lease.LeaseBase.LeaseKeepAlive) && !hasFailed;
        store.Monitor.Record(store.Client, method, key.Span, isCounted ? counts with { Requests = 0 } : counts);

        if (error?.StatusCode == StatusCode.PermissionDenied)
        {
            key = FindDeniedKeys(store, request)?.Start ?? key;
            var denial = RequestMonitor.DescribeDenial(store.Client, method, key.Span);
            context.ResponseTrailers.Add("paxosstore-denied-bin", Encoding.UTF8.GetBytes(denial));
        }

        if (error is not null)
        {
            RecordRefusal(store, method, key.Span, error);
        }

        // After a timeout the change may still take effect.
        var mayHaveHappened =
            error?.StatusCode is null or StatusCode.Unavailable or StatusCode.Cancelled or StatusCode.DeadlineExceeded;
        if (store.IsAdmitted && mayHaveHappened && request is MoveLeaderRequest move)
        {
            store.Monitor.Audit.RecordAdministration(store.Client, "move-leader", $"{move.TargetID:x}", error is null);
        }
    }

    /// <summary>Records the creation of a watcher on a stream.</summary>
    internal static void RecordWatch(CallerStore store, in KeyRange range, RpcException? error)
    {
        var counts = RequestCounts.Of(range.Start.Length, time: null, hasFailed: error is not null, watches: 1);
        store.Monitor.Record(store.Client, Watch, range.Start.Span, counts);
        if (error is not null)
        {
            RecordRefusal(store, Watch, range.Start.Span, error);
        }
    }

    /// <summary>Records the events that a watch stream has sent.</summary>
    internal static void RecordEvents(CallerStore store, long bytes) =>
        store.Monitor.Record(store.Client, Watch, key: default, new RequestCounts { Bytes = bytes });

    private static void RecordRefusal(CallerStore store, string method, ReadOnlySpan<byte> key, RpcException error)
    {
        if (error.StatusCode == StatusCode.PermissionDenied)
        {
            store.Monitor.RecordDenial(store.Client, method, key);
        }
        else if (CredentialErrors.Contains(error.Status.Detail))
        {
            store.Monitor.RecordMissingCredentials(store.Client, method, key);
        }
    }

    private static KeyRange? FindDeniedKeys(CallerStore store, IMessage? request)
    {
        var auth = store.View.Auth;
        var caller = store.LastCaller is { } last ? auth.Refresh(last) : null;
        return FindKeys(request, (access, keys) => auth.Check(caller, access, keys) != KvErrorCode.None);
    }

    /// <summary>Returns the first keys of a request that meet a condition.</summary>
    private static KeyRange? FindKeys(IMessage? request, Func<Access, KeyRange, bool> condition)
    {
        return request switch
        {
            RangeRequest range => If(Access.Read, range.Key, range.RangeEnd),
            PutRequest put => If(Access.Write, put.Key),
            DeleteRangeRequest delete => If(Access.Write, delete.Key, delete.RangeEnd),
            Compare compare => If(Access.Read, compare.Key, compare.RangeEnd),
            TxnRequest txn => First(txn.Compare) ?? First(txn.Success) ?? First(txn.Failure),
            SequenceRequest sequence => First(sequence.Transactions),
            RequestOp op => FindKeys(
                op.RequestRange ?? op.RequestPut ?? op.RequestDeleteRange ?? (IMessage?)op.RequestTxn,
                condition
            ),
            V3Lockpb.LockRequest acquire => If(Access.Write, acquire.Name),
            V3Lockpb.UnlockRequest release => If(Access.Write, release.Key),
            V3Electionpb.CampaignRequest campaign => If(Access.Write, campaign.Name),
            V3Electionpb.LeaderRequest leader => If(Access.Read, leader.Name),
            VersionsRequest { Selection: { } selection } => If(Access.Read, selection.Name),
            ListRequest { Selection: { } selection } => If(Access.Read, selection.Name),
            RevertRequest revert => First(revert.Entries),
            WireEntry entry => If(Access.ReadWrite, entry.Name),
            _ => null,
        };

        KeyRange? If(Access access, ByteString key, ByteString? end = null) =>
            ToKv.ConvertRange(key, end ?? ByteString.Empty) is var keys && condition(access, keys) ? keys : null;

        KeyRange? First(IEnumerable<IMessage> parts)
        {
            foreach (var part in parts)
            {
                if (FindKeys(part, condition) is { } keys)
                {
                    return keys;
                }
            }

            return null;
        }
    }
}
