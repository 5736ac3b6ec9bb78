using System.Buffers;
using System.Collections;
using System.IO.Pipelines;
using System.Reflection;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>
/// The JSON contracts of the model. Properties have Consul's spelling and order. A request can set only the properties
/// that have a setter; the generator would drop the default values of init-only properties.
/// </summary>
[JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(AgentMember[]))]
[JsonSerializable(typeof(AgentMetrics))]
[JsonSerializable(typeof(AgentSelf))]
[JsonSerializable(typeof(AgentServiceHealth[]))]
[JsonSerializable(typeof(AgentVersion))]
[JsonSerializable(typeof(AuthMethodInfo[]))]
[JsonSerializable(typeof(AutopilotState))]
[JsonSerializable(typeof(BindingRuleInfo[]))]
[JsonSerializable(typeof(BootstrapRequest))]
[JsonSerializable(typeof(CatalogDeregistration))]
[JsonSerializable(typeof(CatalogRegistration))]
[JsonSerializable(typeof(CheckDefinition))]
[JsonSerializable(typeof(CheckUpdate))]
[JsonSerializable(typeof(ClusterHealth))]
[JsonSerializable(typeof(CreatedId))]
[JsonSerializable(typeof(DatacenterCoordinates[]))]
[JsonSerializable(typeof(Dictionary<string, AgentService>))]
[JsonSerializable(typeof(Dictionary<string, HealthCheck>))]
[JsonSerializable(typeof(Dictionary<string, string[]>))]
[JsonSerializable(typeof(LoginClaims))]
[JsonSerializable(typeof(LoginRequest))]
[JsonSerializable(typeof(NodeInfo[]))]
[JsonSerializable(typeof(NodeServiceList))]
[JsonSerializable(typeof(NodeServiceMap))]
[JsonSerializable(typeof(NodeSummary[]))]
[JsonSerializable(typeof(PolicyInfo))]
[JsonSerializable(typeof(PolicyListItem[]))]
[JsonSerializable(typeof(QueryExplanation))]
[JsonSerializable(typeof(QueryInfo[]))]
[JsonSerializable(typeof(QueryResult))]
[JsonSerializable(typeof(RaftConfiguration))]
[JsonSerializable(typeof(RoleInfo[]))]
[JsonSerializable(typeof(ServiceEntry[]))]
[JsonSerializable(typeof(ServiceInstance[]))]
[JsonSerializable(typeof(ServiceRegistration))]
[JsonSerializable(typeof(ServiceSummary[]))]
[JsonSerializable(typeof(SessionInfo[]))]
[JsonSerializable(typeof(SnapshotMetadata))]
[JsonSerializable(typeof(TokenInfo[]))]
[JsonSerializable(typeof(TxnError[]))]
[JsonSerializable(typeof(TxnItem))]
[JsonSerializable(typeof(TxnOperation[]))]
[JsonSerializable(typeof(ImportedKey[]))]
[JsonSerializable(typeof(UserEvent[]))]
internal sealed partial class ConsulJsonContext : JsonSerializerContext;

/// <summary>Provides the contracts that replies, requests and filters share.</summary>
internal static class ConsulJson
{
    // Stored definitions and hashes use these options. With other escapes, an equal record would count as changed.
    private static readonly JsonSerializerOptions Options = CreateOptions(encoder: null, isPretty: false);
    private static readonly JsonSerializerOptions ReplyOptions = CreateOptions(GoJsonEncoder.Instance, isPretty: false);
    private static readonly JsonSerializerOptions PrettyOptions = CreateOptions(GoJsonEncoder.Instance, isPretty: true);

    internal static JsonTypeInfo<T> Contract<T>() => (JsonTypeInfo<T>)Options.GetTypeInfo(typeof(T));

    internal static byte[] Serialize<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, Contract<T>());

    /// <summary>Streams a reply, with the indentation of <c>?pretty</c> on request.</summary>
    /// <remarks>
    /// A reply can be far larger than the state, at any depth: each check of a service repeats the service's tags.
    /// </remarks>
    internal static async Task WriteAsync<T>(PipeWriter output, T value, bool isPretty, CancellationToken cancellation)
    {
        var contract = (JsonTypeInfo<T>)(isPretty ? PrettyOptions : ReplyOptions).GetTypeInfo(typeof(T));
        await JsonSerializer.SerializeAsync(output, value, contract, cancellation);
        output.Write(isPretty ? "\n"u8 : []);
    }

    private static JsonSerializerOptions CreateOptions(JavaScriptEncoder? encoder, bool isPretty)
    {
        var options = new JsonSerializerOptions
        {
            TypeInfoResolver = ConsulJsonContext.Default.WithAddedModifier(ApplyOmitEmpty),
            Encoder = encoder,
            WriteIndented = isPretty,
            IndentSize = 4,
            Converters =
            {
                new DurationConverter(),
                new EnumNameConverter<CheckStatus>(),
                new EnumNameConverter<AggregatedStatus>(),
            },
        };
        options.MakeReadOnly();
        return options;
    }

    private static void ApplyOmitEmpty(JsonTypeInfo type)
    {
        foreach (var property in type.Properties)
        {
            if (IsMarked(type.Type) || IsMarked(property.AttributeProvider))
            {
                // As with a pointer in Go, only null is empty for a nullable value type.
                var keepsZero = Nullable.GetUnderlyingType(property.PropertyType) is not null;
                property.ShouldSerialize = (_, value) => keepsZero ? value is not null : !IsEmpty(value);
            }
        }

        static bool IsMarked(ICustomAttributeProvider? member) =>
            member?.IsDefined(typeof(OmitEmptyAttribute), inherit: false) == true;

        static bool IsEmpty(object? value) =>
            value is null or "" or false or 0L or TimeSpan { Ticks: 0 } or ICollection { Count: 0 };
    }
}
