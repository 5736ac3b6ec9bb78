using System.Net;
using System.Text.Encodings.Web;
using System.Text.Json;
using PaxosStore.Cli.Tls;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.S3;

namespace PaxosStore.Cli.Setup;

/// <summary>The addresses of a cluster, from which all configuration files follow.</summary>
/// <param name="Members">The new members. Others reach each at its first host.</param>
/// <param name="Join">The hosts of a running cluster; empty if the members found a new one.</param>
/// <param name="ClientPort">The client port of every member.</param>
/// <param name="PeerPort">The peer port of every member.</param>
/// <param name="Etcd">The etcd whose place the members will take, or null.</param>
internal sealed record ClusterLayout(
    IReadOnlyList<Subject> Members,
    IReadOnlyList<string> Join,
    int ClientPort,
    int PeerPort,
    EtcdSite? Etcd
)
{
    private const string Tls = $"{Installation.ConfigDirectory}/{HostFolder.TlsName}";

    /// <summary>Gets the running member whose configuration the new ones get, or null.</summary>
    internal ModelMember? Model { get; init; }

    /// <summary>Gets whether paxosctl needs etcd's CA, because a member may serve a certificate of it.</summary>
    internal bool KnowsEtcdAuthority { get; init; }

    /// <summary>Gets the port of etcd that the members take over, or null.</summary>
    internal int? TakeOverPort => Model is null ? Etcd?.Port : Model.TakeOverPort;

    /// <summary>Gets the folder to which the members upload backups, or null.</summary>
    internal BucketAddress? Bucket { get; init; }

    /// <summary>Gets the key to which the members encrypt backups, or null.</summary>
    internal AgeRecipient? Recipient { get; init; }

    /// <summary>Gets the first host of every member, new or running.</summary>
    internal IEnumerable<string> Hosts => Join.Concat(Members.Select(member => member.Hosts[0]));

    // Clients such as Patroni take the URLs in the member list for etcd's, so those have its scheme.
    private bool ServesTls => Model?.ServesTls ?? Etcd is not { TlsDirectory: null };

    private bool RequiresCertificates => Model?.RequiresCertificates ?? Etcd?.HasClientCertificates ?? true;

    private bool TrustsEtcd => Model?.TrustsEtcd ?? Etcd is not null;

    /// <summary>Returns the content of paxosctl.conf.</summary>
    /// <param name="isForHost">Whether it is for a member's host, which has no certificate for etcd.</param>
    internal string FormatClientFile(bool isForHost)
    {
        List<string> lines = [$"endpoints = \"{string.Join(',', Hosts.Select(host => ClientUrl(host, ClientPort)))}\""];
        if (ServesTls)
        {
            lines.Add($"cacert = \"tls/{GetAuthorities(KnowsEtcdAuthority)}\"");
        }

        if (RequiresCertificates)
        {
            lines.AddRange(
                "",
                "# This certificate signs in as the user root.",
                "cert = \"tls/root.crt\"",
                "key = \"tls/root.key\""
            );
        }

        if (Etcd is { HasClientCertificates: true } && !isForHost)
        {
            lines.AddRange(
                "",
                $"source-cert = \"tls/{EtcdSite.Client}.crt\"",
                $"source-key = \"tls/{EtcdSite.Client}.key\""
            );
        }

        return $$"""
            # The defaults of paxosctl. Paths are relative to this file.
            paxosctl {
            {{Indent(lines)}}
            }

            """;
    }

    /// <summary>Returns the content of a member's paxosstore.conf.</summary>
    internal string FormatServerFile(Subject member)
    {
        // A member can't listen on a host name.
        var host = member.Hosts[0];
        var listen = IPAddress.TryParse(host, out _) ? host : "0.0.0.0";
        var founders = string.Join(',', Members.Select(founder => $"{founder.Name}={Url(founder.Hosts[0], PeerPort)}"));
        var peers = string.Join(',', Join.Select(peer => Url(peer, PeerPort)));
        var cluster = Join.Count == 0 ? $"initial-cluster = \"{founders}\"" : $"join = \"{peers}\"";
        return $$"""
            # After a change, run "systemctl restart paxosstore". /opt/paxosstore/config/paxosstore.conf lists all keys.
            paxosstore {
              name = "{{member.Name}}"
              data-dir = "{{Installation.DataDirectory}}"
              backup-dir = "{{Installation.BackupDirectory}}"
              {{cluster}}

              # An empty directory founds a cluster only after "install.sh --new-cluster" or "paxosctl offline found".
              auto-found = false

              listen-peer-urls = "{{Url(listen, PeerPort)}}"
              initial-advertise-peer-urls = "{{Url(host, PeerPort)}}"
              peer-cert-file = "{{Tls}}/{{member.Name}}.crt"
              peer-key-file = "{{Tls}}/{{member.Name}}.key"
              peer-trusted-ca-file = "{{Tls}}/ca.crt"
              peer-crl-file = "{{Tls}}/{{PemDirectory.Revocations}}"

              # Only the certificates of members have this name, so a client can't pose as one.
              peer-cert-allowed-hostname = "{{CertificateAuthority.MemberHost}}"

            {{Indent(FormatClientKeys(member, listen))}}

            {{Indent(FormatOptions(listen))}}
            }

            """;
    }

    /// <summary>Puts an IPv6 address in brackets, so that a colon may follow it.</summary>
    internal static string Bracket(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;

    private static string Url(string host, int port, string scheme = "https") => $"{scheme}://{Bracket(host)}:{port}";

    private static string GetAuthorities(bool withEtcd) => withEtcd ? EtcdSite.Authorities : PemDirectory.Authorities;

    private static string Quote(string value) =>
        value is "true" or "false"
            ? value
            : $"\"{JsonEncodedText.Encode(value, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";

    private static string Indent(IEnumerable<string> lines) =>
        string.Join('\n', lines.Select(line => line.Length > 0 ? $"  {line}" : ""));

    private string ClientUrl(string host, int port) => Url(host, port, ServesTls ? "https" : "http");

    private IEnumerable<string> FormatOptions(string listen)
    {
        var options = new OrderedDictionary<string, string>
        {
            ["ui"] = "true",
            ["consul"] = "false",
            ["zookeeper"] = "false",
        };
        foreach (var (key, value) in Model?.GetOptions(listen) ?? [])
        {
            options[key] = value;
        }

        if (Recipient is not null)
        {
            options["backup-recipients"] = $"{Recipient}";
        }

        if (Bucket is not null)
        {
            options["backup-bucket"] = $"{Bucket}";
        }

        return options.Select(option => $"{option.Key} = {Quote(option.Value)}");
    }

    private List<string> FormatClientKeys(Subject member, string listen)
    {
        List<string> lines =
        [
            $"listen-client-urls = \"{ClientUrl(listen, ClientPort)}\"",
            $"advertise-client-urls = \"{ClientUrl(member.Hosts[0], ClientPort)}\"",
        ];
        if (TakeOverPort is { } port)
        {
            // etcd usually serves its own host on the loopback address too, which it does not advertise.
            var coversLoopback = listen == "0.0.0.0" || IPAddress.IsLoopback(IPAddress.Parse(listen));
            string[] addresses = coversLoopback ? [listen] : [listen, "127.0.0.1"];
            lines.Add(
                $"take-over-client-urls = \"{string.Join(',', addresses.Select(address => ClientUrl(address, port)))}\""
            );
        }

        if (ServesTls)
        {
            var name = Etcd is null ? member.Name : EtcdSite.Server;
            lines.AddRange($"cert-file = \"{Tls}/{name}.crt\"", $"key-file = \"{Tls}/{name}.key\"");
        }

        if (RequiresCertificates)
        {
            lines.AddRange(
                "",
                "# Every client needs a certificate. Without these three keys, clients sign in with passwords.",
                $"trusted-ca-file = \"{Tls}/{GetAuthorities(TrustsEtcd)}\"",
                $"client-crl-file = \"{Tls}/{PemDirectory.Revocations}\"",
                "client-cert-auth = true"
            );
        }

        return lines;
    }
}
