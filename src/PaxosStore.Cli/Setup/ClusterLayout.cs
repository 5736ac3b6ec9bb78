using System.Net;
using PaxosStore.Cli.Tls;

namespace PaxosStore.Cli.Setup;

/// <summary>The addresses of a cluster, from which all configuration files follow.</summary>
/// <param name="Members">The new members. Others reach each at its first host.</param>
/// <param name="Join">The hosts of a running cluster; empty if the members found a new one.</param>
/// <param name="ClientPort">The client port of every member.</param>
/// <param name="PeerPort">The peer port of every member.</param>
internal sealed record ClusterLayout(
    IReadOnlyList<Subject> Members,
    IReadOnlyList<string> Join,
    int ClientPort,
    int PeerPort
)
{
    /// <summary>Gets the first host of every member, new or running.</summary>
    internal IEnumerable<string> Hosts => Join.Concat(Members.Select(member => member.Hosts[0]));

    /// <summary>Returns the content of paxosctl.conf.</summary>
    internal string FormatClientFile() =>
        $$"""
            # The defaults of paxosctl. Paths are relative to this file. The certificate signs in as the user root.
            paxosctl {
              endpoints = "{{string.Join(',', Hosts.Select(host => Url(host, ClientPort)))}}"
              cacert = "tls/ca.crt"
              cert = "tls/root.crt"
              key = "tls/root.key"
            }

            """;

    /// <summary>Returns the content of a member's paxosstore.conf.</summary>
    internal string FormatServerFile(Subject member)
    {
        // A member can't listen on a host name.
        var host = member.Hosts[0];
        var listen = IPAddress.TryParse(host, out _) ? host : "0.0.0.0";
        var founders = string.Join(',', Members.Select(founder => $"{founder.Name}={Url(founder.Hosts[0], PeerPort)}"));
        var peers = string.Join(',', Join.Select(peer => Url(peer, PeerPort)));
        var cluster = Join.Count == 0 ? $"initial-cluster = \"{founders}\"" : $"join = \"{peers}\"";
        const string Tls = $"{Installation.ConfigDirectory}/{HostFolder.TlsName}";
        return $$"""
            # After a change, run "systemctl restart paxosstore". /opt/paxosstore/config/paxosstore.conf lists all keys.
            paxosstore {
              name = "{{member.Name}}"
              data-dir = "{{Installation.DataDirectory}}"
              backup-dir = "{{Installation.BackupDirectory}}"
              {{cluster}}

              listen-client-urls = "{{Url(listen, ClientPort)}}"
              advertise-client-urls = "{{Url(host, ClientPort)}}"
              listen-peer-urls = "{{Url(listen, PeerPort)}}"
              initial-advertise-peer-urls = "{{Url(host, PeerPort)}}"

              cert-file = "{{Tls}}/{{member.Name}}.crt"
              key-file = "{{Tls}}/{{member.Name}}.key"
              peer-cert-file = "{{Tls}}/{{member.Name}}.crt"
              peer-key-file = "{{Tls}}/{{member.Name}}.key"
              peer-trusted-ca-file = "{{Tls}}/ca.crt"

              # Only the certificates of members have this name, so a client can't pose as one.
              peer-cert-allowed-hostname = "{{CertificateAuthority.MemberHost}}"

              # Every client needs a certificate. Without these two keys, clients sign in with passwords.
              trusted-ca-file = "{{Tls}}/ca.crt"
              client-cert-auth = true

              ui = true
              consul = false
              zookeeper = false
            }

            """;
    }

    /// <summary>Puts an IPv6 address in brackets, so that a colon may follow it.</summary>
    internal static string Bracket(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;

    private static string Url(string host, int port) => $"https://{Bracket(host)}:{port}";
}
