using PaxosStore.Client;
using PaxosStore.Node;
using PaxosStore.Platform.Options;

namespace PaxosStore.Embedded;

/// <summary>Decides from the options, which all instances may share, what this instance is.</summary>
/// <remarks>
/// Only <see cref="EmbeddedOptions.Members"/> or an administrator makes a member. If instances added themselves, those
/// of a deploy's surge would become voters, and take the majority with them when they go.
/// </remarks>
internal sealed class InstancePlan
{
    private readonly EmbeddedOptions _options;

    /// <exception cref="MemberStartupException">An option is invalid, or the name is that of no member.</exception>
    internal InstancePlan(EmbeddedOptions options)
    {
        _options = options;
        var members = string.Join(',', options.Members.Select(member => $"{member.Key}={member.Value}"));
        Read(OptionKeys.Name.Name, options.Name, nameof(options.Name));
        Read(OptionKeys.DataDir.Name, options.DataDirectory, nameof(options.DataDirectory));
        Read(OptionKeys.ListenClientUrls.Name, options.ListenClientUrl, nameof(options.ListenClientUrl));
        Read(OptionKeys.InitialCluster.Name, members, nameof(options.Members));
        Read(OptionKeys.ListenPeerUrls.Name, options.ListenPeerUrl, nameof(options.ListenPeerUrl));
        Read(OptionKeys.Join.Name, options.Join, nameof(options.Join));
        foreach (var (setting, text) in options.Settings)
        {
            Read(FindOption(setting), text, $"Settings:{setting}");
        }

        if (FindName() is { } name)
        {
            CompleteMember(name);
        }
        else
        {
            IsClient = true;
        }
    }

    /// <summary>The options under the names of the server's flags.</summary>
    internal OptionValues Values { get; } = new() { Names = OptionNames.Embedded };

    /// <summary>Whether this instance runs no member.</summary>
    internal bool IsClient { get; }

    /// <summary>Tells an operator why this instance runs no member.</summary>
    internal string ClientReason =>
        $"This instance is a client, because it has no Name, and its host '{_options.HostName}' is not among the "
        + $"Members ({string.Join(", ", _options.Members.Keys)}).";

    private string ShortHostName => _options.HostName.Split('.')[0];

    /// <summary>A host that was renamed would otherwise run on as a client, and its vote would be missing.</summary>
    /// <exception cref="MemberStartupException">The data directory holds a member.</exception>
    internal void RequireNoMemberData()
    {
        string[] directories = Values.Has(OptionKeys.DataDir)
            ? [Values.Get(OptionKeys.DataDir)]
            : [$"{_options.HostName}.paxosstore", $"{ShortHostName}.paxosstore"];
        if (Array.Find(directories, PaxosMember.HasMember) is { } directory)
        {
            throw new MemberStartupException(
                $"{ClientReason} But {Path.GetFullPath(directory)} holds the data of a member. To run that member, set "
                    + "Name to its name. If it has been removed from the cluster, delete the directory."
            );
        }
    }

    /// <summary>Adds the members' endpoints and the application's user, unless the client has its own.</summary>
    /// <exception cref="MemberStartupException">The members have no port that this instance can reach.</exception>
    internal void Complete(PaxosStoreClientOptions client)
    {
        if (client.Endpoints.Count == 0)
        {
            client.Endpoints = FindEndpoints();
        }

        // A client without a password has no use for a name: its certificate names the user, or nothing does.
        if (string.IsNullOrEmpty(client.User) && (client.PasswordProvider is not null || client.Password?.Length > 0))
        {
            client.User = _options.User;
        }
    }

    private static Uri OnHostOf(Uri peerUrl, Uri listenUrl) => new UriBuilder(listenUrl) { Host = peerUrl.Host }.Uri;

    /// <summary>Returns the name of this instance's member, or null if it has none.</summary>
    private string? FindName()
    {
        var name = Values.Get(OptionKeys.Name);
        var members = _options.Members;
        if (members.Count == 0 || members.ContainsKey(name))
        {
            return name;
        }

        if (name == OptionFile.Reference[OptionKeys.Name.Name].Default)
        {
            return FindMember(_options.HostName) ?? FindMember(ShortHostName);
        }

        // A misspelled name must not turn a voter into a client.
        return Values.Has(OptionKeys.Join)
            ? name
            : throw new MemberStartupException(
                $"Members has no entry for '{name}'. Set Name to one of {string.Join(", ", members.Keys)}. For a "
                    + "client of these members, remove Name. For a member that you have added, set Join."
            );

        string? FindMember(string host) =>
            members.Keys.FirstOrDefault(member => member.Equals(host, StringComparison.OrdinalIgnoreCase));
    }

    private void CompleteMember(string name)
    {
        Values.Set(OptionKeys.Name, name);
        var isListed = _options.Members.TryGetValue(name, out var entry);
        ReadDefault(OptionKeys.ListenPeerUrls, entry, nameof(_options.ListenPeerUrl));
        if (!isListed && _options.Members.Count > 0)
        {
            // The member joins, and learns the others from its cluster.
            Values.Remove(OptionKeys.InitialCluster.Name);
            if (
                !Values.Has(OptionKeys.AdvertisePeerUrls)
                && Values.Get(OptionKeys.ListenPeerUrls).Any(OptionValue.IsWildcard)
            )
            {
                throw new MemberStartupException(
                    $"Members has no entry for '{name}', and ListenPeerUrl does not say where the others reach it. Set "
                        + "Settings:initial-advertise-peer-urls to the URL with which you have added this member."
                );
            }
        }

        ReadDefault(OptionKeys.AdvertisePeerUrls, entry ?? _options.ListenPeerUrl, nameof(_options.Members));
        if (Values.Has(OptionKeys.ListenClientUrls) && !Values.Has(OptionKeys.AdvertiseClientUrls))
        {
            var peerUrl = Values.Get(OptionKeys.AdvertisePeerUrls)[0];
            var listenUrls = Values.Get(OptionKeys.ListenClientUrls);
            var reachable = listenUrls.Select(url => OptionValue.IsWildcard(url) ? OnHostOf(peerUrl, url) : url);
            Values.Set(OptionKeys.AdvertiseClientUrls, [.. reachable.OrderBy(url => url.IsLoopback)]);
        }
    }

    private string[] FindEndpoints()
    {
        var peerUrls = Values.Get(OptionKeys.InitialCluster).Select(member => member.Url).ToList();
        var isOneMachine = peerUrls.TrueForAll(url => url.IsLoopback);
        var listenUrls = Values.Has(OptionKeys.ListenClientUrls) ? Values.Get(OptionKeys.ListenClientUrls) : [];
        var listenUrl = listenUrls
            .Where(url => OptionValue.HasFixedPort(url) && (isOneMachine || !url.IsLoopback))
            .MaxBy(MemberSettings.IsTls)
            ?? throw new MemberStartupException(
                $"{ClientReason} To run a member, set Name to one of them. Otherwise the members need a port that "
                    + "clients can reach: set ListenClientUrl on all instances, such as https://0.0.0.0:2379, or list "
                    + "their ports in PaxosStoreClient:Endpoints."
            );

        // A client stays with its first endpoint while that works, so in one order all would call the same member.
        string[] endpoints = [.. peerUrls.Select(url => MemberSettings.FormatUrl(OnHostOf(url, listenUrl))).Distinct()];
        Random.Shared.Shuffle(endpoints);
        return endpoints;
    }

    private void ReadDefault(OptionKey<Uri[]> option, string? text, string source)
    {
        if (!Values.Has(option))
        {
            Read(option.Name, text, source);
        }
    }

    private void Read(string option, string? text, string source)
    {
        if (!string.IsNullOrEmpty(text))
        {
            Values.Read(OptionFile.Reference[option], text, source);
        }
    }

    private static string FindOption(string name)
    {
        if (name.Split('.', ':', '_')[0].Equals("akka", StringComparison.OrdinalIgnoreCase))
        {
            throw new MemberStartupException(
                $"Settings:{name} can't work: the member has an ActorSystem and a transport of its own, which take no "
                    + "settings of Akka. Set its address with Members or ListenPeerUrl, and its TLS with "
                    + "Settings:peer-cert-file."
            );
        }

        // Accept underscores, because the names of environment variables can't contain dashes.
        var flag = name.Replace('_', '-');
        var known = OptionFile.Reference.Values.Where(option => !option.IsServerOnly).Select(option => option.Name);
        return known.FirstOrDefault(option => option.Equals(flag, StringComparison.OrdinalIgnoreCase))
            ?? throw new MemberStartupException($"Settings:{name} is unknown. Use one of: {string.Join(", ", known)}.");
    }
}
