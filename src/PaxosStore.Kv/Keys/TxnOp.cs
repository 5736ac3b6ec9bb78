using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// A transaction. It evaluates the comparisons against the initial state, then runs the success operations if all are
/// true, or otherwise the failure operations.
/// </summary>
public sealed record TxnOp(
    ImmutableArray<Comparison> Compare,
    ImmutableArray<KvOp> Success,
    ImmutableArray<KvOp> Failure
) : KvOp
{
    internal const byte Tag = 4;

    /// <summary>The comparisons. Like the branches, they default to an empty array.</summary>
    public ImmutableArray<Comparison> Compare { get; init; } = Compare.IsDefault ? [] : Compare;

    /// <summary>The operations that run when all conditions hold.</summary>
    public ImmutableArray<KvOp> Success { get; init; } = Success.IsDefault ? [] : Success;

    /// <summary>The operations that run when a condition does not hold.</summary>
    public ImmutableArray<KvOp> Failure { get; init; } = Failure.IsDefault ? [] : Failure;

    /// <summary>Whether no branch writes, at any depth.</summary>
    public bool IsReadOnly => !Writes;

    internal override bool Writes => AllOps.Any(op => op.Writes);

    internal override bool HasPut => AllOps.Any(op => op.HasPut);

    /// <summary>Whether a comparison at any depth is one of values. It allocates nothing.</summary>
    internal bool ComparesValues =>
        Compare.Any(static comparison => comparison.Target == CompareTarget.Value)
        || Success.Any(static op => op is TxnOp { ComparesValues: true })
        || Failure.Any(static op => op is TxnOp { ComparesValues: true });

    private IEnumerable<KvOp> AllOps => Success.Concat(Failure);

    internal static TxnOp Read(ref ByteReader reader)
    {
        reader.Enter();
        var txn = new TxnOp(
            reader.List(Comparison.Read),
            reader.List(OperationTable.ReadOp),
            reader.List(OperationTable.ReadOp)
        );
        reader.Leave();
        return txn;
    }

    internal override void Write(ByteWriter writer) =>
        writer
            .Enter()
            .Byte(Tag)
            .List(Compare, static (w, comparison) => comparison.Write(w))
            .List(Success, static (w, op) => op.Write(w))
            .List(Failure, static (w, op) => op.Write(w))
            .Leave();

    /// <inheritdoc cref="KvCommand.FindValueComparisons"/>
    internal IEnumerable<ValueComparison> FindValueComparisons()
    {
        var own =
            from comparison in Compare
            where comparison.Target == CompareTarget.Value
            let isEquality = comparison.Result is CompareResult.Equal or CompareResult.NotEqual
            select new ValueComparison(comparison.Range, comparison.Value, isEquality);
        return own.Concat(AllOps.OfType<TxnOp>().SelectMany(nested => nested.FindValueComparisons()));
    }

    internal override KvErrorCode Check(in Authorizer caller)
    {
        var error = caller.CheckUser();
        if (error != KvErrorCode.None || caller.IsRoot)
        {
            return error;
        }

        foreach (var comparison in Compare)
        {
            if (error == KvErrorCode.None)
            {
                error = caller.Check(Access.Read, comparison.Range);
            }
        }

        foreach (var op in AllOps)
        {
            if (error == KvErrorCode.None)
            {
                error = op.Check(caller);
            }
        }

        return error;
    }

    /// <summary>Reports the errors of writes before those of reads, as etcd does.</summary>
    internal override KvErrorCode Validate(Transaction transaction)
    {
        var error = Validate(transaction, writes: true);
        return error != KvErrorCode.None ? error : Validate(transaction, writes: false);
    }

    internal override KvOpResult Run(Transaction transaction)
    {
        var ops = SelectedBranch(transaction);
        var results = ImmutableArray.CreateBuilder<KvOpResult>(ops.Length);
        foreach (var op in ops)
        {
            results.Add(op.Run(transaction));
        }

        return new TxnResult(transaction.Holds(this), results.MoveToImmutable());
    }

    private KvErrorCode Validate(Transaction transaction, bool writes)
    {
        foreach (var op in SelectedBranch(transaction))
        {
            var error = op switch
            {
                TxnOp nested => nested.Validate(transaction, writes),
                _ when op.Writes == writes => op.Validate(transaction),
                _ => KvErrorCode.None,
            };
            if (error != KvErrorCode.None)
            {
                return error;
            }
        }

        return KvErrorCode.None;
    }

    private ImmutableArray<KvOp> SelectedBranch(Transaction transaction) => transaction.Holds(this) ? Success : Failure;
}

/// <summary>The result of <see cref="TxnOp"/>.</summary>
public sealed record TxnResult(bool Succeeded, ImmutableArray<KvOpResult> Responses) : KvOpResult
{
    internal override int RecordCount => Responses.Sum(static response => response.RecordCount);

    internal override long CopyBytes => Responses.Sum(static response => response.CopyBytes);

    internal override KvOpResult Load(ILoadedValues values) =>
        this with
        {
            Responses = [.. Responses.Select(response => response.Load(values))],
        };

    internal static TxnResult Read(ref ByteReader reader)
    {
        reader.Enter();
        var result = new TxnResult(reader.Flag(), reader.List(OperationTable.ReadOpResult));
        reader.Leave();
        return result;
    }

    internal override void Write(ByteWriter writer) =>
        writer
            .Enter()
            .Byte(TxnOp.Tag)
            .Flag(Succeeded)
            .List(Responses, static (w, response) => response.Write(w))
            .Leave();
}
