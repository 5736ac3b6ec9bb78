using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>
/// Translates etcd's requests to operations of the store. <see cref="RequestChecks"/> must have accepted them.
/// </summary>
internal static class ToKv
{
    /// <summary>
    /// Converts an etcd key range. An empty end selects a single key. An end of one zero byte means no upper bound.
    /// </summary>
    internal static KeyRange ConvertRange(ByteString key, ByteString end)
    {
        if (end.IsEmpty)
        {
            return KeyRange.SingleKey(key.Memory);
        }

        var unbounded = end.Length == 1 && end[0] == 0;
        return new KeyRange(key.Memory, unbounded ? ReadOnlyMemory<byte>.Empty : end.Memory);
    }

    internal static RangeOp ConvertOp(RangeRequest request) =>
        new(ConvertRange(request.Key, request.RangeEnd))
        {
            Limit = Math.Max(0, request.Limit),
            Revision = Math.Max(0, request.Revision),
            Order = (SortOrder)request.SortOrder,
            Target = (SortTarget)request.SortTarget,
            KeysOnly = request.KeysOnly,
            CountOnly = request.CountOnly,
            MinModRevision = request.MinModRevision,
            MaxModRevision = request.MaxModRevision,
            MinCreateRevision = request.MinCreateRevision,
            MaxCreateRevision = request.MaxCreateRevision,
        };

    internal static PutOp ConvertOp(PutRequest request, EtcdApiOptions limits) =>
        new(request.Key.Memory, request.Value.Memory)
        {
            Lease = request.PaxosstoreTtl == 0 ? request.Lease : 0,
            TtlSeconds = request.PaxosstoreTtl == 0 ? 0 : ConvertTtl(request.PaxosstoreTtl, limits),
            PreviousKv = request.PrevKv,
            IgnoreValue = request.IgnoreValue,
            IgnoreLease = request is { IgnoreLease: true, PaxosstoreTtl: 0 },
        };

    /// <summary>Raises a TTL that is too short, and refuses one that is too long, as etcd does.</summary>
    internal static long ConvertTtl(long seconds, EtcdApiOptions limits) =>
        seconds <= limits.MaxLeaseTtlSeconds
            ? Math.Max(seconds, limits.MinLeaseTtlSeconds)
            : throw EtcdErrors.LeaseTtlTooLarge;

    internal static DeleteRangeOp ConvertOp(DeleteRangeRequest request) =>
        new(ConvertRange(request.Key, request.RangeEnd)) { PreviousKvs = request.PrevKv };

    internal static TxnOp ConvertOp(TxnRequest request, EtcdApiOptions limits) =>
        new(
            [.. request.Compare.Select(ConvertCondition)],
            [.. request.Success.Select(op => ConvertOp(op, limits))],
            [.. request.Failure.Select(op => ConvertOp(op, limits))]
        );

    private static KvOp ConvertOp(RequestOp op, EtcdApiOptions limits) =>
        op.RequestCase switch
        {
            RequestOp.RequestOneofCase.RequestRange => ConvertOp(op.RequestRange),
            RequestOp.RequestOneofCase.RequestPut => ConvertOp(op.RequestPut, limits),
            RequestOp.RequestOneofCase.RequestDeleteRange => ConvertOp(op.RequestDeleteRange),
            RequestOp.RequestOneofCase.RequestTxn => ConvertOp(op.RequestTxn, limits),
            _ => throw EtcdErrors.KeyNotFound,
        };

    // An operand that does not match the target is treated as zero or empty.
    private static Comparison ConvertCondition(Compare compare)
    {
        var number = compare.Target switch
        {
            Compare.Types.CompareTarget.Version => compare.Version,
            Compare.Types.CompareTarget.Create => compare.CreateRevision,
            Compare.Types.CompareTarget.Mod => compare.ModRevision,
            Compare.Types.CompareTarget.Lease => compare.Lease,
            _ => 0,
        };
        return new Comparison(
            ConvertRange(compare.Key, compare.RangeEnd),
            (CompareTarget)compare.Target,
            (CompareResult)compare.Result,
            number,
            compare.Value.Memory
        );
    }
}
