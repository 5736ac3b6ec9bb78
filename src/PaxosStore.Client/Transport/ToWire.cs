using Google.Protobuf;
using Wire = Etcdserverpb;

namespace PaxosStore.Client.Transport;

/// <summary>
/// Translates requests to etcd's messages. The public enums use etcd's numeric values, so a cast converts them.
/// </summary>
internal static class ToWire
{
    internal static ByteString Wrap(Bytes bytes) => UnsafeByteOperations.UnsafeWrap(bytes.Memory);

    internal static Wire.RangeRequest Range(RangeOperation operation) =>
        new()
        {
            Key = Wrap(operation.Range.Start),
            RangeEnd = Wrap(operation.Range.End),
            Limit = operation.Limit,
            Revision = operation.Revision,
            SortTarget = (Wire.RangeRequest.Types.SortTarget)operation.SortBy,
            SortOrder = operation switch
            {
                { Descending: true } => Wire.RangeRequest.Types.SortOrder.Descend,
                { SortBy: SortBy.Key } => Wire.RangeRequest.Types.SortOrder.None,
                _ => Wire.RangeRequest.Types.SortOrder.Ascend,
            },
            KeysOnly = operation.KeysOnly,
            CountOnly = operation.CountOnly,
            Serializable = operation.Serializable,
            MaxCreateRevision = operation.MaxCreateRevision,
            MinModRevision = operation.MinModRevision,
        };

    internal static Wire.PutRequest Put(PutOperation operation)
    {
        var request = new Wire.PutRequest
        {
            Key = Wrap(operation.Key),
            Value = Wrap(operation.Value),
            Lease = operation.LeaseId,
            PrevKv = operation.ReturnPrevious,
        };
        if (operation.TimeToLive is not { } timeToLive)
        {
            return request;
        }

        if (operation.LeaseId != 0)
        {
            throw new ArgumentException("Set TimeToLive for a lease of the key's own, or LeaseId, but not both.");
        }

        // The last two fields make etcd refuse the request; see EtcdExpiry.
        request.PaxosstoreTtl = Seconds(timeToLive);
        request.IgnoreLease = true;
        request.Lease = -1;
        return request;
    }

    /// <summary>Rounds a time to live up to whole seconds.</summary>
    internal static long Seconds(TimeSpan timeToLive)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
        return (long)Math.Ceiling(timeToLive.TotalSeconds);
    }

    internal static Wire.DeleteRangeRequest Delete(DeleteOperation operation) =>
        new()
        {
            Key = Wrap(operation.Range.Start),
            RangeEnd = Wrap(operation.Range.End),
            PrevKv = operation.ReturnPrevious,
        };

    internal static Wire.TxnRequest Transaction(Transaction transaction) =>
        new()
        {
            Compare = { transaction.Conditions.Select(Compare) },
            Success = { transaction.OnSuccess.Select(Step) },
            Failure = { transaction.OnFailure.Select(Step) },
        };

    internal static Wire.WatchRequest Watch(WatchRequest request) =>
        new()
        {
            CreateRequest = new Wire.WatchCreateRequest
            {
                Key = Wrap(request.Range.Start),
                RangeEnd = Wrap(request.Range.End),
                StartRevision = request.FromRevision,
                PrevKv = request.ReturnPrevious,
                ProgressNotify = true,
            },
        };

    private static Wire.RequestOp Step(Operation operation) =>
        operation switch
        {
            RangeOperation range => new() { RequestRange = Range(range) },
            PutOperation put => new() { RequestPut = Put(put) },
            DeleteOperation delete => new() { RequestDeleteRange = Delete(delete) },
            _ => throw new ArgumentException("A step must be a get, a put or a delete.", nameof(operation)),
        };

    private static Wire.Compare Compare(Condition condition)
    {
        Wire.Compare compare = condition.Target switch
        {
            CompareTarget.Version => new() { Version = condition.Number },
            CompareTarget.CreateRevision => new() { CreateRevision = condition.Number },
            CompareTarget.ModRevision => new() { ModRevision = condition.Number },
            CompareTarget.LeaseId => new() { Lease = condition.Number },
            _ => new() { Value = Wrap(condition.Operand) },
        };
        compare.Key = Wrap(condition.Range.Start);
        compare.RangeEnd = Wrap(condition.Range.End);
        compare.Target = (Wire.Compare.Types.CompareTarget)condition.Target;
        compare.Result = (Wire.Compare.Types.CompareResult)condition.Operator;
        return compare;
    }
}
