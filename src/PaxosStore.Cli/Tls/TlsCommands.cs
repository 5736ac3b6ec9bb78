using System.CommandLine;
using System.Text.RegularExpressions;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Tls;

/// <summary>Commands that create and renew the certificates of a cluster.</summary>
internal static partial class TlsCommands
{
    private const string DefaultDirectory = "tls";
    private const string RootUser = "root";
    private const int DefaultDays = 365;

    private static readonly Option<string> Folder = Symbols.Text(
        "--dir",
        "DIR",
        $"Directory of the CA and the certificates (default {DefaultDirectory})."
    );
    private static readonly Option<long?> Days = Symbols.Integer(
        "--days",
        "N",
        $"Days until the certificates expire (default {DefaultDays}).",
        min: 1,
        max: 3650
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
            "Create and renew certificates.",
            CtlCommand.Offline(
                "init",
                "Create a CA, and certificates for the members and the user root.",
                Init,
                [Subjects, Folder, Days],
                "Example: paxosctl tls init n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3\n\nKeys have mode 0600. The CA is "
                    + "valid for ten years. No existing file is replaced."
            ),
            CtlCommand.Offline(
                "issue",
                "Create certificates for more members or users.",
                Issue,
                [Subjects, Folder, Days],
                "Example: paxosctl tls issue n4=10.0.0.4,db4.example.com alice"
            ),
            CtlCommand.Offline(
                "renew",
                "Extend certificates. Their keys and addresses stay the same.",
                Renew,
                [Names, Folder, Days],
                "Copy each new certificate over the old one. A running member uses it for the next connection."
            )
        );

    private static Task<int> Init(Session session)
    {
        var directory = GetDirectory(session);
        var subjects = ParseSubjects(session);
        var member = subjects.Find(subject => subject.Hosts.Length > 0).Name
            ?? throw new UsageException("specify at least one member with its address, such as n1=10.0.0.1");
        if (!subjects.Exists(subject => subject.Name == RootUser))
        {
            subjects.Add((RootUser, []));
        }

        RequireUnused(directory, subjects, "use 'paxosctl tls issue' or 'paxosctl tls renew', or choose another --dir");
        using var authority = CertificateAuthority.Create(directory);
        Print(session, [.. subjects.Select(subject => authority.Issue(subject.Name, subject.Hosts, GetDays(session)))]);
        if (!session.Output.IsJson)
        {
            session.Output.Line(DescribeUse(directory, member));
        }

        return Task.FromResult(Ctl.Success);
    }

    private static Task<int> Issue(Session session)
    {
        var directory = GetDirectory(session);
        var subjects = ParseSubjects(session);
        using var authority = CertificateAuthority.Open(directory);
        RequireUnused(directory, subjects, "use 'paxosctl tls renew', or delete the files with this name first");
        Print(session, [.. subjects.Select(subject => authority.Issue(subject.Name, subject.Hosts, GetDays(session)))]);
        return Task.FromResult(Ctl.Success);
    }

    private static Task<int> Renew(Session session)
    {
        string[] names = [.. session.Get(Names).Select(CheckName)];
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

    private static string DescribeUse(string directory, string member)
    {
        string At(string file) => Format.Quote(Path.Combine(directory, file));
        return $"""

            The files are in {directory}. Keep the .key and .p12 files private.
            Copy ca.crt and a member's own two files to its machine, use https:// in all
            its URLs, and add these flags (here for {member}):

              --cert-file {At(member + ".crt")} \
              --key-file {At(member + ".key")} \
              --trusted-ca-file {At("ca.crt")} \
              --client-cert-auth \
              --peer-cert-file {At(member + ".crt")} \
              --peer-key-file {At(member + ".key")} \
              --peer-trusted-ca-file {At("ca.crt")} \
              --peer-cert-allowed-hostname {CertificateAuthority.MemberHost}

            For paxosctl:

              export PAXOSCTL_CACERT={At("ca.crt")}
              export PAXOSCTL_CERT={At("root.crt")}
              export PAXOSCTL_KEY={At("root.key")}

            For the dashboard, import root.p12 (empty password) into the browser, and
            trust ca.crt there.
            """;
    }

    private static string GetDirectory(Session session) => Path.GetFullPath(session.Get(Folder) ?? DefaultDirectory);

    private static long GetDays(Session session) => session.Get(Days) ?? DefaultDays;

    private static void RequireUnused(string directory, List<(string Name, string[] Hosts)> subjects, string advice) =>
        subjects.ForEach(subject => CertificateAuthority.RequireUnused(directory, subject.Name, advice));

    private static List<(string Name, string[] Hosts)> ParseSubjects(Session session)
    {
        var subjects = new List<(string Name, string[] Hosts)>();
        foreach (var parts in session.Get(Subjects).Select(text => text.Split('=', 2)))
        {
            var name = CheckName(parts[0]);
            var hosts = parts is [_, var list] ? list.Split(',') : [];
            if (Array.Find(hosts, host => !IsHost(host)) is { } invalid)
            {
                throw new UsageException(
                    $"'{invalid}' is not an IP address or a host name; omit the scheme and the port"
                );
            }

            if (subjects.Exists(subject => subject.Name.Equals(name, StringComparison.OrdinalIgnoreCase)))
            {
                throw new UsageException($"{name} is given twice; separate its addresses with commas");
            }

            subjects.Add((name, hosts));
        }

        return subjects;
    }

    private static bool IsHost(string host) =>
        Uri.CheckHostName(host.StartsWith("*.", StringComparison.Ordinal) ? host[2..] : host)
        != UriHostNameType.Unknown;

    private static string CheckName(string name) =>
        NameRegex().IsMatch(name) && !name.Equals(CertificateAuthority.Name, StringComparison.OrdinalIgnoreCase)
            ? name
            : throw new UsageException(
                $"'{name}' can't name a certificate; use up to 64 letters, digits and . _ - @, but not 'ca'"
            );

    [GeneratedRegex(@"\A[A-Za-z0-9][A-Za-z0-9._@-]{0,63}\z")]
    private static partial Regex NameRegex();
}
