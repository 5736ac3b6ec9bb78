using System.Collections.Immutable;

namespace PaxosStore.Cli.Setup;

/// <summary>What a host runs: a kind of member, or the Consul agent.</summary>
internal enum HostRole
{
    Voter,
    Replica,
    Standby,
    Agent,
}

/// <summary>What the directory of <c>init</c> says about one host.</summary>
/// <param name="Name">The name of the member, or that of the agent's certificate.</param>
/// <param name="Address">The address or host name at which ssh, the peers and the clients reach it.</param>
/// <param name="Role">What it runs.</param>
/// <param name="Options">The options of the member, or the settings of the agent.</param>
internal sealed record HostSpec(string Name, string Address, HostRole Role, IReadOnlyDictionary<string, string> Options)
{
    /// <summary>The start of an agent's name. The name of its node follows.</summary>
    internal const string AgentPrefix = "agent-";

    // The unit gives the member its own /tmp and /var/tmp, and deletes them at each stop. The others are in memory.
    private static readonly string[] TemporaryDirectories = ["/tmp/", "/var/tmp/", "/run/", "/var/run/", "/dev/"];

    /// <summary>Gets the content of its files, by their paths in the service's configuration directory.</summary>
    internal IReadOnlyDictionary<string, byte[]> Files { get; init; } = ImmutableDictionary<string, byte[]>.Empty;

    internal string Service => Role == HostRole.Agent ? Installation.AgentService : Installation.Service;

    internal string Unit => $"{Service}.service";

    internal string DataDirectory => Options.GetValueOrDefault("data-dir", Installation.DataDirectory);

    internal string PeerUrl => Options["initial-advertise-peer-urls"];

    internal string ClientUrl => Options["advertise-client-urls"].Split(',')[0];

    internal bool ServesTls => ClientUrl.StartsWith("https:", StringComparison.Ordinal);

    /// <summary>Gets whether its peer port has a certificate from the directory's CA, and not the operator's.</summary>
    internal bool UsesOwnCertificate =>
        Options.GetValueOrDefault("peer-cert-file")
        == $"{Installation.ConfigDirectory}/{Installation.TlsName}/{Name}.crt";

    /// <summary>Gets the directories without which its member can't start.</summary>
    internal string[] RequiredDirectories => AuditDirectory is { } audit ? [DataDirectory, audit] : [DataDirectory];

    private string? AuditDirectory =>
        Options.GetValueOrDefault("audit-log") is ['/', ..] file ? file[..Math.Max(1, file.LastIndexOf('/'))] : null;

    internal bool ReplacesEtcd => Options.ContainsKey("take-over-client-urls");

    /// <summary>Puts an IPv6 address in brackets, so that a colon may follow it.</summary>
    internal static string Bracket(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;

    /// <exception cref="CtlException">Under the unit, the member would lose its data or its backups.</exception>
    internal void RequirePermanentDirectories()
    {
        foreach (var (key, path) in Options.Where(option => option.Key is "data-dir" or "backup-dir"))
        {
            var isTemporary = TemporaryDirectories.Any(start => $"{path}/".StartsWith(start, StringComparison.Ordinal));
            if (isTemporary || !path.StartsWith('/'))
            {
                throw new CtlException(
                    $"{ClusterDirectory.FileName}: {key} must be an absolute path outside "
                        + string.Join(", ", TemporaryDirectories)
                );
            }
        }
    }
}
