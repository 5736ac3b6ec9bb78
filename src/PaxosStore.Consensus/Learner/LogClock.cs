namespace PaxosStore.Consensus;

/// <summary>
/// Computes the log time from the stopwatch readings in the chosen values. The clock adds the difference between two
/// readings only within a run: the consecutive slots of the highest ballot so far, from its first value on.
/// </summary>
/// <remarks>
/// Every slot before a run was chosen before the run's stopwatch started, and the leader proposed the slots of the run
/// in order. So each counted interval begins after all earlier values were proposed, and no two intervals overlap. Log
/// time may therefore run slow, but never fast (see time.pml).
/// </remarks>
/// <param name="Time">The log time.</param>
/// <param name="Ballot">The highest ballot of any value so far.</param>
/// <param name="Reading">The last reading of that ballot's run, or null if the run has ended.</param>
public readonly record struct LogClock(TimeSpan Time, Ballot Ballot = default, TimeSpan? Reading = null)
{
    /// <summary>Returns the clock after the value of the next slot.</summary>
    public LogClock After(Value value) => After(value, SafetyRules.Paxos);

    internal LogClock After(Value value, SafetyRules rules)
    {
        if (rules.StartsRun(value.Ballot, Ballot))
        {
            return new LogClock(Time, value.Ballot, value.Stopwatch);
        }

        if (value.Ballot != Ballot)
        {
            return rules.ForeignValueEndsRun ? this with { Reading = null } : this;
        }

        return Reading is { } last && value.Stopwatch > last
            ? new LogClock(Time + (value.Stopwatch - last), Ballot, value.Stopwatch)
            : this;
    }
}
