using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>
/// Describes how to run a check. Equal definitions have equal JSON, so a repeated registration changes nothing.
/// </summary>
[OmitEmpty]
[UnsupportedFields("bind the session to the check with NodeChecks or ServiceChecks", "SessionName")]
internal record CheckDefinition
{
    internal const int DefaultOutputSize = 4096;
    internal static readonly CheckDefinition Empty = new();

    public TimeSpan Interval { get; set; }
    public long OutputMaxSize { get; set; }
    public TimeSpan Timeout { get; set; }
    public TimeSpan DeregisterCriticalServiceAfter { get; set; }
    public string HTTP { get; set; } = "";
    public string TLSServerName { get; set; } = "";
    public bool TLSSkipVerify { get; set; }
    public SortedDictionary<string, string[]>? Header { get; set; }
    public string Method { get; set; } = "";
    public string Body { get; set; } = "";
    public bool DisableRedirects { get; set; }
    public string TCP { get; set; } = "";
    public bool TCPUseTLS { get; set; }
    public string UDP { get; set; } = "";
    public string H2PING { get; set; } = "";

    /// <summary>Defaults to true.</summary>
    public bool? H2PingUseTLS { get; set; }
    public string GRPC { get; set; } = "";
    public bool GRPCUseTLS { get; set; }
    public string AliasNode { get; set; } = "";
    public string AliasService { get; set; } = "";
    public long SuccessBeforePassing { get; set; }
    public long FailuresBeforeWarning { get; set; }
    public long FailuresBeforeCritical { get; set; }

    /// <summary>Stands in for a script of an agent's files. The command line never leaves the agent's host.</summary>
    public bool LocalScript { get; set; }

    /// <summary>The kind of the target, or <see cref="CheckKind.None"/> if there is no target.</summary>
    internal CheckKind Kind =>
        this switch
        {
            { LocalScript: true } => CheckKind.Script,
            { GRPC.Length: > 0 } => CheckKind.Grpc,
            { HTTP.Length: > 0 } => CheckKind.Http,
            { TCP.Length: > 0 } => CheckKind.Tcp,
            { UDP.Length: > 0 } => CheckKind.Udp,
            { H2PING.Length: > 0 } => CheckKind.H2ping,
            { AliasService.Length: > 0 } or { AliasNode.Length: > 0 } => CheckKind.Alias,
            _ => CheckKind.None,
        };

    /// <summary>The maximum output size in bytes. As in Consul, a check can only lower the default.</summary>
    internal int OutputLimit => OutputMaxSize is > 0 and < DefaultOutputSize ? (int)OutputMaxSize : DefaultOutputSize;

    internal static CheckDefinition Parse(string stored) =>
        stored.Length == 0 ? Empty : JsonSerializer.Deserialize(stored, ConsulJson.Contract<CheckDefinition>())!;

    internal string ToStored()
    {
        var json = JsonSerializer.Serialize(this, ConsulJson.Contract<CheckDefinition>());
        return json == "{}" ? "" : json;
    }
}

/// <summary>The definition of a check that a client has written to the catalog, for another program to run.</summary>
[OmitEmpty]
internal sealed record ExternalCheckDefinition : CheckDefinition
{
    internal static readonly ExternalCheckDefinition None = new();

    public string[]? ScriptArgs { get; set; }
    public string DockerContainerID { get; set; } = "";
    public string Shell { get; set; } = "";
    public string OSService { get; set; } = "";

    [JsonConverter(typeof(NanosecondsConverter))]
    public TimeSpan TTL { get; set; }

    /// <summary>The <see cref="HealthCheck.Type"/> that the client has sent. Only the stored form has it.</summary>
    public string Type { get; set; } = "";

    /// <summary>The type that Consul derives if the client sends none.</summary>
    internal string DefaultType =>
        this switch
        {
            { Kind: CheckKind.Alias } or { Kind: not CheckKind.None, Interval.Ticks: not 0 } => EnumNames.Format(Kind),
            { TTL.Ticks: > 0 } => "ttl",
            { Interval.Ticks: 0 } => "",
            { ScriptArgs.Length: > 0 } => DockerContainerID.Length > 0 ? "docker" : "script",
            _ => OSService.Length > 0 ? "os_service" : "",
        };

    internal static ExternalCheckDefinition From(CatalogCheck check) =>
        check is { Kind: CheckKind.None, Definition.Length: > 0 }
            ? JsonSerializer.Deserialize(check.Definition, ConsulJson.Contract<ExternalCheckDefinition>())!
            : None;

    internal string ToStored(string type)
    {
        var json = JsonSerializer.Serialize(this with { Type = type }, ConsulJson.Contract<ExternalCheckDefinition>());
        return json == "{}" ? "" : json;
    }
}
