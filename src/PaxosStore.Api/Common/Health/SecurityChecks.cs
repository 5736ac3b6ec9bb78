using PaxosStore.Kv.Auth;
using Paxosstorepb;
using static PaxosStore.Api.Common.Diagnosis;
using Use = Paxosstorepb.CertificateExpiry.Types.Use;

namespace PaxosStore.Api.Common;

/// <summary>Checks certificates and access to the ports.</summary>
internal static class SecurityChecks
{
    private static readonly TimeSpan ExpiryWarning = TimeSpan.FromDays(30);

    public static IEnumerable<Finding> CheckCertificates(Diagnosis cluster)
    {
        // The last report of a silent member counts too: an expired certificate may be why it is silent.
        var all = cluster
            .Started.SelectMany(
                member => member.Self?.Certificates ?? [],
                (member, file) => (Member: member, File: file)
            )
            .ToLookup(found => found.File.Use == Use.Caller);

        // A client that has a new certificate may not have shown it to every member.
        var callers = all[true]
            .GroupBy(found => found.File.Caller)
            .Select(same => same.MaxBy(found => found.File.UnixSeconds));
        var inUse = all[false].Concat(callers).OrderBy(found => found.File.UnixSeconds).ToList();
        var summary = inUse is [var first, ..]
            ? $"the first certificate {DescribeExpiry(first.File, cluster)}"
            : "no member uses TLS";
        return inUse
            .Where(found => GetTimeLeft(found.File, cluster) < ExpiryWarning)
            .Select(found => Explain(found.Member, found.File, cluster))
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok(summary));
    }

    public static IEnumerable<Finding> CheckAccess(Diagnosis cluster)
    {
        if (cluster.View is not { Auth: var auth })
        {
            return [WithoutState()];
        }

        Finding?[] problems =
        [
            .. CheckApis(cluster, auth),
            Report(
                cluster.Started.Where(member => member.ClientUrls.Any(IsCleartext)),
                "client traffic crosses the network unencrypted at",
                "Create certificates with 'paxosctl init' (docs/operate/tls.md), and use https:// in "
                    + "--listen-client-urls."
            ),
            Report(
                cluster.Started.Where(member => member.PeerUrls.Any(IsCleartext)),
                "the peer port accepts any unencrypted connection at",
                "Restrict the peer ports to the members, or restore a backup into a cluster with TLS "
                    + "(docs/operate/tls.md)."
            ),
            Report(
                cluster.Reporting.Where(member => Has(member, Use.PeerPort) && !Has(member, Use.PeerCa)),
                "the peer port does not check certificates at",
                "Set --peer-trusted-ca-file, so that only members can vote."
            ),
        ];
        return problems
            .OfType<Finding>()
            .Select(problem => new Finding(problem) { IsSetup = true })
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok("authentication is enabled, and every published URL uses TLS or loopback"));

        static bool Has(MemberCondition member, Use use) => member.Self.Certificates.Any(file => file.Use == use);
    }

    private static IEnumerable<Finding> CheckApis(Diagnosis cluster, AuthState auth)
    {
        if (!auth.Enabled)
        {
            const string Advice = "Run 'paxosctl user add root' and 'paxosctl auth enable'.";
            return [Problem("authentication is disabled, so every client that can connect has full access", Advice)];
        }

        return from api in cluster.Reporting.SelectMany(member => member.Self.ServedApis).Distinct()
            where auth.IsOpen((ClientApi)api)
            let name = api.ToString().ToLowerInvariant()
            select Problem(
                $"the {name} API gives its own data to every client that can connect",
                $"When its clients have credentials, run 'paxosctl auth enable --api {name}'."
            );
    }

    private static Finding? Report(IEnumerable<MemberCondition> affected, string message, string advice) =>
        Names(affected) is { Length: > 0 } names ? Problem($"{message} {names}", advice) : null;

    private static bool IsCleartext(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out var address) && address is { Scheme: "http", IsLoopback: false };

    private static TimeSpan GetTimeLeft(CertificateExpiry file, Diagnosis cluster) =>
        TimeSpan.FromSeconds(int.CreateSaturating(file.UnixSeconds - cluster.Now.ToUnixTimeSeconds()));

    private static string DescribeExpiry(CertificateExpiry file, Diagnosis cluster) =>
        GetTimeLeft(file, cluster).TotalSeconds is var seconds && seconds > 0
            ? $"expires in {Units.Duration(seconds)}"
            : $"expired {Units.Duration(-seconds)} ago";

    private static Finding Explain(MemberCondition member, CertificateExpiry file, Diagnosis cluster)
    {
        const string Renew = "Renew it, for example with 'paxosctl tls renew --all', and ";
        const string CopyToMember = Renew + "copy it over the old file. Members need no restart.";
        const string ReplaceAuthority =
            "Create a new CA, trust both CAs on every member, and then replace all certificates.";
        var caller = cluster.ShowsNames ? $" ({file.Caller})" : "";
        var (name, advice) = file.Use switch
        {
            Use.ClientPort => ($"--cert-file of {member.Name}", CopyToMember),
            Use.PeerPort => ($"--peer-cert-file of {member.Name}", CopyToMember),
            Use.ClientCa => ($"--trusted-ca-file of {member.Name}", ReplaceAuthority),
            Use.PeerCa => ($"--peer-trusted-ca-file of {member.Name}", ReplaceAuthority),
            _ => ($"the certificate of a client{caller}", Renew + "make the client connect with the new file."),
        };
        return Problem($"{name} {DescribeExpiry(file, cluster)}", advice, file.Use == Use.Caller ? null : member);
    }
}
