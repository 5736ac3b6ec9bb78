using System.CommandLine;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Tls;

/// <summary>Commands that issue and renew certificates with the CA of <c>paxosctl init</c>.</summary>
internal static class TlsCommands
{
    private const int DefaultDays = 365;

    internal static readonly Option<long?> Days = Symbols.Integer(
        "--days",
        "N",
        $"Days until the certificates expire (default {DefaultDays}).",
        min: 1,
        max: 3650
    );

    private static readonly Option<string> Folder = Symbols.Text(
        "--dir",
        "DIR",
        $"Directory of the CA and the certificates (default {HostFolder.TlsName})."
    );

    private static readonly Argument<string[]> Subjects = new("NAME[=HOST,...]")
    {
        Description = "A member with every address or host name at which others reach it, or the name of a user.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Argument<string[]> Names = new("NAME")
    {
        Description = "The name of a member or a user.",
        Arity = ArgumentArity.OneOrMore,
    };

    internal static Command Create() =>
        CtlCommand.Group(
            "tls",
            "Issue and renew certificates with the CA of 'paxosctl init'.",
            CtlCommand.Offline(
                "issue",
                "Create certificates for users, or for a member with new addresses.",
                Issue,
                [Subjects, Folder, Days],
                "Example: paxosctl tls issue alice n3=10.0.0.13,db3.example.com"
            ),
            CtlCommand.Offline(
                "renew",
                "Extend certificates. Their keys and addresses stay the same.",
                Renew,
                [Names, Folder, Days],
                $"Copy each new certificate to {Installation.ConfigDirectory}/tls on its host. A running member uses "
                    + "it for the next connection."
            )
        );

    internal static long GetDays(Session session) => session.Get(Days) ?? DefaultDays;

    private static Task<int> Issue(Session session)
    {
        var directory = GetDirectory(session);
        var subjects = Subject.ParseAll(session.Get(Subjects));
        using var authority = CertificateAuthority.Open(directory);
        CertificateAuthority.RequireUnused(
            directory,
            subjects,
            "use 'paxosctl tls renew', or delete the files with this name first"
        );
        Print(session, [.. subjects.Select(subject => authority.Issue(subject, GetDays(session)))]);
        return Task.FromResult(Ctl.Success);
    }

    private static Task<int> Renew(Session session)
    {
        string[] names = [.. session.Get(Names).Select(Subject.CheckName)];
        using var authority = CertificateAuthority.Open(GetDirectory(session));
        Print(session, [.. names.Select(name => authority.Renew(name, GetDays(session)))]);
        return Task.FromResult(Ctl.Success);
    }

    private static void Print(Session session, IssuedCertificate[] certificates) =>
        session.Output.Table(
            certificates,
            new("certificate", row => Path.GetFileName(row.Certificate)),
            new("key", row => Path.GetFileName(row.Key)),
            new("expires", row => $"{row.Expires:yyyy-MM-dd}"),
            new("for", row =>
                row.Hosts.Count > 0
                    ? string.Join(", ", row.Hosts.Except([CertificateAuthority.MemberHost]))
                    : $"the user {row.Name}{(row.Pkcs12 is null ? "" : $" (in a browser: {row.Name}.p12)")}"
            )
        );

    private static string GetDirectory(Session session) => Path.GetFullPath(session.Get(Folder) ?? HostFolder.TlsName);
}
