using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>The verdict on a run.</summary>
public enum RunVerdict
{
    /// <summary>The clients did enough work and no checker found a violation.</summary>
    Passed,

    /// <summary>A checker found a violation, or could not decide.</summary>
    Failed,

    /// <summary>Too few operations were acknowledged, or none of one kind of client.</summary>
    Invalid,
}

/// <summary>The result and statistics of a run.</summary>
public sealed record RunOutcome
{
    public required RunPlan Plan { get; init; }

    public required RunVerdict Verdict { get; init; }

    /// <summary>Gets the findings; each begins with the name of its checker.</summary>
    public required IReadOnlyList<string> Findings { get; init; }

    /// <summary>Gets the number of recorded operations.</summary>
    public int Operations { get; init; }

    /// <summary>Gets the number of acknowledged operations.</summary>
    public int Acknowledged { get; init; }

    /// <summary>Gets the acknowledged work of each kind of client.</summary>
    public required IReadOnlyDictionary<ClientKind, ClientCounts> Clients { get; init; }

    /// <summary>Gets the number of operations of unknown outcome.</summary>
    public int Unknown { get; init; }

    /// <summary>Gets the acknowledged operations per second before the faults.</summary>
    public double Rate { get; init; }

    /// <summary>Gets the number of events that watchers received.</summary>
    public long WatchEvents { get; init; }

    /// <summary>Gets the number of observed leader changes.</summary>
    public int LeaderChanges { get; init; }

    public double Seconds { get; init; }

    /// <summary>Gets the number of times that each fault was injected.</summary>
    public required IReadOnlyDictionary<string, long> Faults { get; init; }

    /// <summary>
    /// Gets the directory with the run's plan, histories, logs and data, or null if the run kept none.
    /// </summary>
    public string? Directory { get; init; }
}

/// <summary>The options of a run.</summary>
public sealed record RunOptions
{
    /// <summary>The number of operations that must be acknowledged before the faults begin.</summary>
    public const int MinOperations = 100;

    /// <summary>Returns whether a run did enough work to pass.</summary>
    public static bool IsValid(int acknowledgedBeforeFaults, IReadOnlyDictionary<ClientKind, ClientCounts> clients) =>
        acknowledgedBeforeFaults >= MinOperations && clients.Values.All(counts => counts.Acknowledged > 0);

    /// <summary>Gets the directory for the files of failed runs.</summary>
    public required string Failures { get; init; }

    /// <summary>Gets a managed build that the members run on every journal, or null for the usual program.</summary>
    public string? Build { get; init; }

    /// <summary>Gets a value indicating whether to keep the files of all runs.</summary>
    public bool KeepAll { get; init; }

    /// <summary>Gets the time within which all members must serve again after the faults.</summary>
    public TimeSpan RecoveryTimeout { get; init; } = TimeSpan.FromSeconds(60);
}
