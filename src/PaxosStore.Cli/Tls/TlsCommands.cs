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
        Description = "The name of a user, with the addresses or host names at which it also serves.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Argument<string[]> Names = new("NAME")
    {
        Description = "The name of a member or a user.",
        Arity = ArgumentArity.ZeroOrMore,
    };

    private static readonly Option<bool> Member = Symbols.Switch(
        "--member",
        "Create a member's certificate, whose holder can join the cluster and read all data."
    );

    private static readonly Option<bool> All = Symbols.Switch(
        "--all",
        "Renew every certificate in the directory that the CA has issued."
    );

    internal static Command Create() =>
        CtlCommand.Group(
            "tls",
            "Issue and renew certificates with the CA of 'paxosctl init'.",
            CtlCommand.Offline(
                "issue",
                "Create certificates for users, or for a member with new addresses.",
                Issue,
                [Subjects, Member, Folder, Days],
                "Examples:\n  paxosctl tls issue alice\n  paxosctl tls issue --member n3=10.0.0.13,db3.example.com"
            ),
            CtlCommand.Offline(
                "renew",
                "Extend certificates. Their keys and addresses stay the same.",
                Renew,
                [Names, All, Folder, Days],
                $"Copy each member's new certificate to {Installation.ConfigDirectory}/tls on its host, and each "
                    + "user's to its application. A running member uses it for the next connection."
            )
        );

    internal static long GetDays(CommandContext context) => context.Get(Days) ?? DefaultDays;

    private static Task<int> Issue(CommandContext context)
    {
        var directory = GetDirectory(context);
        var subjects = Subject.ParseAll(context.Get(Subjects));
        var isMember = context.Get(Member);
        if (isMember && subjects.Find(subject => subject.Hosts.Length == 0) is { } user)
        {
            throw new UsageException($"a member needs its address, such as {user.Name}=10.0.0.1");
        }

        using var authority = CertificateAuthority.Open(directory);
        CertificateAuthority.RequireUnused(
            directory,
            subjects,
            "use 'paxosctl tls renew', or delete the files with this name first"
        );
        Print(context, [.. subjects.Select(subject => authority.Issue(subject, GetDays(context), isMember))]);
        return Task.FromResult(Ctl.Success);
    }

    private static Task<int> Renew(CommandContext context)
    {
        string[] names = [.. context.Get(Names).Select(Subject.CheckName)];
        if (context.Get(All) == (names.Length > 0))
        {
            throw new UsageException($"specify either names or {All.Name}");
        }

        using var authority = CertificateAuthority.Open(GetDirectory(context));
        var renewed = context.Get(All) ? authority.ListIssued() : names;
        Print(context, [.. renewed.Select(name => authority.Renew(name, GetDays(context)))]);
        return Task.FromResult(Ctl.Success);
    }

    private static void Print(CommandContext context, IssuedCertificate[] certificates) =>
        context.Output.Table(
            certificates,
            new("certificate", row => Path.GetFileName(row.Certificate)),
            new("key", row => Path.GetFileName(row.Key)),
            new("expires", row => $"{row.Expires:yyyy-MM-dd}"),
            new("for", DescribeHolder)
        );

    private static string DescribeHolder(IssuedCertificate issued)
    {
        var hosts = string.Join(", ", issued.Hosts.Except([CertificateAuthority.MemberHost]));
        return issued switch
        {
            _ when issued.Hosts.Contains(CertificateAuthority.MemberHost) => $"the member at {hosts}",
            { Hosts.Count: > 0 } => $"the user {issued.Name}, and its server at {hosts}",
            { Pkcs12: null } => $"the user {issued.Name}",
            _ => $"the user {issued.Name} (in a browser: {issued.Name}.p12)",
        };
    }

    private static string GetDirectory(CommandContext context) =>
        Path.GetFullPath(context.Get(Folder) ?? HostFolder.TlsName);
}
