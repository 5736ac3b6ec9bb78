namespace PaxosStore.Testing.Blackbox;

/// <summary>The verdict on a run.</summary>
public enum RunVerdict
{
    /// <summary>The run did enough, and no judge found a violation.</summary>
    Passed,

    /// <summary>A judge found a violation, or could not decide.</summary>
    Failed,

    /// <summary>The clients did too little for a verdict.</summary>
    Invalid,
}

/// <summary>The result of a run, with figures.</summary>
public sealed record RunOutcome
{
    public required RunPlan Plan { get; init; }

    public required RunVerdict Verdict { get; init; }

    /// <summary>The findings; each begins with the name of its judge.</summary>
    public required IReadOnlyList<string> Findings { get; init; }

    /// <summary>Number of recorded operations.</summary>
    public int Operations { get; init; }

    /// <summary>Number of answered operations.</summary>
    public int Acknowledged { get; init; }

    /// <summary>Number of operations of unknown outcome.</summary>
    public int Unknown { get; init; }

    /// <summary>Acknowledged operations a second before the faults.</summary>
    public double Rate { get; init; }

    /// <summary>Number of events that watchers received.</summary>
    public long WatchEvents { get; init; }

    /// <summary>Number of observed leader changes.</summary>
    public int LeaderChanges { get; init; }

    public double Seconds { get; init; }

    /// <summary>How often each fault really happened.</summary>
    public required IReadOnlyDictionary<string, long> Faults { get; init; }

    /// <summary>The directory with the run's plan, histories, logs and data; null if the run kept none.</summary>
    public string? Directory { get; init; }
}

/// <summary>Options of a run.</summary>
public sealed record RunOptions
{
    /// <summary>
    /// Least acknowledged operations a second before the faults, for three nodes. A slower run is invalid.
    /// </summary>
    public double MinRate { get; init; } = 100;

    /// <summary>
    /// The least rate for a plan. It is lower for more nodes and for a shifted clock, because all nodes share one
    /// machine and libfaketime is slow.
    /// </summary>
    public double MinRateOf(RunPlan plan) => MinRate * 3 / plan.Nodes / (plan.ClockNode is null ? 1 : 2);

    /// <summary>The directory for the files of failed runs.</summary>
    public required string Failures { get; init; }

    /// <summary>Whether to keep the files of all runs.</summary>
    public bool KeepAll { get; init; }

    /// <summary>Time within which all nodes must serve again after the faults.</summary>
    public TimeSpan HealLimit { get; init; } = TimeSpan.FromSeconds(60);
}
