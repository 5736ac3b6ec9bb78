using System.Net.Security;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// A cluster to start: its purpose (for the names of its directory and token), the number of its nodes, and further
/// flags for all of them.
/// </summary>
internal sealed record ClusterPlan(string Purpose, int Size, params string[] Flags)
{
    public Target Target { get; init; } = Target.UnderTest;

    /// <summary>The command through which each node starts; empty = none.</summary>
    public Func<NodeProcess, IReadOnlyList<string>> Wrapper { get; init; } = _ => [];

    /// <summary>Further flags for one node, by its number from 0.</summary>
    public Func<int, string[]> FlagsOf { get; init; } = _ => [];

    /// <summary>Provides the ports of the next node.</summary>
    public Func<NodePorts> Ports { get; init; } = NodePorts.Free;

    /// <summary>Provides the token for the requests of the harness's clients; null = none.</summary>
    public Func<string?>? Token { get; init; }

    /// <summary>The scheme of client URLs: http or https.</summary>
    public string ClientScheme { get; init; } = "http";

    /// <summary>A further port on which a single node serves clients over TLS; 0 = none.</summary>
    public int SecurePort { get; init; }

    /// <summary>The scheme of peer URLs: http or https.</summary>
    public string PeerScheme { get; init; } = "http";

    /// <summary>The TLS options of the harness's clients, for https.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }
}
