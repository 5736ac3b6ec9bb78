using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>The reads and comparisons of large values that the APIs share.</summary>
internal static class ValueReads
{
    // A comparison holds only this many bytes of its values at a time.
    private const int ComparedBytesPerRead = 1 << 20;

    /// <summary>Reads keys with their values, as part of a handler.</summary>
    public static ValueTask<RangeResult> RangeAsync(
        this RequestAccount account,
        KvView view,
        RangeOp op,
        CancellationToken cancellation
    ) => account.FetchAsync((view, op), static (read, _) => read.view.Range(read.op), cancellation, GetUse(op));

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

        return await account.FetchAsync(
            (view, txn),
            static (read, _) => read.view.Select(read.txn),
            cancellation,
            GetUse(txn)
        );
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
            account.EndRead();
            return command;
        }
    }

    /// <summary>Returns how a read uses its values.</summary>
    public static ValueUse GetUse(KvOp op) => op.SortsByValue() ? ValueUse.Inspects : ValueUse.PassesOn;

    /// <summary>Returns a plan that stays charged until the request ends, or null if none is needed.</summary>
    private static async ValueTask<ComparisonPlan?> PlanAsync(
        this RequestAccount account,
        KvView view,
        KvCommand command,
        CancellationToken cancellation
    )
    {
        var plan = await account.ReadAsync(
            (view, command),
            static (read, budget) => ComparisonPlan.Create(read.view.WithBudget(budget), read.command),
            cancellation
        );
        account.EndRead();
        return plan is null || account.TryCharge(plan.Bytes) ? plan : throw new KvException(KvErrorCode.Overloaded);
    }

    private static async ValueTask CompareAsync(
        this RequestAccount account,
        ComparisonPlan plan,
        CancellationToken cancellation
    )
    {
        while (!plan.IsDone)
        {
            var values = await account.ReadAsync(
                plan,
                static (plan, budget) => plan.LoadNext(ComparedBytesPerRead, budget),
                cancellation,
                ValueUse.PassesOn
            );
            plan.Compare(values);
        }

        account.EndRead();
    }
}
