using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Setup.Tls;

/// <summary>Replaces the CA and all certificates while the members serve.</summary>
internal static class RotateCommand
{
    private const int MaxListed = 20;

    private static readonly Option<bool> Force = Symbols.Switch(
        "--force",
        "Continue although clients may still depend on the old CA."
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "rotate-ca",
            "Replace the CA and all certificates and keys, without interrupting a client.",
            context => RunAsync(context, TlsCommands.Open(context)),
            [TlsCommands.Folder, TlsCommands.Days, MemberFiles.NoCopy, Force],
            "The command makes the members trust a new CA too, and gives each user a new certificate, which you then "
                + "bring to its application. Then run 'paxosctl deploy', or this command again. That checks that all "
                + "clients use theirs, gives the members new certificates, and ends the trust in the old CA. Each "
                + "phase copies files over ssh, and needs all members. The rotation needs no key of the old CA."
        );

    /// <summary>Begins or continues a rotation, until it is complete or the clients need their new files.</summary>
    internal static async Task<int> RunAsync(CommandContext context, CertificateAuthority authority)
    {
        var rotation = authority.Rotation;
        var members = new MemberFiles(context, authority);
        members.WarnOfEtcdAuthority();
        if (rotation.Phase == RotationPhase.None)
        {
            // A directory that does not belong to this cluster fails here, before it changes.
            await members.DeployAsync();
            rotation.Advance();
        }

        for (var first = rotation.Phase; ; rotation.Advance())
        {
            var phase = rotation.Phase;
            WriteFiles(context, authority);
            var names = string.Join(", ", await members.DeployAsync());
            context.Output.Warn($"phase {(int)phase} of {(int)RotationPhase.TrustNew}: {Describe(phase, names)}");
            switch (phase)
            {
                case RotationPhase.Users when first < phase:
                    context.Output.Result(DescribeNextSteps(authority), new JsonObject { ["done"] = false });
                    return Ctl.Success;
                case RotationPhase.Users or RotationPhase.Members:
                    if (phase == RotationPhase.Users && !context.Get(Force))
                    {
                        await RequireClientsMovedAsync(context, authority, await members.CheckAsync());
                    }

                    break;
                case RotationPhase.TrustNew:
                    rotation.Finish();
                    context.Output.Result(
                        $"The rotation is complete. Give all clients {GetTrustFile(authority)} once more: until then "
                            + "they also trust the old CA.",
                        new JsonObject { ["done"] = true }
                    );
                    return Ctl.Success;
            }
        }
    }

    /// <summary>Writes the files of the present phase that the directory still lacks.</summary>
    internal static void WriteFiles(CommandContext context, CertificateAuthority authority)
    {
        var rotation = authority.Rotation;
        var outdated = authority
            .ListIssued()
            .Where(issued => rotation.OldSubjects.Contains(issued.Issuer))
            .Where(issued => rotation.Phase >= (issued.IsMember ? RotationPhase.Members : RotationPhase.Users));
        foreach (var issued in outdated)
        {
            authority.Replace(issued.Name, TlsCommands.GetDays(context));
        }

        rotation.WriteTrust();
    }

    private static string Describe(RotationPhase phase, string members) =>
        phase switch
        {
            RotationPhase.TrustBoth => $"both CAs are trusted by {members}",
            RotationPhase.Users => "all users have new keys and certificates",
            RotationPhase.Members => $"new keys and certificates are in use on {members}",
            _ => $"only the new CA is trusted by {members}",
        };

    private static IEnumerable<string> ListApplications(CertificateAuthority authority) =>
        from issued in authority.ListIssued()
        where !issued.IsMember && issued.Name != CertificateAuthority.RootUser
        select issued.Name;

    /// <summary>After a migration from etcd, the client ports show certificates of etcd's CA.</summary>
    private static string GetTrustFile(CertificateAuthority authority) =>
        authority.Files.Has(EtcdSite.Authorities) ? EtcdSite.Authorities : PemDirectory.Authorities;

    private static string DescribeNextSteps(CertificateAuthority authority)
    {
        var trust = GetTrustFile(authority);
        var files = ListApplications(authority).Select(name => $"\n  {name}.crt {name}.key");
        return $"""
            Now give every client the new {trust} from {authority.Files.Path}, and each user its own files. Then make it
            connect again. Its old files work until the next run.
            {Finding.PatroniRestart}.
              {trust}{string.Concat(files)}

            Then run 'paxosctl deploy' to complete the rotation.
            """;
    }

    /// <summary>A server can't see which CAs a client trusts, so its certificate is the evidence.</summary>
    private static async Task RequireClientsMovedAsync(
        CommandContext context,
        CertificateAuthority authority,
        MemberFiles.Member[] members
    )
    {
        var callers = new List<TlsCaller>();

        // A learner serves no clients, and refuses the request.
        foreach (var member in members.Where(member => member.Info is { IsNonVoting: false } or { IsReplica: true }))
        {
            var endpoint = member.Answer?.Endpoint
                ?? throw new CtlException($"{member.Name} does not answer: start it");
            var client = context.Cluster.Connect(endpoint);
            callers.AddRange(
                (await HealthAnswer.ReadAsync(client, withNames: true, context.Cancellation)).Callers ?? []
            );
        }

        var (old, next) = (authority.Rotation.OldSubjects, authority.Rotation.NewSubject);
        var moved = callers.Where(caller => caller.Issuer == next).ToLookup(caller => caller.Subject);
        var issued = authority.ListIssued().Where(issued => issued.IsMember).ToList();
        var hosts = issued.SelectMany(member => member.Hosts).ToHashSet();
        hosts.UnionWith((await Task.WhenAll(members.Select(ResolveAsync))).SelectMany(found => found));
        var deployed = issued.Select(member => member.Name).Append(CertificateAuthority.RootUser).Select(ToSubject);
        var revoked = authority.ListRevoked().Select(ToSubject).ToHashSet();
        string[] problems =
        [
            .. callers
                .Where(caller => old.Contains(caller.Issuer) && (caller.Idle is null || !IsReplaced(caller)))
                .Select(caller => $"{caller.Subject} at {caller.Address} has a certificate of the old CA")
                .Distinct(),
            .. callers
                .Where(caller => caller.Issuer.Length == 0)
                .Select(caller => $"a client at {caller.Address} shows no certificate, so check its ca.crt yourself")
                .Distinct(),
            .. ListApplications(authority)
                .Where(name =>
                    !callers.Exists(c => c.Subject == ToSubject(name) && (old.Contains(c.Issuer) || c.Issuer == next))
                )
                .Select(name => $"no member has seen {name} in the last day; if it is unused, delete its files"),
        ];
        if (problems.Length > 0)
        {
            var more = problems.Length > MaxListed ? $"\n  and {problems.Length - MaxListed} more" : "";
            throw new CtlException(
                "the next phase could lock clients out. Give them their new files and make them connect, or run "
                    + $"'paxosctl tls rotate-ca {Force.Name}':"
                    + $"{string.Concat(problems.Take(MaxListed).Select(text => $"\n  {text}"))}{more}"
            );
        }

        // The client is locked out already, has used a new certificate since, or gets its files from this command.
        bool IsReplaced(TlsCaller caller) =>
            revoked.Contains(caller.Subject)
            || moved[caller.Subject].Any(later => later.Address == caller.Address && !(later.Idle > caller.Idle))
            || (deployed.Contains(caller.Subject) && hosts.Contains(caller.Address));

        async Task<string[]> ResolveAsync(MemberFiles.Member member)
        {
            try
            {
                var addresses = await Dns.GetHostAddressesAsync(member.PeerUrl.DnsSafeHost, context.Cancellation);
                return Array.ConvertAll(addresses, address => $"{address}");
            }
            catch (SocketException)
            {
                // Without the host's addresses, a client on it is reported even though this command replaces its files.
                return [];
            }
        }

        static string ToSubject(string name) => Signer.CreateName(name).Name;
    }
}
