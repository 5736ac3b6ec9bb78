using System.CommandLine;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Commands;

/// <summary>The command line that starts a member which was just added.</summary>
internal sealed class StartCommand
{
    internal const string AutomaticPromotion =
        "It is promoted to a voting member automatically once it has caught up; see 'paxosctl member list'.";

    private const string NamePlaceholder = "<NAME>";
    private const int DefaultClientPort = 2379;

    private static readonly Option<string> ConfigFile = Symbols.Text(
        "--config-file",
        "FILE",
        "The member's configuration file, for the start command."
    );
    private static readonly Option<string> DataDirectory = Symbols.Text(
        "--data-dir",
        "DIR",
        "The member's empty data directory, for the start command."
    );
    private static readonly Option<string> Token = Symbols.Text(
        "--initial-cluster-token",
        "TOKEN",
        "The cluster's token, for the start command."
    );
    private static readonly Option<string> ClientUrls = Symbols.Text(
        "--listen-client-urls",
        "URLS",
        "The member's client URLs, for the start command."
    );

    private readonly List<(string Flag, string Value)> _flags = [];
    private readonly List<string> _notes = [];

    /// <param name="session">Supplies the settings that the cluster does not report.</param>
    /// <param name="name">The member's name; null if the user must fill it in.</param>
    /// <param name="added">The member.</param>
    /// <param name="members">The members of the cluster.</param>
    /// <param name="clientUrls">The client URLs of a replaced member, if they are known.</param>
    internal StartCommand(
        Session session,
        string? name,
        ClusterMember added,
        IEnumerable<ClusterMember> members,
        IReadOnlyList<string> clientUrls
    )
    {
        var peerUrl = added.PeerUrls[0];
        var directory = new MemberDirectory([.. members.Where(member => member.Id != added.Id)]);
        var cluster = directory.Members.Select(member => $"{directory.GetName(member.Id)}={member.PeerUrls[0]}");
        var ownName = name ?? NamePlaceholder;
        var configFile = session.Get(ConfigFile);
        var defaultUrls = clientUrls.Count > 0 ? string.Join(',', clientUrls) : GuessClientUrl(session, peerUrl);
        var listenUrls = session.Get(ClientUrls) ?? (configFile is null ? defaultUrls : null);
        Add(ConfigFile.Name, configFile);
        Add("--name", ownName);
        Add(DataDirectory.Name, session.Get(DataDirectory));
        Add("--initial-cluster-state", "existing");
        Add("--initial-cluster", string.Join(',', cluster.Append($"{ownName}={peerUrl}")));
        Add(Token.Name, session.Get(Token));
        Add("--initial-advertise-peer-urls", peerUrl);
        Add(ClientUrls.Name, listenUrls);

        if (name is null)
        {
            _notes.Add($"Replace {NamePlaceholder} with a unique name.");
        }

        if (configFile is null && session.Get(ClientUrls) is null && clientUrls.Count == 0)
        {
            _notes.Add($"Check {ClientUrls.Name}: it assumes the host of the peer URL and the default port.");
        }

        if (configFile is null)
        {
            var needsTls = $"{peerUrl},{listenUrls}".Contains("https://", StringComparison.Ordinal);
            _notes.Add($"Add the other flags that the members have{(needsTls ? ", including their TLS files" : "")}.");
        }

        if (configFile is null && session.Get(Token) is null)
        {
            _notes.Add($"If they have {Token.Name}, the member needs the same token.");
        }
    }

    /// <summary>Gets the options that describe the member to start.</summary>
    internal static Option[] Options => [ConfigFile, DataDirectory, Token, ClientUrls];

    /// <summary>Gets the program and its arguments.</summary>
    internal IReadOnlyList<string> Words =>
        ["paxosstore", .. _flags.SelectMany(flag => new[] { flag.Flag, flag.Value })];

    /// <summary>Gets the command for a POSIX shell, with an explanation.</summary>
    internal string Instructions
    {
        get
        {
            var command = string.Join(" \\\n    ", _flags.Select(flag => $"{flag.Flag} {Format.Quote(flag.Value)}"));
            var notes = _notes.Count > 0 ? $"\n\n{string.Join('\n', _notes)}" : "";
            return $"Start it on its machine, with an empty data directory:\n\n  paxosstore {command}{notes}";
        }
    }

    /// <summary>Returns the start options of this run, to repeat them in another command line.</summary>
    internal static IEnumerable<string> RepeatOptions(Session session, IReadOnlyList<string> clientUrls)
    {
        foreach (var option in Options.Cast<Option<string>>())
        {
            var fallback = option == ClientUrls && session.Get(ConfigFile) is null ? string.Join(',', clientUrls) : "";
            if ((session.Get(option) ?? fallback) is { Length: > 0 } value)
            {
                yield return $"{option.Name} {Format.Quote(value)}";
            }
        }
    }

    private static string GuessClientUrl(Session session, string peerUrl) =>
        $"{session.Cluster.Endpoints[0].Scheme}://{new Uri(peerUrl).Host}:{DefaultClientPort}";

    private void Add(string flag, string? value)
    {
        if (value is not null)
        {
            _flags.Add((flag, value));
        }
    }
}
