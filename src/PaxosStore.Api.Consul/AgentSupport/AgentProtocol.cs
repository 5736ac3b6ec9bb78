using System.Text.Json.Serialization;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.AgentSupport;

/// <summary>The headers and routes that agents and servers share.</summary>
internal static class AgentProtocol
{
    internal const string NodeHeader = "X-PaxosStore-Node";
    internal const string AddressHeader = "X-PaxosStore-Node-Address";
    internal const string TokenHeader = "X-PaxosStore-Agent-Token";
    internal const string DefaultTokenHeader = "X-PaxosStore-Default-Token";
    internal const string SyncPath = "/v1/internal/agent/sync";
    internal const string ManifestPath = "/v1/internal/agent/manifest";
    internal const string ReloadPath = "/v1/agent/reload";
    internal const int MaxOutputLength = 8192;

    /// <summary>
    /// The option of a DNS query that holds the digest of the agent's default token, from the range for local use. DNS
    /// is not encrypted, so it must not carry the secret. No other API accepts a digest.
    /// </summary>
    internal const EDnsOptionType DnsTokenOption = (EDnsOptionType)65_386;
}

/// <summary>The node of the agent that forwarded a request.</summary>
internal sealed record AgentIdentity(string Node, string Address);

/// <summary>Renews an agent's lease and reports the results that the store lacks.</summary>
/// <param name="Version">The version of the checks that the agent runs.</param>
/// <param name="Results">The new results.</param>
internal sealed record SyncRequest(string Version, CheckState[] Results);

/// <summary>Tells an agent which checks to run.</summary>
/// <param name="Version">Changes whenever one of the checks changes.</param>
/// <param name="Checks">The checks, or null if the agent has this version.</param>
/// <param name="HasManifest">False if the agent has not registered its files since the node was created.</param>
/// <param name="Incarnation">Changes with a restore, which brings back an older registration.</param>
internal sealed record SyncReply(string Version, AssignedCheck[]? Checks, bool HasManifest, ulong Incarnation);

/// <summary>A check's result. The store discards it if the check has changed since the revision.</summary>
internal sealed record CheckState(string Id, long Revision, CheckStatus Status, string Output);

/// <summary>A check that an agent runs, with its stored result.</summary>
internal sealed record AssignedCheck(string Definition, CheckState Stored);

/// <summary>
/// The IDs that an agent's files define. The store keeps them, so that a stateless agent can remove a definition that
/// was deleted while it was down.
/// </summary>
internal sealed record FileManifest(string[] Services, string[] Checks);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(SyncRequest))]
[JsonSerializable(typeof(SyncReply))]
[JsonSerializable(typeof(FileManifest))]
internal sealed partial class AgentJson : JsonSerializerContext;
