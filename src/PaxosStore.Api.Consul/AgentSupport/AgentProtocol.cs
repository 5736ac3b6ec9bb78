using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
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
    internal const string RegisterPath = "/v1/internal/agent/register";
    internal const string RightsPath = "/v1/internal/agent/rights";
    internal const string AgentDenied = "Permission denied: the agent needs a token";
    internal const string HostHasAgent = "is in use by another agent of the same host";
    internal const int MaxOutputLength = 8192;

    /// <summary>The number of tokens whose rights an agent keeps.</summary>
    internal const int MaxKnownTokens = 1024;

    /// <summary>
    /// The option of a DNS query that holds the digest of the agent's default token, from the range for local use. DNS
    /// is not encrypted, so it must not carry the secret. No other API accepts a digest as credentials.
    /// </summary>
    internal const EDnsOptionType DnsTokenOption = (EDnsOptionType)65_386;

    /// <summary>The option of a DNS query that holds the <see cref="Dns.DnsRules"/> of the agent's files.</summary>
    internal const EDnsOptionType DnsRulesOption = (EDnsOptionType)65_387;
}

/// <summary>The node of the agent that forwarded a request.</summary>
internal sealed record AgentIdentity(string Node, string Address);

/// <summary>Renews an agent's lease, and reports the results that the store lacks.</summary>
/// <param name="Node">The agent's node.</param>
/// <param name="Files">What the agent's files define, or null to keep the stored manifest.</param>
/// <param name="Version">The version of the <see cref="NodeEntries"/> that the agent has seen.</param>
/// <param name="Results">The new results.</param>
/// <param name="Tokens">
/// The <see cref="TokenRights.Version"/> that the agent has for each token, by digest. The empty digest stands for the
/// callers without credentials.
/// </param>
/// <param name="Port">The agent's HTTP port, which tells two agents of one host apart.</param>
/// <param name="SeenPort">
/// The stored port in the agent's last reply. A full store keeps the port of the agent's predecessor, and the agent
/// must not take its own renewals for those of that one.
/// </param>
/// <param name="OnlyRenews">Whether the agent wants no entries, because it still receives an earlier reply.</param>
/// <param name="Owner">Identifies the agent's data directory, or the boot of a host whose agent has none.</param>
/// <param name="SeenOwner">
/// Another owner whose entries are the agent's: the one in its last reply, which a full store keeps, or at first the
/// host's boot, so that an agent keeps its services when it gets a data directory.
/// </param>
internal sealed record SyncRequest(
    NodeDescription Node,
    FileManifest? Files,
    string Version,
    CheckState[] Results,
    Dictionary<string, string> Tokens,
    int Port = 0,
    int? SeenPort = null,
    bool OnlyRenews = false,
    string Owner = "",
    string SeenOwner = ""
);

/// <summary>Tells an agent what has changed in the store.</summary>
/// <param name="Entries">What the catalog has on the node, or null if the agent has seen this version.</param>
/// <param name="IsOpen">Whether the API checks no tokens.</param>
/// <param name="Rights">The rights that have changed, by digest. The agent forgets a token with null.</param>
internal sealed record SyncReply(NodeEntries? Entries, bool IsOpen, Dictionary<string, TokenRights?> Rights);

/// <summary>The fields of an agent's node. The ID counts only if the catalog has none for the node.</summary>
internal sealed record NodeDescription(
    string Id,
    Dictionary<string, string> Meta,
    Dictionary<string, string> TaggedAddresses
);

/// <summary>What the catalog has on an agent's node, except for the lease.</summary>
internal sealed record NodeEntries(
    string Version,
    string NodeId,
    FileManifest Files,
    IEnumerable<CatalogService> Services,
    StoredCheck[] Checks
);

/// <summary>A check in the catalog, with the revision of its last change.</summary>
internal sealed record StoredCheck(CatalogCheck Record, long Revision)
{
    // The length of a SHA-256 in Base64, so that a digest is its own short form.
    private const int DigestLength = 44;

    /// <summary>
    /// Replaces an output that the agent only compares. Each change sends all checks again, and with their outputs they
    /// would never arrive over a thin link. The agent takes over the outputs of a remote alias and of an expiry.
    /// </summary>
    internal StoredCheck WithShortOutput() =>
        AgentLease.NeedsCatalog(Record) || CheckOutputs.IsExpiry(Record.Output)
            ? this
            : this with
            {
                Record = Record with { Output = Shorten(Record.Output) },
            };

    internal bool HasOutput(string output) => Shorten(output) == Shorten(Record.Output);

    private static string Shorten(string output) =>
        output.Length <= DigestLength
            ? output
            : Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(output)));
}

/// <summary>A check's result. The store discards it if the check has changed since the revision.</summary>
internal sealed record CheckState(string Id, long Revision, CheckStatus Status, string Output);

/// <summary>Writes a service, checks or both to the catalog in one command, with the rights of the request.</summary>
internal sealed record EntryRegistration(CatalogService? Service, CatalogCheck[] Checks, bool ReplacesChecks);

/// <summary>
/// The IDs that an agent's files define. The store keeps them, so that an agent without a data directory can remove a
/// definition that was deleted while it was down.
/// </summary>
internal sealed record FileManifest(string[] Services, string[] Checks)
{
    /// <summary>Gets the HTTP port of the agent that has stored this manifest.</summary>
    public int Port { get; init; }

    /// <summary>Gets that agent's <see cref="SyncRequest.Owner"/>. Version 0.1 has stored none.</summary>
    public string? Owner { get; init; }
}

/// <summary>Converts a service without its node. It reads by the rules of <c>/v1/catalog/register</c>.</summary>
internal sealed class ServiceConverter : JsonConverter<CatalogService>
{
    internal static byte[] Format(CatalogService service) =>
        ConsulJson.Serialize(NodeService.From(new(service, CreateRevision: 0, ModRevision: 0)));

    public override CatalogService Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        using var document = JsonDocument.ParseValue(ref reader);
        var json = JsonMarshal.GetRawUtf8Value(document.RootElement);
        return RequestDecoder.Decode(json, ConsulJson.Contract<NodeService>(), "Invalid service: ").ToRecord(node: "");
    }

    public override void Write(Utf8JsonWriter writer, CatalogService value, JsonSerializerOptions options) =>
        writer.WriteRawValue(Format(value), skipInputValidation: true);
}

[JsonSourceGenerationOptions(
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(ServiceConverter)]
)]
[JsonSerializable(typeof(SyncRequest))]
[JsonSerializable(typeof(SyncReply))]
[JsonSerializable(typeof(EntryRegistration))]
internal sealed partial class AgentJson : JsonSerializerContext;
