using System.Net;
using Akka.Configuration.Hocon;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Node.Hocon;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Setup;

/// <summary>The content of cluster.conf.</summary>
/// <param name="SshUser">The user with which ssh logs in.</param>
/// <param name="Hosts">The members and then the agents, without their files.</param>
internal sealed record ClusterFile(string SshUser, List<HostSpec> Hosts)
{
    internal const string DefaultSshUser = "root";

    private static readonly string[] Sections = ["ssh-user", "members", "agents", OptionFile.Root];
    private static readonly string[] RequiredOptions =
    [
        "data-dir",
        "initial-advertise-peer-urls",
        "advertise-client-urls",
    ];
    private static readonly string[] DerivedOptions = ["name", "initial-cluster", "join", "auto-bootstrap"];

    /// <summary>Gets the names of the roles of members.</summary>
    internal static string[] Roles { get; } =
    [NameOf(HostRole.Voter), NameOf(HostRole.Replica), NameOf(HostRole.Standby)];

    internal static string NameOf(HostRole role) => role.ToString().ToLowerInvariant();

    /// <summary>Checks all options, so that a typo stops no member.</summary>
    /// <exception cref="CtlException">The text has a mistake.</exception>
    internal static ClusterFile Parse(string text)
    {
        try
        {
            return Read(HoconFile.Parse(text, ClusterDirectory.FileName));
        }
        catch (FormatException e)
        {
            throw new CtlException(e.Message);
        }
        catch (UsageException e)
        {
            // The checks of names and addresses also serve the command line.
            throw Invalid(e.Message);
        }
    }

    private static ClusterFile Read(HoconFile file)
    {
        var root = file.Config.Root.GetObject().Items;
        var shared = ReadTexts(ReadItems(root, OptionFile.Root));

        // A variable with the name of an option must not look as if it had set that option.
        var variables = file.Variables.Where(key => shared.ContainsKey(key) || !OptionFile.Reference.ContainsKey(key));
        if (root.Keys.Except(Sections).Except(variables).FirstOrDefault() is { } unknown)
        {
            throw Invalid($"'{unknown}' is unknown; options belong in {OptionFile.Root} {{ ... }}");
        }

        List<HostSpec> members =
        [
            .. ReadHosts(root, "members").Select(host => ReadMember(host.Name, host.Items, shared)),
        ];
        var voters = members.FindAll(member => member.Role == HostRole.Voter);
        if (voters.Count == 0)
        {
            throw Invalid("it needs a member that votes, such as members.n1.host = \"10.0.0.1\"");
        }

        var addresses = members.CountBy(member => member.Address, StringComparer.OrdinalIgnoreCase);
        if (addresses.FirstOrDefault(address => address.Value > 1).Key is { } twice)
        {
            throw Invalid($"two members have the address {twice}; each needs its own");
        }

        var agents = ReadHosts(root, "agents").Select(host => ReadAgent(host.Name, host.Items));
        return new ClusterFile(
            root.GetValueOrDefault("ssh-user")?.GetString() ?? DefaultSshUser,
            [.. members.Select(member => AddDerivedOptions(member, voters)), .. agents]
        );
    }

    private static Dictionary<string, HoconValue> ReadItems(Dictionary<string, HoconValue> parent, string key) =>
        parent.GetValueOrDefault(key) is { } section && !IsNull(section)
            ? section.GetObject()?.Items ?? throw Invalid($"'{key}' must be a section: {key} {{ ... }}")
            : [];

    private static IEnumerable<(string Name, Dictionary<string, HoconValue> Items)> ReadHosts(
        Dictionary<string, HoconValue> root,
        string key
    )
    {
        var hosts = ReadItems(root, key);
        return hosts.Where(host => !IsNull(host.Value)).Select(host => (host.Key, ReadItems(hosts, host.Key)));
    }

    private static bool IsNull(HoconValue value) => value.TryGetText(out var text) && text is null;

    private static Dictionary<string, string> ReadTexts(Dictionary<string, HoconValue> items) =>
        items.ToDictionary(item => item.Key, item => ReadText(item.Key, item.Value));

    private static string ReadText(string key, HoconValue value) =>
        value.TryGetText(out var text) ? text ?? ""
        : value.IsObject()
            ? throw Invalid($"'{key}' is no section; the words of an option's name are joined by hyphens, not by dots")
        : throw Invalid($"'{key}' must be one value, or a list of values");

    private static string TakeAddress(string name, Dictionary<string, string> values)
    {
        var address =
            values.Remove("host", out var host) && Subject.ParseHosts(host) is [var single]
                ? single
                : throw Invalid($"{name} needs one address under the key host");
        return address is "0.0.0.0" or "::" or ['*', ..]
            ? throw Invalid($"nobody can connect to {address}; begin with the address of one host")
            : address;
    }

    private static HostSpec ReadAgent(string node, Dictionary<string, HoconValue> section)
    {
        var values = ReadTexts(section);
        if (section.GetValueOrDefault("flags")?.GetStringList() is [_, ..] arguments)
        {
            values["flags"] = string.Join(' ', arguments.Select(argument => SafeText.QuoteVerbatim(argument ?? "")));
        }

        var address = TakeAddress(node, values);
        return OptionValue.ParseAddress(address) is not null && values.Keys.All(key => key == "flags")
            ? new HostSpec(Subject.CheckName(HostSpec.AgentPrefix + node), address, HostRole.Agent, values)
            : throw Invalid($"the agent {node} needs an IP address as its host, and may only have flags besides");
    }

    private static HostSpec ReadMember(
        string name,
        Dictionary<string, HoconValue> section,
        Dictionary<string, string> shared
    )
    {
        var own = ReadTexts(section);
        var address = TakeAddress(Subject.CheckName(name), own);
        var role = own.Remove("role", out var given) ? given : Roles[0];
        if (!Roles.Contains(role))
        {
            throw Invalid($"the role of {name} must be one of {string.Join(", ", Roles)}");
        }

        var options = own.UnionBy(shared, option => option.Key)
            .Where(option => option.Value.Length > 0)
            .ToDictionary(option => option.Key, option => Expand(option.Key, option.Value, name, address));
        CheckOptions(options);
        return new HostSpec(name, address, Enum.Parse<HostRole>(role, ignoreCase: true), options);
    }

    private static string Expand(string key, string value, string name, string address)
    {
        // A member can't listen on a host name.
        var listen = IPAddress.TryParse(address, out var ip) ? HostSpec.Bracket(address) : "0.0.0.0";
        if (key == "take-over-client-urls" && (ip is null || IPAddress.IsLoopback(ip)))
        {
            // The member listens on 0.0.0.0 or on loopback, so local clients reach it already. Drop the extra URL for
            // 127.0.0.1, which could fail to bind the same port again.
            value = string.Join(
                ',',
                value.Split(',').Where(url => !url.Contains("//127.0.0.1:", StringComparison.Ordinal))
            );
        }

        return value
            .Replace("{name}", name, StringComparison.Ordinal)
            .Replace("{host}", HostSpec.Bracket(address), StringComparison.Ordinal)
            .Replace("{listen}", listen, StringComparison.Ordinal);
    }

    private static void CheckOptions(Dictionary<string, string> options)
    {
        if (RequiredOptions.Except(options.Keys).FirstOrDefault() is { } missing)
        {
            throw Invalid($"the option {missing} is missing");
        }

        foreach (var (key, value) in options)
        {
            if (DerivedOptions.Contains(key))
            {
                throw Invalid($"remove the option {key}, which deploy sets itself");
            }

            var option = OptionFile.Reference.GetValueOrDefault(key)
                ?? throw Invalid($"the option {key} is unknown to this paxosctl; see 'paxosstore --help-all'");
            try
            {
                new OptionValues().Read(option, HoconOptions.ToFlagSyntax(option, value), key);
            }
            catch (MemberStartupException e)
            {
                throw Invalid(e.Message);
            }
        }
    }

    private static HostSpec AddDerivedOptions(HostSpec member, List<HostSpec> voters)
    {
        // With auto-bootstrap, hosts that have lost their disks would bootstrap a second, empty cluster.
        var options = new Dictionary<string, string>(member.Options)
        {
            ["name"] = member.Name,
            ["auto-bootstrap"] = "false",
        };
        if (member.Role == HostRole.Voter)
        {
            options["initial-cluster"] = string.Join(',', voters.Select(voter => $"{voter.Name}={voter.PeerUrl}"));
        }
        else
        {
            options["join"] = string.Join(',', voters.Select(voter => voter.PeerUrl));
        }

        return member with
        {
            Options = options,
        };
    }

    private static CtlException Invalid(string reason) => new($"{ClusterDirectory.FileName}: {reason}");
}
