using System.Text.Json.Serialization;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>The JSON contracts of a <see cref="Report"/>. The list must have the type of every field.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata,
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    WriteIndented = true
)]
[JsonSerializable(typeof(OrderedDictionary<string, object?>), TypeInfoPropertyName = "Fields")]
[JsonSerializable(typeof(IEnumerable<OrderedDictionary<string, object?>>))]
[JsonSerializable(typeof(Dictionary<long, string[]>))]
[JsonSerializable(typeof(Dictionary<string, long[]>))]
[JsonSerializable(typeof(Dictionary<ulong, VoterReport>))]
[JsonSerializable(typeof(bool))]
[JsonSerializable(typeof(double))]
[JsonSerializable(typeof(int))]
[JsonSerializable(typeof(long))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(ulong))]
internal sealed partial class ReportJson : JsonSerializerContext;

/// <summary>A member in the output of <c>voting_view</c>.</summary>
internal sealed record VoterReport(string[] ServerAddresses, string LearnerType);
