using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Runs a put, a delete or a transaction. All its changes share one new revision.</summary>
public sealed record WriteCommand(KvOp Op) : KvCommand
{
    internal const byte Tag = 1;

    /// <inheritdoc/>
    public override bool WritesRawRecords() => IsRaw(Op);

    private static bool IsRaw(KvOp op) =>
        op is TxnOp txn
            ? txn.Success.Any(IsRaw) || txn.Failure.Any(IsRaw)
            : op is PutOp { Space: not KeySpace.User } or DeleteRangeOp { Range.Space: not KeySpace.User };

    /// <inheritdoc/>
    public override bool AddsData() => Op.HasPut;

    internal static WriteCommand Read(ref ByteReader reader) => new(OperationTable.ReadOp(ref reader));

    internal override void Write(ByteWriter writer) => Op.Write(writer.Byte(Tag));

    internal override IEnumerable<ValueComparison> FindValueComparisons(ApiSettings apis) =>
        Op is TxnOp { ComparesValues: true } txn ? txn.FindValueComparisons() : [];

    internal override KvErrorCode Check(in Authorizer caller) => Op.Check(caller);

    internal override KvResult Apply(KvState state)
    {
        // As in etcd, the alarm also refuses a put in the branch that would not run.
        if (state.Quota.IsClosed && Op.HasPut)
        {
            return new RefusedResult(KvErrorCode.NoSpace);
        }

        var transaction = new Transaction(state);
        var error = Op.Validate(transaction);
        transaction.RecordLastRead();
        if (transaction.IsTooCostly)
        {
            return new RefusedResult(KvErrorCode.TooCostly);
        }

        if (error != KvErrorCode.None)
        {
            return new RefusedResult(error);
        }

        if (transaction.AddedLeases > 0 && !state.Quota.AdmitsLeases(transaction.AddedLeases))
        {
            return new RefusedResult(KvErrorCode.ShareExceeded);
        }

        state.Store.Begin();
        var result = Op.Run(transaction);
        state.Store.Commit();
        return new WriteResult(result);
    }
}

/// <summary>The result of <see cref="WriteCommand"/>.</summary>
public sealed record WriteResult(KvOpResult Op) : KvResult
{
    internal const byte Tag = 1;

    /// <inheritdoc/>
    public override int RecordCount => Op.RecordCount;

    /// <inheritdoc/>
    public override long CopyBytes => Op.CopyBytes;

    /// <inheritdoc/>
    public override KvResult Load(ILoadedValues values) => this with { Op = Op.Load(values) };

    internal static WriteResult Read(ref ByteReader reader) => new(OperationTable.ReadOpResult(ref reader));

    internal override void Write(ByteWriter writer) => Op.Write(WriteHead(writer, Tag));
}
