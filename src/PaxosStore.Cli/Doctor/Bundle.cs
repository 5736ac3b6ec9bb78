using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Cli.Connections;

namespace PaxosStore.Cli.Doctor;

/// <summary>What a maintainer needs for a bug report. It has only what members tell every caller.</summary>
/// <param name="Time">When it was collected.</param>
/// <param name="Paxosctl">The version of this program.</param>
/// <param name="Findings">The results of all checks.</param>
/// <param name="Endpoints">The answer of each endpoint.</param>
internal sealed record Bundle(
    DateTimeOffset Time,
    string Paxosctl,
    IReadOnlyList<Finding> Findings,
    IReadOnlyList<Bundle.EndpointData> Endpoints
)
{
    /// <param name="context">The command.</param>
    /// <param name="examination">Answers without names.</param>
    /// <param name="path">A file that does not exist.</param>
    internal static async Task SaveAsync(CommandContext context, Examination examination, string path)
    {
        var bundle = new Bundle(
            TimeProvider.System.GetUtcNow(),
            MemberStatus.ProgramVersion,
            examination.GetFindings(),
            await Task.WhenAll(examination.Answers.Select(answer => CollectAsync(context, answer)))
        );
        Durable.WriteFile(path, JsonSerializer.SerializeToUtf8Bytes(bundle, BundleJson.Default.Bundle));
    }

    private static async Task<EndpointData> CollectAsync(CommandContext context, HealthAnswer answer)
    {
        if (answer.Seen is null)
        {
            return new EndpointData(answer.Endpoint.Authority, answer.Reason, Observation: null, Metrics: []);
        }

        var client = context.Cluster.ConnectAnonymously([answer.Endpoint]);
        var (page, failure) = await client.Maintenance.GetMetricsAsync(context.Cancellation).TryAsync();
        var samples = (page ?? "").Split('\n').Where(line => line is [not '#', ..]);
        return new EndpointData(answer.Endpoint.Authority, failure?.Reason, answer.Seen, [.. samples]);
    }

    /// <param name="Endpoint">The host and the port.</param>
    /// <param name="Failure">Why something is missing, or null.</param>
    /// <param name="Observation">The cluster as the member sees it.</param>
    /// <param name="Metrics">The samples of its <c>/metrics</c>.</param>
    internal sealed record EndpointData(string Endpoint, string? Failure, Observation? Observation, string[] Metrics);
}

[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UseStringEnumConverter = true,
    WriteIndented = true
)]
[JsonSerializable(typeof(Bundle))]
internal sealed partial class BundleJson : JsonSerializerContext;
