using PaxosStore.Kv.Auth;
using PaxosStore.Platform.Options;
using static PaxosStore.Diagnostics.Diagnosis;
using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks certificates and access to the ports.</summary>
internal static class SecurityChecks
{
    private static readonly TimeSpan ExpiryWarning = TimeSpan.FromDays(30);

    public static IEnumerable<Finding> CheckCertificates(Diagnosis cluster)
    {
        // The last status of a silent member counts too: an expired certificate may be why it is silent.
        var ofPorts =
            from member in cluster.Members
            from file in member.Last?.Status.Certificates ?? []
            where file.Kind != CertificateKind.Caller
            select (Member: (MemberCondition?)member, File: file);
        var inUse = ofPorts
            .Concat(FindCallers(cluster).Select(file => (Member: (MemberCondition?)null, File: file)))
            .OrderBy(found => found.File.Time)
            .ToList();
        var summary = inUse is [var first, ..]
            ? $"the first certificate {DescribeExpiry(first.File, cluster)}"
            : "no member uses TLS";
        return inUse
            .Where(found => found.File.Time - cluster.Now < ExpiryWarning)
            .Select(found => Explain(found.Member, found.File, cluster))
            .Concat(FindUnusableFiles(cluster))
            .Concat(FindUnfinishedRotation(cluster))
            .Concat(FindMissingRevocations(cluster, status => status.ClientTls, "client"))
            .Concat(FindMissingRevocations(cluster, status => status.PeerTls, "peer"))
            .Concat(FindExtraAuthorities(cluster, status => status.ClientTls, "client"))
            .Concat(FindExtraAuthorities(cluster, status => status.PeerTls, "peer"))
            .Concat(cluster.NotChecked(status => status.Apis is not null))
            .DefaultIfEmpty(Ok(summary));
    }

    public static IEnumerable<Finding> CheckAccess(Diagnosis cluster)
    {
        if (cluster.State is not { } state)
        {
            return [StorageChecks.WithoutState];
        }

        Finding?[] problems =
        [
            .. CheckApis(cluster, state),
            Report(
                cluster.Started.Where(member => member.Info.ClientUrls.Any(IsCleartext)),
                "client traffic crosses the network unencrypted at",
                cluster.IsEmbedded
                    ? "Set Settings:cert-file and Settings:key-file, and add an https:// URL on another port to "
                        + "ListenClientUrl (docs/use/dotnet/embedded.md). Remove the http:// URL only when all clients "
                        + "have moved."
                    : "Create certificates (docs/operate/security.md), and add an https:// URL on another port to "
                        + "--listen-client-urls. Remove the http:// URL only when all clients have moved."
            ),
            Report(
                cluster.Started.Where(member => member.Info.PeerUrls.Any(IsCleartext)),
                "the peer port accepts any unencrypted connection at",
                "Restrict the peer ports to the members, or restore a backup into a cluster with TLS "
                    + "(docs/operate/security.md)."
            ),
            Report(
                cluster.Members.Where(m => Has(m, CertificateKind.PeerPort) && !Has(m, CertificateKind.PeerCa)),
                "the peer port does not check certificates at",
                $"Set {cluster.Options.Of("peer-trusted-ca-file")}, so that only members can vote."
            ),
        ];
        return problems
            .OfType<Finding>()
            .Select(problem => problem with { IsSetup = true })
            .Concat(FindLockouts(cluster))
            .Concat(FindLenientPorts(cluster))
            .Concat(
                from member in cluster.Members
                where member.Status?.Apis?.LacksDefaultToken == true
                select Problem(
                    $"DNS and Consul's callers without a token fail at {member.Name}, whose default token is unknown",
                    "Create that token, or put another into --consul-default-token-file and restart the member.",
                    member
                )
            )
            .Concat(cluster.NotChecked(status => status.Apis is not null))
            .DefaultIfEmpty(Ok("authentication is enabled, and every published URL uses TLS or loopback"));

        static bool Has(MemberCondition member, CertificateKind kind) =>
            member.Status?.Certificates.Any(file => file.Kind == kind) == true;
    }

    /// <summary>
    /// A client may not have shown its new certificate to every member, and only some observations have names.
    /// </summary>
    private static IEnumerable<CertificateExpiry> FindCallers(Diagnosis cluster)
    {
        var all = cluster
            .Observations.SelectMany(seen => seen.GetStatuses())
            .SelectMany(aged => aged.Status.Certificates)
            .Where(file => file.Kind == CertificateKind.Caller)
            .ToLookup(file => file.Caller is not null);
        var named = all[true].GroupBy(file => file.Caller).Select(same => same.MaxBy(file => file.Time));
        return named.Concat(all[false].ExceptBy(all[true].Select(file => file.Time), file => file.Time));
    }

    /// <summary>Only some observations have names. One that has them includes the statuses of all peers.</summary>
    private static IEnumerable<Finding> FindLockouts(Diagnosis cluster)
    {
        var lockouts = cluster
            .Observations.SelectMany(seen => seen.GetStatuses())
            .Where(aged => aged.IsCurrent)
            .SelectMany(aged => aged.Status.Apis?.Lockouts ?? [])
            .ToLookup(lockout => lockout.Client is not null);
        return from lockout in lockouts[lockouts.Contains(true)]
            group lockout by lockout.Client?.Describe() ?? "a client" into same
            select Problem(
                $"{same.Key} was working, and can no longer sign in: {same.First().Reason}",
                "Give that client valid credentials, or undo the last change of users, certificates or options. "
                    + "If it is Patroni, it demotes its primary until then."
            );
    }

    private static IEnumerable<Finding> FindUnusableFiles(Diagnosis cluster) =>
        from found in cluster.Reporting
        where found.Status is { PeerTls.HasUnusableFiles: true } or { ClientTls.HasUnusableFiles: true }
        select Problem(
            $"member {found.Member.Name} can't load its TLS files, so it would not start again",
            "Do not restart it: it still uses the last good ones. Its log names the file to correct.",
            found.Member
        );

    /// <summary>Only a rotation gives a peer port two CAs of paxosctl. The old one may have been stolen.</summary>
    private static IEnumerable<Finding> FindUnfinishedRotation(Diagnosis cluster)
    {
        var members = cluster.Members.Where(member => member.Status?.PeerTls?.Authorities.Count(IsOwn) > 1).ToList();
        if (members.Count > 0)
        {
            yield return Problem(
                $"the rotation of the CA is unfinished, so the old CA is still trusted by {Names(members)}",
                "Give the clients their new files, and run 'paxosctl tls rotate-ca' again. " + $"{PatroniRestart}.",
                members
            );
        }

        static bool IsOwn(string name) =>
            name.StartsWith($"CN={TlsStatus.OwnAuthorityPrefix}", StringComparison.Ordinal);
    }

    /// <summary>A member that was down during a revocation still admits the certificate.</summary>
    private static IEnumerable<Finding> FindMissingRevocations(
        Diagnosis cluster,
        Func<MemberStatus, TlsStatus?> getPort,
        string port
    )
    {
        var lists = (
            from member in cluster.Members
            let tls = member.Status is { } status ? getPort(status) : null
            where tls is { Authorities.Count: > 0 }
            select (Member: member, Revoked: tls.Revoked ?? default)
        ).ToList();
        var longest = lists.Select(found => found.Revoked).DefaultIfEmpty().MaxBy(list => list.Count);
        return from found in lists
            where longest.Count > 0 && found.Revoked != longest
            select Problem(
                $"the {port} port of {found.Member.Name} admits certificates that another member has revoked",
                "Give all members the same revocation list, for example with 'paxosctl deploy'.",
                found.Member
            ) with
            {
                IsDisagreement = true,
            };
    }

    /// <summary>A member that has missed a phase of a rotation admits other clients than its peers.</summary>
    private static IEnumerable<Finding> FindExtraAuthorities(
        Diagnosis cluster,
        Func<MemberStatus, TlsStatus?> getPort,
        string port
    )
    {
        var trusting = (
            from found in cluster.Reporting
            let authorities = getPort(found.Status)?.Authorities ?? []
            where authorities.Count > 0
            select (found.Member, Authorities: authorities)
        ).ToList();
        return from found in trusting
            from authority in found.Authorities
            where trusting.Exists(other => !other.Authorities.Contains(authority))
            group found.Member by authority into members
            select Problem(
                $"only the {port} port of {Names(members)} trusts the CA {members.Key}",
                "Give all members the same CAs, for example with 'paxosctl deploy', or continue "
                    + "'paxosctl tls rotate-ca'.",
                [.. members]
            ) with
            {
                IsDisagreement = true,
            };
    }

    /// <summary>Every member serves all data, so one that needs no certificate undoes the others' demand.</summary>
    private static IEnumerable<Finding> FindLenientPorts(Diagnosis cluster)
    {
        var requires = cluster
            .Reporting.Where(found => found.Status.Apis is not null && found.Member.Info.ClientUrls.Any())
            .ToLookup(found => found.Status.ClientTls is { Authorities.Count: > 0 }, found => found.Member);
        if (requires.Count > 1)
        {
            yield return Problem(
                $"clients need a certificate at {Names(requires[true])}, but not at {Names(requires[false])}",
                "When all clients have certificates, give all members the same "
                    + $"{cluster.Options.Of("trusted-ca-file")} and {cluster.Options.Of("client-cert-auth")}.",
                [.. requires[false]]
            ) with
            {
                IsDisagreement = true,
            };
        }
    }

    private static IEnumerable<Finding> CheckApis(Diagnosis cluster, StateStatus state)
    {
        if (state.OpenApis.Contains(ClientApi.Etcd))
        {
            var advice =
                $"First give each client a user and its credentials. {PatroniRestart}. "
                + "Then run 'paxosctl user add root' and 'paxosctl auth enable'.";
            return [Problem("authentication is disabled, so every client that can connect has full access", advice)];
        }

        return from api in cluster
                .Reporting.SelectMany(found => found.Status.Apis?.Served ?? [])
                .Intersect(state.InheritedApis)
            let name = api.ToString().ToLowerInvariant()
            select Problem(
                $"the {name} API serves clients without credentials, although nobody has opened it by name",
                $"When its clients have credentials, run 'paxosctl auth enable --api {name}'. To keep it open, run "
                    + $"'paxosctl auth disable --api {name}'."
            );
    }

    private static Finding? Report(IEnumerable<MemberCondition> affected, string message, string advice) =>
        Names(affected) is { Length: > 0 } names ? Problem($"{message} {names}", advice) : null;

    private static bool IsCleartext(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out var address) && address is { Scheme: "http", IsLoopback: false };

    private static string DescribeExpiry(CertificateExpiry file, Diagnosis cluster) =>
        (file.Time - cluster.Now).TotalSeconds is var seconds && seconds > 0
            ? $"expires in {Units.Duration(seconds)}"
            : $"expired {Units.Duration(-seconds)} ago";

    private static Finding Explain(MemberCondition? member, CertificateExpiry file, Diagnosis cluster)
    {
        const string Renew = "Renew it, for example with 'paxosctl tls renew --all', and ";
        const string CopyToMember = Renew + "run 'paxosctl deploy'. Members need no restart.";
        const string ReplaceAuthority = "Replace the CA, for example with 'paxosctl tls rotate-ca'.";
        var caller = file.Caller is null ? "" : $" ({file.Caller})";
        var (name, advice) = file.Kind switch
        {
            CertificateKind.ClientPort
                when member?.Last?.Status is { ClientTls: { } client, PeerTls: { } peer }
                    && !peer.Authorities.Any(ca => ca.StartsWith(client.Issuer, StringComparison.Ordinal)) => (
                $"{cluster.Options.Of("cert-file")} of {member.Name}",
                $"Get a new one from its issuer, {client.Issuer}, and replace the file. Members need no restart."
            ),
            CertificateKind.ClientPort => ($"{cluster.Options.Of("cert-file")} of {member?.Name}", CopyToMember),
            CertificateKind.PeerPort => ($"{cluster.Options.Of("peer-cert-file")} of {member?.Name}", CopyToMember),
            CertificateKind.ClientCa => (
                $"{cluster.Options.Of("trusted-ca-file")} of {member?.Name}",
                ReplaceAuthority
            ),
            CertificateKind.PeerCa => (
                $"{cluster.Options.Of("peer-trusted-ca-file")} of {member?.Name}",
                ReplaceAuthority
            ),
            _ => (
                $"the certificate of a client{caller}",
                Renew + $"make the client connect with the new file. {PatroniRestart}."
            ),
        };
        return Problem($"{name} {DescribeExpiry(file, cluster)}", advice, member is null ? [] : [member]);
    }
}
