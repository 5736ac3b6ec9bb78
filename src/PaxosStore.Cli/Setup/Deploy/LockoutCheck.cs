using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>
/// Finds the changes of options after which the members serve, but their clients can't sign in. It does no I/O.
/// </summary>
/// <param name="Hosts">The members that have data.</param>
/// <param name="Clients">The active clients.</param>
/// <param name="State">The cluster's state.</param>
/// <param name="HasRootPassword">Whether the command has signed in as root with a password.</param>
internal sealed record LockoutCheck(
    IReadOnlyList<HostDifference> Hosts,
    IReadOnlyList<ActiveClient> Clients,
    StateStatus State,
    bool HasRootPassword
)
{
    private const string CertificateAuth = "client-cert-auth";
    private const string TrustedCa = "trusted-ca-file";

    /// <summary>Returns who would be locked out and what to do first, or null.</summary>
    internal string? FindRefusal() => FindWithoutPassword() ?? FindWithoutCertificate() ?? FindWithoutApi();

    private string? FindWithoutPassword()
    {
        if (State.OpenApis.Contains(ClientApi.Etcd) || !Hosts.Any(host => host.TurnsOff(CertificateAuth)))
        {
            return null;
        }

        // Root's certificate also appears among the clients, because earlier commands have used it.
        var users = Clients.Where(client =>
            client is { UsesCertificate: true, User: not CertificateAuthority.RootUser }
        );
        if (ClientCensus.Describe(users) is { } names)
        {
            return $"only a certificate signs in {names}, and without {CertificateAuth} it no longer would. First give "
                + $"each a password, and restart it with that. {Finding.PatroniRestart}";
        }

        return HasRootPassword
            ? null
            : $"without {CertificateAuth}, root needs a password. Set one with 'paxosctl user passwd root', and add "
                + "--user root to this command";
    }

    /// <summary>A port that asks for no certificate can't tell which clients have one.</summary>
    private string? FindWithoutCertificate() =>
        Hosts.Any(host => host.Adds(TrustedCa)) && ClientCensus.Describe(Clients.Where(c => c.IsRunning)) is { } names
            ? $"with {TrustedCa} every client needs a certificate, and the members can't see whether {names} has one. "
                + "First give each a certificate from 'paxosctl tls issue', and restart it with that. "
                + Finding.PatroniRestart
            : null;

    private string? FindWithoutApi() =>
        (
            from api in (ClientApi[])[ClientApi.Consul, ClientApi.ZooKeeper]
            let option = api.ToString().ToLowerInvariant()
            where Hosts.Any(host => host.TurnsOff(option))
            let names = ClientCensus.Describe(Clients.Where(client => client.Api == api && client.IsRunning))
            where names is not null
            select $"the {option} API would be turned off, which {names} uses. First stop or move each client"
        ).FirstOrDefault();
}
