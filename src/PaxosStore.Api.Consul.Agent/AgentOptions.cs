using System.Net;
using System.Net.Security;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Platform.Tls;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Options of the Consul agent.</summary>
/// <param name="NodeName">The name of this host's node.</param>
/// <param name="Address">The address at which other hosts reach this host's services.</param>
/// <param name="Servers">The URLs of the members' Consul API.</param>
public sealed record AgentOptions(string NodeName, IPAddress Address, IReadOnlyList<Uri> Servers)
{
    /// <summary>The addresses of the agent's HTTP API. All have one port.</summary>
    public IReadOnlyList<IPEndPoint> HttpEndPoints { get; init; } = [new(IPAddress.Loopback, 8500)];

    /// <summary>The addresses on which the agent answers DNS queries.</summary>
    public IReadOnlyList<IPEndPoint> DnsEndPoints { get; init; } = [];

    /// <summary>The DNS port of the servers.</summary>
    public int ServerDnsPort { get; init; } = 8600;

    /// <summary>The directory in which the agent keeps its registrations and their tokens, or null for none.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>The directory with service and check definitions, or null for none.</summary>
    public string? ConfigDirectory { get; init; }

    /// <summary>Whether the files in <see cref="ConfigDirectory"/> may define script checks.</summary>
    public bool EnableLocalScriptChecks { get; init; }

    /// <summary>The settings and blocks in <see cref="ConfigDirectory"/> that count as absent, in lower case.</summary>
    public IReadOnlyCollection<string> IgnoredSettings { get; init; } = [];

    /// <summary>The agent's ACL token. It needs write access to the node.</summary>
    public string Token { get; init; } = "";

    /// <summary>The ACL token for DNS and for requests without credentials, or an empty string.</summary>
    public string DefaultToken { get; init; } = "";

    /// <summary>The TLS settings for servers with an HTTPS URL.</summary>
    public SslClientAuthenticationOptions Tls { get; init; } = ChainCheck.CreateClientOptions();

    /// <summary>The token that DNS uses in place of <see cref="DefaultToken"/>, or an empty string.</summary>
    internal string DnsToken { get; init; } = "";

    internal DnsRules DnsRules { get; init; } = DnsRules.None;

    /// <summary>A second domain with the same names, or null.</summary>
    internal string? OtherDomain { get; init; }

    /// <summary>The DNS servers for other domains. Without any, the members ask theirs.</summary>
    internal IReadOnlyList<IPEndPoint> Recursors { get; init; } = [];
}
