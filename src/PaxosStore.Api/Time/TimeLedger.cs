using System.Collections.Concurrent;

namespace PaxosStore.Api;

/// <summary>The requests of one caller with one operation, such as the lists of one user.</summary>
/// <param name="Caller">The user, or else the address.</param>
/// <param name="Operation">The method or route. A client can't invent one.</param>
internal readonly record struct Flow(string Caller, string Operation);

/// <summary>
/// Decides from measured times which flows are slow. Time beyond a request's <see cref="Allowance"/> is a debt of its
/// flow. Cheap requests repay it, and so does a tenth of the passing time. It is thread-safe.
/// </summary>
/// <remarks>
/// A flow enters the table only by using time, and stays ten times as long as it has used. That bounds the table.
/// The times are elapsed times, so on a host that stalls the member, a cheap flow counts as slow for a moment.
/// </remarks>
internal sealed class TimeLedger
{
    /// <summary>The time that any request may compute. An ordinary one needs a tenth of it.</summary>
    public static readonly TimeSpan Allowance = TimeSpan.FromMilliseconds(0.5);

    private const int RepaymentFactor = 10;

    // A debt is stored as the time needed to repay it, hence the factor. A flow is slow above a debt of 20 ms. The debt
    // is capped at one second, so a flow is back to normal at most ten seconds after its last slow request.
    private static readonly TimeSpan Tolerance = RepaymentFactor * TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan MaxMemory = RepaymentFactor * TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<Flow, Debt> _debts = new();
    private TimeSpan _sweptAt;

    /// <summary>Returns whether the next turns of a flow belong into the <see cref="FairQueue"/>.</summary>
    public bool IsSlow(Flow flow, TimeSpan now) =>
        _debts.TryGetValue(flow, out var debt) && (debt.RepaidAt - now > Tolerance || debt.SlowUntil > now);

    /// <summary>Adds the time that a request has used beyond its allowance. A negative time repays.</summary>
    public void Charge(Flow flow, TimeSpan excess, TimeSpan now)
    {
        if (excess > TimeSpan.Zero || _debts.ContainsKey(flow))
        {
            Update(flow, excess, overrun: TimeSpan.Zero, now);
        }
    }

    /// <summary>
    /// Adds time for which one turn has kept its thread. Cheap requests can't repay it. Otherwise a caller could block
    /// the thread pool, buy its way back with a burst of cheap requests, and block the pool again at once.
    /// </summary>
    public void ChargeOverrun(Flow flow, TimeSpan time, TimeSpan now) => Update(flow, excess: TimeSpan.Zero, time, now);

    private static TimeSpan Extend(TimeSpan end, TimeSpan used, TimeSpan now) =>
        new(Math.Min(Math.Max(end.Ticks, now.Ticks) + (RepaymentFactor * used.Ticks), (now + MaxMemory).Ticks));

    private void Update(Flow flow, TimeSpan excess, TimeSpan overrun, TimeSpan now)
    {
        lock (_gate)
        {
            var before = _debts.GetValueOrDefault(flow);
            var after = new Debt(Extend(before.RepaidAt, excess, now), Extend(before.SlowUntil, overrun, now));
            if (after.HasEnded(now))
            {
                _debts.TryRemove(flow, out _);
            }
            else
            {
                _debts[flow] = after;
            }

            if (now - _sweptAt > MaxMemory)
            {
                Sweep(now);
            }
        }
    }

    private void Sweep(TimeSpan now)
    {
        _sweptAt = now;
        foreach (var entry in _debts.Where(entry => entry.Value.HasEnded(now)))
        {
            _debts.TryRemove(entry);
        }
    }

    private readonly record struct Debt(TimeSpan RepaidAt, TimeSpan SlowUntil)
    {
        public bool HasEnded(TimeSpan now) => RepaidAt <= now && SlowUntil <= now;
    }
}
