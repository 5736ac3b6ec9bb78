using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>The reads and comparisons of large values that the APIs share.</summary>
internal static class ValueReads
{
    // A comparison holds only this many bytes of its values at a time.
    private const int ComparedBytesPerRead = 1 << 20;

    /// <summary>Evaluates a transaction that only reads, for a reply that is streamed.</summary>
    public static async ValueTask<TxnResult> EvaluateAsync(
        this RequestAccount account,
        KvView view,
        TxnOp txn,
        CancellationToken cancellation
    )
    {
        var command = new WriteCommand(txn);
        if (ComparisonPlan.MayBeNeeded(view, command))
        {
            if (await account.PlanAsync(view, command, cancellation) is { } plan)
            {
                await account.CompareAsync(plan, cancellation);
                view = plan.AttachTo(view);
            }
        }

        return txn.SortsByValue()
            ? (TxnResult)await account.LoadAsync(view.SelectUnsorted(txn), cancellation)
            : view.Select(txn);
    }

    /// <summary>Returns a command for the log that makes no member read an old value from its disk.</summary>
    /// <exception cref="KvException">The values are too many, or can't be read.</exception>
    public static async ValueTask<KvCommand> CompareAheadAsync(
        this RequestAccount account,
        IKvStore store,
        KvCommand command,
        CancellationToken cancellation
    )
    {
        if (await account.PlanAsync(store.View, command, cancellation) is not { } plan)
        {
            return command;
        }

        try
        {
            await account.CompareAsync(plan, cancellation);
            return plan.AttachTo(command);
        }
        catch (KvException e) when (e.Code == KvErrorCode.ValueDamaged && plan.OnlyTestsEquality)
        {
            // No peer has a good copy. The command must still run, because it may bring the right bytes.
            account.Memory.EndRead();
            return command;
        }
    }

    /// <summary>Returns a plan that stays charged until the request ends, or null if none is needed.</summary>
    private static async ValueTask<ComparisonPlan?> PlanAsync(
        this RequestAccount account,
        KvView view,
        KvCommand command,
        CancellationToken cancellation
    )
    {
        using var read = await account.AdmitReadAsync(cancellation);
        var plan = ComparisonPlan.Create(account.Meter(view), command);
        account.Memory.EndRead();
        return plan is null || account.Memory.TryCharge(plan.Bytes)
            ? plan
            : throw new KvException(KvErrorCode.Overloaded);
    }

    private static async ValueTask CompareAsync(
        this RequestAccount account,
        ComparisonPlan plan,
        CancellationToken cancellation
    )
    {
        while (!plan.IsDone)
        {
            using var read = await account.AdmitReadAsync(cancellation);
            plan.Compare(await account.LoadAsync(plan.SelectNext(ComparedBytesPerRead, account), cancellation));
        }

        account.Memory.EndRead();
    }
}
