using System.Globalization;
using System.Net;
using System.Security.Authentication;
using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// What the files of a <c>consul.d</c> directory set, besides their services and checks. No message shows a value,
/// because the files hold tokens and keys.
/// </summary>
/// <param name="waived">The settings and blocks in <c>--ignore-settings</c>.</param>
public sealed class AgentSettings(IReadOnlyCollection<string> waived)
{
    private const string ConsulsDomain = "consul";

    // Each of these keeps some callers away from the HTTP port.
    private static readonly string[] HttpGuards =
    [
        "ports.http",
        "addresses.http",
        "http_config.block_endpoints",
        "http_config.allow_write_http_from",
        "acl",
        "acl_datacenter",
        "acl_default_policy",
    ];

    private static readonly string[] TlsPrefixes = ["", "tls.defaults.", "tls.internal_rpc."];

    // By path, such as ports.http. The waived settings are not among them.
    private readonly OrderedDictionary<string, (string Value, string File)> _settings = [];
    private readonly List<string> _waived = [];

    internal bool HasAcls => Get(_settings.ContainsKey("acl.enabled") ? "acl.enabled" : "acl_datacenter").Length > 0;

    /// <summary>Gets whether the files rely on ACLs to deny access.</summary>
    internal bool RequiresAcls => HasAcls && Get("acl.default_policy").IfEmpty(Get("acl_default_policy")) == "deny";

    /// <summary>Reads the files of a directory, or none if it is null.</summary>
    /// <exception cref="IOException">A file is unreadable or invalid.</exception>
    public static AgentSettings Read(string? directory, bool allowsScripts, IReadOnlyCollection<string> waived) =>
        DefinitionFiles.Read(directory, allowsScripts, waived).Settings;

    /// <summary>Returns the name of the node, or null if the files set none.</summary>
    /// <exception cref="IOException">The name is invalid.</exception>
    public string? FindNodeName() =>
        Get("node_name") is { Length: > 0 } name
            ? DnsValues.ParseHostName(name) ?? throw Error("node_name", "it is no host name. Give one with --node")
            : null;

    /// <summary>Returns the address of the node, or null if the files leave it to the host.</summary>
    /// <exception cref="IOException">The setting is a template or invalid.</exception>
    public IPAddress? FindAddress()
    {
        var name = Get("advertise_addr").Length > 0 ? "advertise_addr" : "bind_addr";
        return Get(name) is { Length: > 0 } address && !IsWildcard(address)
            ? GoSyntax.ParseIP(address)
                ?? throw Error(name, "it is no IP address, and the agent expands no template. Give it with --advertise")
            : null;
    }

    /// <summary>Returns the HTTP port, or null if the files set none that is on.</summary>
    /// <exception cref="IOException">The port is invalid.</exception>
    public int? FindHttpPort() => FindPort("ports.http") is > 0 and var port ? port : null;

    /// <summary>Returns the DNS port, which is 0 if it is off, or null if the files set none.</summary>
    /// <exception cref="IOException">The port is invalid.</exception>
    public int? FindDnsPort() => FindPort("ports.dns");

    /// <summary>Returns the addresses on which Consul serves DNS, or null if the files set none.</summary>
    /// <exception cref="IOException">The setting is a template or invalid.</exception>
    public IPAddress[]? FindDnsAddresses() => FindListenAddresses("addresses.dns").Addresses;

    /// <summary>Returns the addresses on which Consul serves HTTP, or null if the files set none.</summary>
    /// <remarks>
    /// The agent forwards each caller with its own certificate and default token. If flags supply those, or waive a
    /// restriction, then an inherited <c>0.0.0.0</c> would give other hosts more than these files gave them in Consul.
    /// </remarks>
    /// <param name="hasOwnCredentials">Whether flags give the agent a certificate or a default token.</param>
    /// <exception cref="IOException">The setting is a template or invalid, or needs the user's consent.</exception>
    public IPAddress[]? FindHttpAddresses(bool hasOwnCredentials)
    {
        var (name, addresses) = FindListenAddresses("addresses.http");
        var isUnguarded = _waived.Exists(setting => ConsulSettingTable.Covers(HttpGuards, setting));
        if (addresses is null || addresses.All(IPAddress.IsLoopback) || !(hasOwnCredentials || isUnguarded))
        {
            return addresses;
        }

        var risk = isUnguarded ? "without the restriction that it ignores" : "with its certificate or default token";
        throw Error(
            name,
            $"the agent would serve other hosts {risk}. To allow that, give it --client "
                + $"{string.Join<IPAddress>(',', addresses)}; otherwise give it --client 127.0.0.1"
        );
    }

    internal static bool IsWildcard(string address) => address is "0.0.0.0" or "::" or "[::]";

    internal static bool IsSocket(string address) => address.StartsWith("unix:", StringComparison.Ordinal);

    internal static string[] Split(string list) => list.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns a value, which is empty if it is missing or false. Blanks separate a list's items.</summary>
    internal string Get(string name) => _settings.GetValueOrDefault(name).Value ?? "";

    /// <summary>
    /// Adds the settings of a file. As in Consul, lists add up, and any other value replaces the earlier.
    /// </summary>
    internal void Add(string file, JsonNode? value, string name = "")
    {
        switch (value)
        {
            case JsonObject block:
                foreach (var (key, inner) in block)
                {
                    Add(file, inner, $"{name}.{key}".TrimStart('.').ToLowerInvariant());
                }

                break;
            case JsonArray items:
                foreach (var item in items)
                {
                    Add(file, item is JsonObject ? item : JsonValue.Create($"{Get(name)} {item}".Trim()), name);
                }

                break;
            case not null when ConsulSettingTable.Covers(waived, name):
                _waived.Add(name);
                break;
            case not null:
                _settings[name] = (value.GetValueKind() == JsonValueKind.False ? "" : value.ToString(), file);
                break;
        }
    }

    /// <summary>Adds what the files say about tokens, DNS and TLS. A token from a flag takes precedence.</summary>
    /// <exception cref="IOException">One of these settings is invalid.</exception>
    internal AgentOptions Complete(AgentOptions agent)
    {
        // Consul's list of suites does not apply to TLS 1.3, so that version meets both settings.
        if (TlsPrefixes.Any(at => Get(at + "tls_min_version").EndsWith('3') || Get(at + "tls_cipher_suites") != ""))
        {
            agent.Tls.EnabledSslProtocols = SslProtocols.Tls13;
        }

        var recursors = DnsValues.ParseServers(Get("recursors").Replace(' ', ','))
            ?? throw Error(
                "recursors",
                $"the agent takes only IP addresses, and the members' recursors would answer instead. "
                    + Waive("recursors")
            );
        var other = FindDomain("alt_domain");
        var domain = FindDomain("domain") ?? (other is not null || recursors.Length > 0 ? ConsulsDomain : null);
        return agent with
        {
            Token = agent.Token.Length > 0 ? agent.Token : FindToken("acl.tokens.agent", "acl_agent_token"),
            DefaultToken =
                agent.DefaultToken.Length > 0 ? agent.DefaultToken : FindToken("acl.tokens.default", "acl_token"),
            DnsToken = FindToken("acl.tokens.dns"),
            DnsRules = new DnsRules
            {
                Domain = domain,
                OnlyPassing = Get("dns_config.only_passing").Length > 0,
                MarksTruncation = Get("dns_config.enable_truncate").Length > 0,
                NodeTtl = FindDuration("dns_config.node_ttl"),
                ServiceTtl = FindDuration("dns_config.service_ttl.*"),
            },
            OtherDomain = other,
            Recursors = recursors,
        };
    }

    /// <summary>Returns the first of these tokens that is set. Consul uses none while its ACLs are off.</summary>
    /// <exception cref="IOException">The token is invalid.</exception>
    internal string FindToken(params string[] names) =>
        !HasAcls || Array.Find(names, name => Get(name).Length > 0) is not { } found ? ""
        : ConsulNames.IsIdentifier(Get(found)) ? Get(found)
        : throw Error(found, "it must be the SecretID of a token");

    /// <exception cref="IOException">The duration is invalid.</exception>
    internal TimeSpan? FindDuration(string name) =>
        Get(name) is not { Length: > 0 } text ? null
        : GoSyntax.ParseDuration(text) is { Ticks: >= 0, TotalSeconds: <= int.MaxValue } time ? time
        : throw Error(name, "it must be a duration such as 10s");

    /// <exception cref="IOException">The files have a setting that the agent would not honour.</exception>
    internal void RequireHonoured(AgentOptions agent)
    {
        var objections = (
            from setting in _settings
            let reason = ConsulSettingTable.FindObjection(setting.Key, this, agent)
            where reason is not null
            select (Name: ConsulSettingTable.Show(setting.Key), setting.Value.File, Reason: reason)
        )
            .DistinctBy(objection => objection.Name)
            .ToList();
        if (objections.Count > 0)
        {
            var reasons = objections.Select(found => $"{found.Name} in {found.File} ({found.Reason})");
            throw new IOException(
                $"the agent can't honour {string.Join(", ", reasons)}. {Waive(objections.Select(found => found.Name))}"
            );
        }
    }

    /// <summary>Refuses a reload that would report success for a setting that only a start applies.</summary>
    /// <exception cref="IOException">Such a setting differs from the one at the start.</exception>
    internal void RequireSameAs(AgentSettings started)
    {
        var changed = _settings
            .Keys.Union(started._settings.Keys)
            .FirstOrDefault(name => ConsulSettingTable.IsHonoured(name) && Get(name) != started.Get(name));
        if (changed is not null)
        {
            throw new IOException($"{changed} has changed, which needs a restart of the agent");
        }
    }

    /// <summary>Names the settings that have no effect. A block in which none has any stands for all of them.</summary>
    internal string[] ListIgnored(AgentOptions agent)
    {
        var used = _settings.Keys.Where(IsUsed).Select(GetBlock).ToHashSet();
        return
        [
            .. _settings
                .Keys.Where(name => !IsUsed(name))
                .Concat(_waived)
                .Select(name => used.Contains(GetBlock(name)) ? ConsulSettingTable.Show(name) : GetBlock(name))
                .Distinct(),
        ];

        bool IsUsed(string name) =>
            name switch
            {
                "node_name" => Get(name) == agent.NodeName,
                "advertise_addr" or "bind_addr" => Get(name) == $"{agent.Address}",
                _ => ConsulSettingTable.IsHonoured(name),
            };

        static string GetBlock(string name) => name.Split('.')[0];
    }

    /// <summary>Advises a flag and not an edit, because Consul must find its files intact after a way back.</summary>
    internal string Waive(params IEnumerable<string> names) =>
        $"If you accept that, give the agent --ignore-settings {string.Join(',', waived.Concat(names))}";

    internal IOException Error(string name, string reason) => new($"{name} in {_settings[name].File}: {reason}");

    private int? FindPort(string name) =>
        Get(name) is not { Length: > 0 } text ? null
        : double.TryParse(text, CultureInfo.InvariantCulture, out var port) && port <= IPEndPoint.MaxPort
            ? (int)Math.Max(port, 0)
        : throw Error(name, "it is no port");

    private string? FindDomain(string name) =>
        Get(name) is { Length: > 0 } text ? DnsValues.ParseDomain(text) ?? throw Error(name, "it is no domain") : null;

    private (string Name, IPAddress[]? Addresses) FindListenAddresses(string own)
    {
        var name = Get(own).Length > 0 ? own : "client_addr";
        IPAddress[] addresses =
        [
            .. from text in Split(Get(name))
            where !IsSocket(text)
            select OptionValue.ParseAddress(text)
                ?? throw Error(name, "it is no IP address, and the agent expands no template. Give it with --client"),
        ];
        return (name, addresses.Length > 0 ? addresses : null);
    }
}
