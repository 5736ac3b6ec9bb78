using System.Net.Security;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Describes a cluster to start: its purpose (used in the directory name and cluster token), its size, and additional
/// flags for all members.
/// </summary>
internal sealed record ClusterPlan(string Purpose, int Size, params string[] Flags)
{
    public Target Target { get; init; } = Target.UnderTest;

    /// <summary>Gets a function that returns a member's wrapper command, or an empty list for none.</summary>
    public Func<MemberProcess, IReadOnlyList<string>> Wrapper { get; init; } = _ => [];

    /// <summary>Gets a function that returns additional flags for a member, given its zero-based index.</summary>
    public Func<int, string[]> FlagsOf { get; init; } = _ => [];

    /// <summary>Gets where the members keep their journals.</summary>
    public Journals Journals { get; init; } = Journals.Files;

    /// <summary>Provides the ports of the next member.</summary>
    public Func<MemberPorts> Ports { get; init; } = MemberPorts.Allocate;

    /// <summary>Provides the token for the requests of the harness's clients, or null for none.</summary>
    public Func<string?>? Token { get; init; }

    /// <summary>Gets the scheme of client URLs: http or https.</summary>
    public string ClientScheme { get; init; } = "http";

    /// <summary>Gets an additional port on which a single member serves clients over TLS, or 0 for none.</summary>
    public int SecurePort { get; init; }

    /// <summary>Gets the scheme of peer URLs: http or https.</summary>
    public string PeerScheme { get; init; } = "http";

    /// <summary>Gets the TLS options of the harness's clients, for https.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }
}
