using System.Text.RegularExpressions;

namespace PaxosStore.Cli.Setup.Tls;

/// <summary>The holder of a certificate.</summary>
/// <param name="Name">The name of a member or a user.</param>
/// <param name="Hosts">The addresses and host names of a member or a server; empty for a user.</param>
internal sealed partial record Subject(string Name, string[] Hosts)
{
    /// <summary>Parses arguments of the form <c>NAME[=HOST,...]</c>.</summary>
    /// <exception cref="UsageException">An argument is invalid, or repeats a name.</exception>
    internal static List<Subject> ParseAll(IEnumerable<string> arguments)
    {
        var subjects = new List<Subject>();
        foreach (var parts in arguments.Select(text => text.Split('=', 2)))
        {
            var name = CheckName(parts[0]);
            var hosts = parts is [_, var list] ? ParseHosts(list) : [];
            if (subjects.Exists(subject => subject.Name.Equals(name, StringComparison.OrdinalIgnoreCase)))
            {
                throw new UsageException($"{name} is given twice; separate its addresses with commas");
            }

            subjects.Add(new Subject(name, hosts));
        }

        return subjects;
    }

    /// <exception cref="UsageException">An entry of the list is invalid.</exception>
    internal static string[] ParseHosts(string list)
    {
        var hosts = list.Split(',');

        // Refuse the members' whole domain, because a wildcard in that domain would match their reserved name too.
        if (Array.Find(hosts, IsInMemberDomain) is { } reserved)
        {
            throw new UsageException($"'{reserved}' would pass for the name that only members have; choose another");
        }

        return Array.Find(hosts, host => !IsHost(host)) is { } invalid
            ? throw new UsageException($"'{invalid}' is not an IP address or a host name; omit the scheme and the port")
            : [.. hosts.Select(host => host.Trim('[', ']'))];
    }

    /// <exception cref="UsageException">The name does not suit a file and a common name.</exception>
    internal static string CheckName(string name) =>
        NameRegex().IsMatch(name) && !name.Equals(PemDirectory.Authority, StringComparison.OrdinalIgnoreCase)
            ? name
            : throw new UsageException(
                $"'{name}' can't name a certificate; use up to 64 letters, digits and . _ - @, but not 'ca'"
            );

    private static bool IsInMemberDomain(string host) =>
        host.TrimEnd('.').EndsWith(CertificateAuthority.MemberDomain, StringComparison.OrdinalIgnoreCase);

    private static bool IsHost(string host) =>
        Uri.CheckHostName(host.StartsWith("*.", StringComparison.Ordinal) ? host[2..] : host)
        != UriHostNameType.Unknown;

    [GeneratedRegex(@"\A[A-Za-z0-9][A-Za-z0-9._@-]{0,63}\z")]
    private static partial Regex NameRegex();
}
