using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>One fault of a plan.</summary>
/// <param name="At">The start time, in seconds from the start of the fault phase.</param>
/// <param name="Kind">The name of the kind in <see cref="FaultTable"/>.</param>
/// <param name="Target">The affected members: n1 to n5, leader, follower, minority, majority or all.</param>
/// <param name="Seconds">The duration in seconds, or 0 if the fault has no duration.</param>
/// <param name="Amount">The intensity of the fault. The unit depends on the kind.</param>
public sealed record PlannedFault(double At, string Kind, string Target, double Seconds = 0, int Amount = 0)
{
    public override string ToString() =>
        $"{At:F1} s {Kind} {Target}"
        + (Seconds > 0 ? $" for {Seconds:F1} s" : "")
        + (Amount != 0 ? $" ({Amount})" : "");
}

/// <summary>Describes a run completely, so that it can be repeated.</summary>
public sealed record RunPlan
{
    private static readonly JsonSerializerOptions Json = new()
    {
        WriteIndented = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        Converters = { new JsonStringEnumConverter() },
    };

    /// <summary>The seed of the plan, and of the clients' random choices.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
    public required int Seed { get; init; }

    /// <summary>Gets the number of members.</summary>
    public required int Nodes { get; init; }

    /// <summary>Gets the flags of all members.</summary>
    public required IReadOnlyList<string> Flags { get; init; }

    /// <summary>Gets where the members keep their journals.</summary>
    public JournalChoice Journal { get; init; }

    /// <summary>
    /// Gets whether each member is embedded in a node of an Akka cluster, whose facade actors the clients use.
    /// </summary>
    public bool IsAkka { get; init; }

    /// <summary>Gets the kinds of clients. An embedded member serves neither Consul's nor ZooKeeper's API.</summary>
    [JsonIgnore]
    public IReadOnlyList<ClientKind> ClientKinds =>
        IsAkka ? [ClientKind.Etcd, ClientKind.Akka] : [.. Enum.GetValues<ClientKind>().Where(CanUseServers)];

    /// <summary>Gets whether the cluster starts from an <see cref="OldBackup"/>.</summary>
    public bool IsOld { get; init; }

    /// <summary>Gets the duration, in seconds, of the load before the faults.</summary>
    public double Before { get; init; } = 5;

    /// <summary>Gets the duration, in seconds, of the load with faults. At the end all faults are healed.</summary>
    public required double Faulty { get; init; }

    /// <summary>Gets the duration, in seconds, of the load after all faults are healed.</summary>
    public double After { get; init; } = 5;

    /// <summary>Gets the milliseconds between compactions, or 0 for none.</summary>
    public int CompactEvery { get; init; }

    /// <summary>
    /// Gets the number of etcd clients that read and write. The facade actor has as many, and each other kind half as
    /// many.
    /// </summary>
    public int Clients { get; init; } = 4;

    /// <summary>
    /// Gets whether a Consul client abandons a session at the start. The run then lasts until that session expires,
    /// which takes at least 20 seconds.
    /// </summary>
    public bool AbandonsConsulSession { get; init; }

    /// <summary>Gets the faults in order.</summary>
    public required IReadOnlyList<PlannedFault> Faults { get; init; }

    /// <summary>Returns whether any fault is of this kind.</summary>
    public bool Has(string kind) => Faults.Any(f => f.Kind == kind);

    public string ToJson() => JsonSerializer.Serialize(this, Json);

    /// <summary>Reads the output of <see cref="ToJson"/>.</summary>
    /// <exception cref="FormatException">The text is not a valid plan.</exception>
    public static RunPlan FromJson(string text)
    {
        RunPlan plan;
        try
        {
            plan = JsonSerializer.Deserialize<RunPlan>(text, Json) ?? throw new FormatException("the plan is empty");
        }
        catch (JsonException e)
        {
            throw new FormatException($"invalid plan: {e.Message}", e);
        }

        if (plan.Faults.FirstOrDefault(f => !FaultTable.Kinds.Contains(f.Kind)) is { } unknown)
        {
            throw new FormatException(
                $"the plan has a fault of unknown kind {unknown.Kind}; valid values: "
                    + $"{string.Join(", ", FaultTable.Kinds)}"
            );
        }

        return plan.Faults.Count(f => f.Kind == "restore") <= 1
            ? plan
            : throw new FormatException("the plan has several restores; the checkers allow one");
    }

    private static bool CanUseServers(ClientKind kind) =>
        kind == ClientKind.Go ? GoPrograms.AreAvailable : kind != ClientKind.Akka;
}
