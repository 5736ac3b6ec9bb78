using PaxosStore.Api.Common;
using PaxosStore.Kv;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>All options of the process: defaults, file, environment and command line, checked and completed.</summary>
internal sealed record ServerOptions
{
    private const int ConsulPort = 8500;
    private const int ZooKeeperPort = 2181;

    /// <summary>Settings of the node.</summary>
    internal required NodeSettings Node { get; init; }

    /// <summary>All given values, for the parts that read their options themselves.</summary>
    internal required OptionValues Values { get; init; }

    /// <summary>TLS on the client ports.</summary>
    internal required ClientTlsOptions ClientTls { get; init; }

    /// <summary>Notices for the operator that do not stop the start.</summary>
    internal required IReadOnlyList<string> Notices { get; init; }

    /// <summary>Where Consul's HTTP API is served; empty when it is not.</summary>
    internal IReadOnlyList<Uri> ConsulUrls => ApiUrls(OptionTable.ConsulListenUrls, OptionTable.Consul, ConsulPort);

    /// <summary>Where ZooKeeper's protocol is served; empty when it is not.</summary>
    internal IReadOnlyList<Uri> ZooKeeperUrls => ApiUrls(ZooKeeperFlags.ListenUrls, ZooKeeperFlags.On, ZooKeeperPort);

    /// <summary>The given value, or else the default.</summary>
    internal T Get<T>(ConfigOption<T> option) => Values.Get(option);

    /// <exception cref="NodeStartupException">An option is invalid.</exception>
    internal static ServerOptions Load(CommandLine commandLine, IReadOnlyDictionary<string, string> environment)
    {
        var notices = new List<string>();
        var (values, file) = Layers.Read(commandLine.Values, EnvironmentLayer.Read(environment, notices), notices);
        if (EtcdPersona.IsOn(environment))
        {
            EtcdPersona.Complete(values);
        }

        var namesPeerUrl = values.Has(NodeOptions.AdvertisePeerUrls) || values.Has(NodeOptions.InitialCluster);
        var namesListenPeerUrl = values.Has(NodeOptions.ListenPeerUrls);
        var peerAddressIsGuess = Completion.Complete(values, notices);
        var node = NodeSettings.From(values) with
        {
            AdvertisePeerUrlIsGuess = peerAddressIsGuess || !namesPeerUrl,
            ListenPeerUrlIsDefault = !namesListenPeerUrl,
            AkkaOverrides = file,
        };
        notices.AddRange(EtcdFlags.Notices(values, node.DataDirectory));
        var options = new ServerOptions
        {
            Node = node with
            {
                Retention = Compaction(
                    values.Get(OptionTable.AutoCompactionMode),
                    values.Get(OptionTable.AutoCompactionRetention)
                ),
            },
            Values = values,
            ClientTls = ClientTlsOptions.Read(values),
            Notices = notices,
        };
        CrossChecks.Check(options, notices);
        if (
            values.Has(OptionTable.AutoCompactionRetention)
            || options.ConsulUrls.Count + options.ZooKeeperUrls.Count == 0
        )
        {
            return options;
        }

        // Only etcd's clients compact. The writes of the others would fill the store with history.
        notices.Add(
            "the store keeps 5 minutes of history, because clients of Consul and ZooKeeper never compact; "
                + $"{OptionTable.AutoCompactionRetention.Flag} changes that"
        );
        return options with { Node = node with { Retention = new Retention(TimeSpan.FromMinutes(5)) } };
    }

    private Uri[] ApiUrls(ConfigOption<Uri[]> urls, ConfigOption<bool> on, int usualPort) =>
        Get(urls) is { Length: > 0 } given ? given
        : Get(on)
            ?
            [
                .. Node
                    .ListenClientUrls.Select(url => new UriBuilder(url) { Port = usualPort }.Uri)
                    .DistinctBy(url => url.Host),
            ]
        : [];

    private static Retention Compaction(string mode, string retention)
    {
        try
        {
            return AutoCompaction.Parse(mode, retention);
        }
        catch (FormatException e)
        {
            throw new NodeStartupException($"{OptionTable.AutoCompactionRetention.Flag}: {e.Message}");
        }
    }
}
