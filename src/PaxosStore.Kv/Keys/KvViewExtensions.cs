using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Runs read-only operations on a view.</summary>
public static class KvViewExtensions
{
    /// <summary>Reads keys.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> (also when a compaction newer than this view overtook the read) or
    /// <see cref="KvErrorCode.FutureRevision"/>.
    /// </exception>
    public static RangeResult Range(this KvView view, RangeOp op) => view.Reader.Range(op);

    /// <summary>Evaluates a transaction that writes nothing.</summary>
    /// <exception cref="KvException">As for <see cref="Range"/>.</exception>
    /// <exception cref="InvalidOperationException">A branch of it holds a write.</exception>
    public static TxnResult Evaluate(this KvView view, TxnOp txn) => (TxnResult)view.Evaluate((KvOp)txn);

    /// <summary>Evaluates an operation that writes nothing.</summary>
    /// <exception cref="KvException">As for <see cref="Range"/>.</exception>
    /// <exception cref="InvalidOperationException">It writes.</exception>
    public static KvOpResult Evaluate(this KvView view, KvOp op)
    {
        if (op.Writes)
        {
            throw new InvalidOperationException("An operation that writes must go through the log.");
        }

        var transaction = new Transaction(view);

        // This pass charges the scans. A range that is refused throws when it runs.
        op.Refusal(transaction);
        return transaction.IsTooCostly ? throw new KvException(KvErrorCode.TooCostly) : op.Run(transaction);
    }

    /// <summary>
    /// Whether the caller may do all that <paramref name="op"/> does or would do: <see cref="KvErrorCode.None"/>, or
    /// the reason of the refusal.
    /// </summary>
    public static KvErrorCode Check(this KvView view, Caller? caller, KvOp op) =>
        op.Check(new Authorisation(view.Auth, view.Leases, caller));
}
