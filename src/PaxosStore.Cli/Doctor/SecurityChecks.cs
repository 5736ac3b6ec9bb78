using PaxosStore.Cli.Commands;
using PaxosStore.Client.Administration;
using PaxosStore.Formats.Health;

namespace PaxosStore.Cli.Doctor;

/// <summary>Checks certificates and access to the ports.</summary>
internal static class SecurityChecks
{
    private const string ClientCertificate = "paxosstore_client_certificate_expiry_timestamp_seconds";
    private const string PeerCertificate = "paxosstore_peer_certificate_expiry_timestamp_seconds";
    private const string PeerAuthority = "paxosstore_peer_ca_expiry_timestamp_seconds";

    internal static IEnumerable<Finding> CheckCertificates(ClusterFacts facts)
    {
        // An expired certificate ends the handshake, so the member can't report its date.
        var expired = facts
            .Started.Where(member => member.Failure?.Contains("NotTimeValid", StringComparison.Ordinal) == true)
            .ToArray();
        var summary = facts.Condition.Certificates.MinBy(certificate => certificate.TimeLeft) is { } first
            ? $"the first certificate {first.Expiry}"
            : "no member uses TLS";
        return expired
            .Select(member =>
                Finding.Problem(
                    $"the certificate of {member.Name} is expired or not valid yet",
                    Diagnosis.RenewCertificate
                )
            )
            .Concat(facts.Problems(Topic.Certificates))
            .Concat(Finding.NotChecked(facts.Started.Except(expired).Where(LacksExpiry)))
            .DefaultIfEmpty(Finding.Ok(summary));
    }

    internal static IEnumerable<Finding> CheckAccess(ClusterFacts facts)
    {
        var findings = new List<Finding>();
        if (facts.Apis.Failure is { } failure)
        {
            findings.Add(Finding.Unknown("the state of authentication can't be read", failure));
        }
        else if (facts.Apis.Value!.Open.Contains(StoreApi.Etcd))
        {
            findings.Add(
                Finding.Problem(
                    "authentication is disabled, so every client that can connect has full access",
                    "Run 'paxosctl user add root' and 'paxosctl auth enable'. If you trust every client, use "
                        + "--skip access."
                )
            );
        }
        else
        {
            findings.AddRange(
                from api in facts.Apis.Value.Open.Intersect(facts.Apis.Value.Served)
                let name = AuthCommands.NameOf(api)
                select Finding.Problem(
                    $"the {name} API gives its own data to every client that can connect",
                    $"When its clients have credentials, run 'paxosctl auth enable --api {name}'."
                )
            );
        }

        Report(
            member => member.Entry?.ClientUrls.Any(IsCleartext) == true,
            "client traffic crosses the network unencrypted at",
            "Create certificates with 'paxosctl init' (docs/operate/tls.md), and use https:// in --listen-client-urls."
        );
        Report(
            member => member.Entry?.PeerUrls.Any(IsCleartext) == true,
            "the peer port accepts any unencrypted connection at",
            "Restrict the peer ports to the members, or restore a backup into a cluster with TLS (docs/operate/tls.md)."
        );
        Report(
            member => member[PeerCertificate] is not null && member[PeerAuthority] is null,
            "the peer port does not check certificates at",
            "Set --peer-trusted-ca-file, so that only members can vote."
        );
        findings.AddRange(
            Finding.NotChecked(facts.Started.Where(member => member.Entry is null || LacksPeerExpiry(member)))
        );
        return findings.DefaultIfEmpty(
            Finding.Ok("authentication is enabled, and every published URL uses TLS or loopback")
        );

        void Report(Func<MemberFacts, bool> isAffected, string problem, string advice)
        {
            if (facts.Started.Where(isAffected).Select(member => member.Name).ToArray() is [_, ..] names)
            {
                findings.Add(Finding.Problem($"{problem} {string.Join(", ", names)}", advice));
            }
        }
    }

    private static bool LacksExpiry(MemberFacts member) =>
        member.Metrics is null
        || LacksPeerExpiry(member)
        || (member.Endpoint?.Scheme == Uri.UriSchemeHttps && member[ClientCertificate] is null);

    private static bool LacksPeerExpiry(MemberFacts member) =>
        member.Entry?.PeerUrls.Any(url => url.StartsWith("https:", StringComparison.Ordinal)) == true
        && member[PeerCertificate] is null;

    private static bool IsCleartext(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out var address) && address is { Scheme: "http", IsLoopback: false };
}
