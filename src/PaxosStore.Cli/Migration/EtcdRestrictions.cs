using System.CommandLine;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Node.Network.Tls;

namespace PaxosStore.Cli.Migration;

/// <summary>Finds the restrictions in etcd's settings that a member lacks.</summary>
internal sealed class EtcdRestrictions(CommandContext context, EtcdConfiguration etcd)
{
    internal static readonly Option<string> Revocations = Symbols.Text(
        "--source-crl",
        "FILE",
        "A copy of etcd's client-crl-file, to check that the members refuse those certificates too."
    );

    private const string ClientList = "client-crl-file";
    private const string PeerList = "peer-crl-file";
    private const string SameOption = "give the members that option, with nothing that etcd's lacks";
    private const string PeerTls = "give the members peer-cert-file and peer-trusted-ca-file";
    private const string NoCounterpart = "the members have no such setting";

    // CertificateRequirement covers the client port's other options: it tries the ports.
    private static readonly Rule[] Rules =
    [
        AllowList("cipher-suites"),
        AllowList("client-cert-allowed-hostname"),
        AllowList("host-whitelist"),
        new("tls-min-version", SameOption, (_, value, ours) =>
            value != "TLS1.3" || ours.Options.GetValueOrDefault("tls-min-version") == value
        ),
        new(
            ClientList,
            "append that list, in PEM form, to tls/ca.crl, and run 'paxosctl deploy'. Unless etcd runs on this "
                + $"machine, also specify a copy with {Revocations.Name}",
            (self, _, ours) => self.HasRevoked(ClientList, ours.ClientTls)
        ),
        new("client-cert-allowed-cn", NoCounterpart, (_, _, _) => false),
        new("enable-grpc-gateway", NoCounterpart, (_, value, _) => IsOn(value)),
        new("peer-auto-tls", PeerTls, (_, value, ours) => !IsOn(value) || ours.PeerTls is not null),
        new("peer-cert-file", PeerTls, (_, _, ours) => ours.PeerTls is not null),
        new("peer-trusted-ca-file", PeerTls, (_, _, ours) => ours.PeerTls?.Authorities.Count > 0),
        PeerName("peer-cert-allowed-cn"),
        PeerName("peer-cert-allowed-hostname"),
        new(PeerList, "give the members that list, or a CA of their own", (self, _, ours) =>
            HasOwnAuthority(ours.PeerTls) || self.HasRevoked(PeerList, ours.PeerTls)
        ),
    ];

    /// <summary>Returns one line for each restriction. A member that does not answer counts as lacking it.</summary>
    internal IEnumerable<string> FindDropped(IEnumerable<HealthAnswer> members) =>
        from rule in Rules
        let value = etcd.Find(rule.Name)
        where value is not null
        from lacking in members
            .Where(member => member.Seen is null || !rule.IsKept(this, value, member.Seen.Own))
            .Take(1)
        select lacking.Seen is null
            ? $"etcd has --{rule.Name}={value}, and {lacking.Endpoint.Authority} does not answer: start that member"
            : $"etcd has --{rule.Name}={value}, which {lacking.Seen.Own.Name} may not keep: {rule.Advice}";

    private static bool IsOn(string value) =>
        GoSyntax.ParseBool(value) ?? value.ToUpperInvariant() is "Y" or "YES" or "ON";

    private static Rule AllowList(string name) =>
        new(name, SameOption, (_, theirs, ours) => AllowsNoMore(ours.Options.GetValueOrDefault(name), theirs));

    private static bool AllowsNoMore(string? ours, string theirs)
    {
        var allowed = theirs.Split(',');
        return allowed.Contains("*") || (ours is not null && ours.Split(',').All(allowed.Contains));
    }

    /// <summary>The members have other names than etcd's, so any rule for the names of peers will do.</summary>
    private static Rule PeerName(string name) =>
        new(name, "give the members peer-cert-allowed-cn or peer-cert-allowed-hostname", (_, _, ours) =>
            ours.Options.ContainsKey("peer-cert-allowed-cn") || ours.Options.ContainsKey("peer-cert-allowed-hostname")
        );

    private static bool HasOwnAuthority(TlsStatus? port) =>
        port is { Authorities.Count: > 0 }
        && port.Authorities.All(name => name.Contains(TlsStatus.OwnAuthorityPrefix, StringComparison.Ordinal));

    /// <summary>A member shows only a digest of its list. That list is etcd's, or the one of the directory.</summary>
    private bool HasRevoked(string setting, TlsStatus? port)
    {
        var path = setting == ClientList ? context.Get(Revocations) : null;
        var content = path is null ? etcd.ReadFile(setting) : TextFile.ReadBytes(path, RevocationList.MaxFileBytes);
        if (content is null)
        {
            return false;
        }

        RevocationList theirs;
        try
        {
            theirs = RevocationList.Parse($"etcd's {setting}", path ?? etcd.Find(setting)!, content);
        }
        catch (MemberStartupException e)
        {
            throw new CtlException(e.Message);
        }

        var deployed =
            context.Directory?.Authority.Files is { } files && files.Has(PemDirectory.Revocations)
                ? files.ReadRevocations()
                : RevocationList.Empty;
        return theirs.Status.Count == 0
            || port?.Revoked == theirs.Status
            || (port?.Revoked == deployed.Status && deployed.Includes(theirs));
    }

    /// <param name="Name">etcd's flag.</param>
    /// <param name="Advice">The step that makes a member keep it.</param>
    /// <param name="IsKept">Whether a member keeps the restriction of that value.</param>
    private sealed record Rule(string Name, string Advice, Func<EtcdRestrictions, string, MemberStatus, bool> IsKept);
}
