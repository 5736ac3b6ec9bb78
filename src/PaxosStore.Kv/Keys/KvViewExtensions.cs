using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Runs read-only operations on a view.</summary>
public static class KvViewExtensions
{
    /// <summary>Reads keys. The records only refer to large values; see <see cref="ILoadable{T}"/>.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> (possibly due to a concurrent compaction) or
    /// <see cref="KvErrorCode.FutureRevision"/>.
    /// </exception>
    public static RangeResult Range(this KvView view, RangeOp op) => view.Reader.Range(op);

    /// <summary>Like <see cref="Range"/>, for a reply that is streamed.</summary>
    /// <param name="view">The state.</param>
    /// <param name="op">The range.</param>
    /// <param name="budget">Pays for the read in place of the view's own, which saves a copy of the view.</param>
    public static KeySelection Select(this KvView view, RangeOp op, IReadBudget? budget = null) =>
        (budget is null ? view.Reader : view.Reader with { Budget = budget }).Select(op);

    /// <summary>Evaluates a read-only transaction whose ranges each return a <see cref="KeySelection"/>.</summary>
    /// <exception cref="KvException">See <see cref="Range"/>.</exception>
    /// <exception cref="InvalidOperationException">The transaction contains a write.</exception>
    public static TxnResult Select(this KvView view, TxnOp txn) =>
        (TxnResult)Evaluate(txn, new Transaction(view) { IsStreamed = true });

    /// <summary>Evaluates a read-only transaction.</summary>
    /// <exception cref="KvException">See <see cref="Range"/>.</exception>
    /// <exception cref="InvalidOperationException">The transaction contains a write.</exception>
    public static TxnResult Evaluate(this KvView view, TxnOp txn) => (TxnResult)view.Evaluate((KvOp)txn);

    /// <summary>Evaluates a read-only operation.</summary>
    /// <exception cref="KvException">See <see cref="Range"/>.</exception>
    /// <exception cref="InvalidOperationException">The operation is a write.</exception>
    public static KvOpResult Evaluate(this KvView view, KvOp op) => Evaluate(op, new Transaction(view));

    private static KvOpResult Evaluate(KvOp op, Transaction transaction)
    {
        if (op.Writes)
        {
            throw new InvalidOperationException("An operation that writes must go through the log.");
        }

        // This pass only charges the budget. An invalid range throws later, when it runs.
        op.Validate(transaction);
        return transaction.IsTooCostly ? throw new KvException(KvErrorCode.TooCostly) : op.Run(transaction);
    }

    /// <summary>Checks that the caller has all permissions that <paramref name="op"/> requires.</summary>
    public static KvErrorCode Check(this KvView view, Caller? caller, KvOp op) =>
        op.Check(new Authorizer(view.Auth, view.Leases, caller));
}
