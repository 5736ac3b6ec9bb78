using System.Text.Json;
using System.Text.Json.Serialization;

namespace PaxosStore.Simulator;

/// <summary>A plan in a file, with its mutant: everything that a run depends on except the program.</summary>
/// <param name="Plan">The plan.</param>
/// <param name="Mutant">The name of the mutant, or null for the unmodified product.</param>
/// <param name="Invariant">The invariant that failed when the file was written.</param>
internal sealed record PlanFile(Plan Plan, string? Mutant, string? Invariant)
{
    private static readonly JsonSerializerOptions Format = new()
    {
        WriteIndented = true,
        IgnoreReadOnlyProperties = true,
        Converters = { new JsonStringEnumConverter() },
    };

    public static PlanFile Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize<PlanFile>(File.ReadAllText(path), Format)
                ?? throw new FormatException($"{path} is empty");
        }
        catch (Exception x) when (x is JsonException or IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"{path} can't be read as a plan: {x.Message}", x);
        }
    }

    public void Write(string path) =>
        File.WriteAllText(path, JsonSerializer.Serialize(this, Format) + Environment.NewLine);
}
