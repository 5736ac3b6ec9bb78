using System.Collections;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// A plan in a file, with its mutant: everything that a run depends on except the program. The file omits defaults, and
/// has one line for each setting, fault and step.
/// </summary>
/// <param name="Mutant">The name of the mutant, or null for the unmodified product.</param>
/// <param name="Invariant">The invariant that failed when the file was written.</param>
/// <param name="Plan">The plan.</param>
internal sealed record PlanFile(string? Mutant, string? Invariant, [property: JsonRequired] Plan Plan)
{
    private static readonly Plan Defaults = new();

    private static readonly JsonSerializerOptions Json = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        IgnoreReadOnlyProperties = true,
        RespectNullableAnnotations = true,

        // A setting that was renamed would otherwise silently get its default.
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
        Converters = { new JsonStringEnumConverter() },
        TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { OmitDefaults } },
    };

    /// <exception cref="FormatException">The file is missing or holds no plan.</exception>
    public static PlanFile Read(string path)
    {
        try
        {
            return JsonSerializer.Deserialize<PlanFile>(File.ReadAllText(path), Json)
                ?? throw new FormatException($"{path} is empty");
        }
        catch (Exception x) when (x is JsonException or IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"{path} can't be read as a plan: {x.Message}", x);
        }
    }

    /// <summary>Returns a plan as a file holds it.</summary>
    public static string Format(Plan plan) => Format(JsonSerializer.SerializeToNode(plan, Json)!, indent: "");

    public void Write(string path) =>
        File.WriteAllText(path, Format(JsonSerializer.SerializeToNode(this, Json)!, indent: "") + "\n");

    private static string Format(JsonNode node, string indent)
    {
        var inner = indent + "  ";
        return node switch
        {
            JsonObject fields => Enclose('{', fields.Select(f => $"\"{f.Key}\": {Format(f.Value!, inner)}"), '}'),
            JsonArray and [JsonObject, ..] => Enclose('[', node.AsArray().Select(item => item!.ToJsonString()), ']'),
            _ => node.ToJsonString(Json),
        };

        string Enclose(char open, IEnumerable<string> lines, char close) =>
            $"{open}\n{inner}{string.Join($",\n{inner}", lines)}\n{indent}{close}";
    }

    private static void OmitDefaults(JsonTypeInfo type)
    {
        object? defaults =
            type.Type == typeof(Plan) ? Defaults
            : type.Type == typeof(PaxosOptions) ? Defaults.Options
            : null;

        // The kind of a fault or a step is always written, also if it is the first of its enumeration.
        foreach (var property in type.Properties.Where(p => p.Name != nameof(Fault.Kind)))
        {
            if (property is not { Get: { } get, Set: not null })
            {
                continue;
            }

            var zero = property.PropertyType.IsValueType ? Activator.CreateInstance(property.PropertyType) : null;
            var usual = defaults is null ? zero : get(defaults);
            property.ShouldSerialize = (_, value) =>
                !Equals(value, usual) && (value, usual) is not (ICollection { Count: 0 }, ICollection);
        }
    }
}
