using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Setup.Tls;

/// <summary>Commands that issue, renew and revoke certificates with the CA of <c>paxosctl init</c>.</summary>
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

    internal static readonly Option<string> Folder = Symbols.Text(
        "--dir",
        "DIR",
        $"Directory of the CA and the certificates (default {Installation.TlsName})."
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

    private static readonly Argument<string[]> Holders = new("NAME")
    {
        Description = "The name of a member or a user.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<bool> Member = Symbols.Switch(
        "--member",
        "Create a member's certificate, whose holder can join the cluster and read all data."
    );

    private static readonly Option<bool> Gone = Symbols.Switch(
        "--gone",
        "Delete the files of the named members instead of replacing them, so that their hosts get no keys."
    );

    private static readonly Option<bool> All = Symbols.Switch(
        "--all",
        "Renew every certificate in the directory that the CA has issued."
    );

    internal static Command Create() =>
        CtlCommand.Group(
            "tls",
            "Issue, renew and revoke certificates with the CA of 'paxosctl init'.",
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
                "Then run 'paxosctl deploy' for the members, and give each application its new certificate."
            ),
            CtlCommand.Online(
                "revoke",
                "End the certificates of users or members on all members, with their open connections.",
                RevokeAsync,
                [Holders, Gone, Folder, Days, MemberFiles.NoCopy],
                "The command revokes every certificate that the holder has had, and copies the list to the members "
                    + "over ssh. The user root and members first get new keys and certificates, and keep the old ones "
                    + "until the new ones work. For another user, run 'tls issue' again."
            ),
            RotateCommand.Create()
        );

    internal static long GetDays(CommandContext context) => context.Get(Days) ?? DefaultDays;

    internal static CertificateAuthority Open(CommandContext context) =>
        new(Path.TrimEndingDirectorySeparator(Path.GetFullPath(context.Get(Folder) ?? Installation.TlsName)));

    private static Task<int> Issue(CommandContext context)
    {
        var subjects = Subject.ParseAll(context.Get(Subjects));
        var isMember = context.Get(Member);
        if (isMember && subjects.Find(subject => subject.Hosts.Length == 0) is { } user)
        {
            throw new UsageException($"a member needs its address, such as {user.Name}=10.0.0.1");
        }

        var authority = Open(context);
        CertificateAuthority.RequireUnused(
            authority.Files.Path,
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

        var authority = Open(context);
        var renewed = context.Get(All) ? authority.ListIssued().Select(issued => issued.Name) : names;
        Print(context, [.. renewed.Select(name => authority.Renew(name, GetDays(context)))]);
        return Task.FromResult(Ctl.Success);
    }

    private static async Task<int> RevokeAsync(CommandContext context)
    {
        string[] names = [.. context.Get(Holders).Select(Subject.CheckName).Distinct()];
        var authority = Open(context);
        var files = new MemberFiles(context, authority);
        await files.CheckAsync();
        foreach (var replaced in authority.Revoke(names, GetDays(context), keepsMembers: !context.Get(Gone)))
        {
            context.Output.Warn($"{replaced.Name} has a new key and certificate: {replaced.Certificate}");
        }

        files.WarnOfEtcdAuthority();
        string[] members;
        try
        {
            members = await files.DeployAsync();
        }
        catch (CtlException e)
        {
            throw new CtlException($"{e.Message}\nThe revocation is incomplete until 'paxosctl deploy' succeeds.");
        }

        context.Output.Result(
            $"revoked the certificates of {string.Join(", ", names)} on {string.Join(", ", members)}",
            new JsonObject { ["revoked"] = new JsonArray([.. names]), ["members"] = new JsonArray([.. members]) }
        );
        return Ctl.Success;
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
            { IsMember: true } => $"the member at {hosts}",
            { Hosts.Count: > 0 } => $"the user {issued.Name}, and its server at {hosts}",
            { Pkcs12: null } => $"the user {issued.Name}",
            _ => $"the user {issued.Name} (in a browser: {issued.Name}.p12)",
        };
    }
}
