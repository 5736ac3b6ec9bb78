using System.Text.Json;
using System.Text.Json.Serialization;

namespace PaxosStore.Testing.Blackbox;

/// <summary>One fault of a plan.</summary>
/// <param name="At">Seconds from the beginning of the faults.</param>
/// <param name="Kind">Name of the kind in <see cref="FaultTable"/>.</param>
/// <param name="Target">The affected nodes: n1 to n5, leader, follower, minority, majority or all.</param>
/// <param name="Seconds">Duration; 0 where the kind has none.</param>
/// <param name="Amount">Strength, in the unit of its kind.</param>
public sealed record PlannedFault(double At, string Kind, string Target, double Seconds = 0, int Amount = 0)
{
    public override string ToString() =>
        $"{At:F1} s {Kind} {Target}"
        + (Seconds > 0 ? $" for {Seconds:F1} s" : "")
        + (Amount != 0 ? $" ({Amount})" : "");
}

/// <summary>Everything that a run does, so that it can be repeated.</summary>
public sealed record RunPlan
{
    private static readonly JsonSerializerOptions Json = new()
    {
        WriteIndented = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
    };

    /// <summary>The seed of the plan, and of the clients' random choices.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
    public required int Seed { get; init; }

    /// <summary>Number of nodes.</summary>
    public required int Nodes { get; init; }

    /// <summary>Flags of all nodes.</summary>
    public required IReadOnlyList<string> Flags { get; init; }

    /// <summary>Seconds of load before the faults.</summary>
    public double Before { get; init; } = 5;

    /// <summary>Seconds of load with faults. At the end all faults are healed.</summary>
    public required double Faulty { get; init; }

    /// <summary>Seconds of load after all faults are healed.</summary>
    public double After { get; init; } = 5;

    /// <summary>Milliseconds between compactions; 0 = none.</summary>
    public int CompactEvery { get; init; }

    /// <summary>Number of clients that read and write.</summary>
    public int Clients { get; init; } = 8;

    /// <summary>The faults in order.</summary>
    public required IReadOnlyList<PlannedFault> Faults { get; init; }

    /// <summary>Whether any fault is of this kind.</summary>
    public bool Has(string kind) => Faults.Any(f => f.Kind == kind);

    /// <summary>
    /// The node whose clock faults can shift: the first that such a fault names; null if there is none. Only one node
    /// runs with libfaketime, because it makes a node several times slower.
    /// </summary>
    [JsonIgnore]
    public string? ClockNode =>
        Faults.Where(f => f.Kind == "clock").Select(f => f.Target is ['n', ..] ? f.Target : "n1").FirstOrDefault();

    public string ToJson() => JsonSerializer.Serialize(this, Json);

    /// <summary>Reads the output of <see cref="ToJson"/>.</summary>
    /// <exception cref="FormatException">The text is no plan; the message says why.</exception>
    public static RunPlan FromJson(string text)
    {
        RunPlan plan;
        try
        {
            plan = JsonSerializer.Deserialize<RunPlan>(text, Json) ?? throw new FormatException("the plan is empty");
        }
        catch (JsonException e)
        {
            throw new FormatException($"this is no plan: {e.Message}", e);
        }

        if (plan.Faults.FirstOrDefault(f => !FaultTable.Kinds.Contains(f.Kind)) is { } unknown)
        {
            throw new FormatException(
                $"the plan has a fault of unknown kind {unknown.Kind}; there are: {string.Join(", ", FaultTable.Kinds)}"
            );
        }

        return plan;
    }
}
