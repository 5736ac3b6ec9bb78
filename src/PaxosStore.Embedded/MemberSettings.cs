using PaxosStore.Kv.Machine;
using PaxosStore.Node;
using PaxosStore.Node.Options;

namespace PaxosStore.Embedded;

/// <summary>Validates <see cref="EmbeddedOptions"/> with the server's own option parsers.</summary>
internal static class MemberSettings
{
    /// <exception cref="NodeStartupException">An option is invalid.</exception>
    internal static OptionValues Read(EmbeddedOptions options)
    {
        if (options.HistoryRetention < TimeSpan.Zero)
        {
            throw new NodeStartupException("HistoryRetention is negative. Set it to a duration such as 01:00:00.");
        }

        var values = new OptionValues();
        Read(NodeOptions.Name, options.Name, nameof(options.Name));
        Read(NodeOptions.DataDir, options.DataDirectory, nameof(options.DataDirectory));
        Read(NodeOptions.ListenClientUrls, options.ListenClientUrl, nameof(options.ListenClientUrl));

        var peerUrl = options.ListenPeerUrl;
        if (options.Members.Count > 0 && !options.Members.TryGetValue(options.Name, out peerUrl))
        {
            throw new NodeStartupException(
                $"Members has no entry for '{options.Name}'. Add one, or set Name to one of the members."
            );
        }

        var members = string.Join(',', options.Members.Select(member => $"{member.Key}={member.Value}"));
        Read(NodeOptions.InitialCluster, members, nameof(options.Members));
        Read(NodeOptions.ListenPeerUrls, options.ListenPeerUrl ?? peerUrl, nameof(options.ListenPeerUrl));
        Read(NodeOptions.AdvertisePeerUrls, peerUrl, nameof(options.Members));
        Read(NodeOptions.Join, options.Join, nameof(options.Join));
        foreach (var (name, text) in options.Settings)
        {
            Read(FindOption(name), text, $"Settings:{name}");
        }

        return values;

        void Read(ConfigOption option, string? text, string source)
        {
            if (!string.IsNullOrEmpty(text))
            {
                values.Read(option, text, source);
            }
        }
    }

    /// <exception cref="NodeStartupException">The options contradict each other.</exception>
    internal static NodeSettings From(OptionValues values, EmbeddedOptions options)
    {
        var settings = NodeSettings.From(values) with
        {
            Retention = options.HistoryRetention is { } age ? new Retention(age) : Retention.Default,
        };
        if (settings.ListenClientUrls.Any(NodeSettings.IsTls))
        {
            throw new NodeStartupException(
                "ListenClientUrl does not support TLS. Use http:// on a loopback address, or run the server."
            );
        }

        return values.Has(NodeOptions.ListenClientUrls)
            ? settings
            : settings with
            {
                ListenClientUrls = [],
                AdvertiseClientUrls = [],
            };
    }

    private static ConfigOption FindOption(string name)
    {
        // Accept underscores, because the names of environment variables can't contain dashes.
        var flag = name.Replace('_', '-');
        if (
            NodeOptions.All.FirstOrDefault(option => option.Name.Equals(flag, StringComparison.OrdinalIgnoreCase)) is
            { } found
        )
        {
            return found;
        }

        var knownNames = string.Join(", ", NodeOptions.All.Select(option => option.Name));
        throw new NodeStartupException($"Settings:{name} is unknown. Use one of: {knownNames}.");
    }
}
