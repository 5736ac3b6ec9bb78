using PaxosStore.Api.Common;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Machine;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>The validated server options, merged from defaults, file, environment and command line.</summary>
internal sealed record ServerOptions
{
    private const int ConsulPort = 8500;
    private const int ZooKeeperPort = 2181;

    /// <summary>Settings of the node.</summary>
    internal required NodeSettings Node { get; init; }

    /// <summary>The option values, for components that read them directly.</summary>
    internal required OptionValues Values { get; init; }

    /// <summary>TLS on the client ports.</summary>
    internal required ClientTlsOptions ClientTls { get; init; }

    /// <summary>Applies the options of the ZooKeeper API.</summary>
    internal required Action<ZooKeeperOptions> ConfigureZooKeeper { get; init; }

    /// <summary>The request limit of all APIs, or null if each keeps its default.</summary>
    internal required int? MaxRequestBytes { get; init; }

    /// <summary>The Unix sockets that serve the etcd API.</summary>
    internal required IReadOnlyList<Uri> SocketUrls { get; init; }

    /// <summary>The warnings to log at startup.</summary>
    internal required IReadOnlyList<string> Notices { get; init; }

    /// <summary>The listen URLs of the etcd API.</summary>
    internal IReadOnlyList<Uri> EtcdUrls => [.. Node.ListenClientUrls, .. SocketUrls];

    /// <summary>The listen URLs of the Consul HTTP API. Empty if the API is disabled.</summary>
    internal IReadOnlyList<Uri> ConsulUrls => ApiUrls(OptionTable.ConsulListenUrls, OptionTable.Consul, ConsulPort);

    /// <summary>The listen URLs of the ZooKeeper API. Empty if the API is disabled.</summary>
    internal IReadOnlyList<Uri> ZooKeeperUrls => ApiUrls(ZooKeeperFlags.ListenUrls, ZooKeeperFlags.On, ZooKeeperPort);

    /// <summary>The listen URL under which the dashboard is announced. Null if the dashboard is disabled.</summary>
    internal Uri? DashboardUrl
    {
        get
        {
            Uri[] httpUrls = [.. Node.ListenClientUrls, .. Get(OptionTable.ListenHttpUrls)];
            var isOn = Values.Has(OptionTable.Ui)
                ? Get(OptionTable.Ui)
                : httpUrls.Concat(ConsulUrls).Concat(ZooKeeperUrls).All(url => url.IsLoopback);
            return isOn ? httpUrls.OrderBy(url => url.IsLoopback).FirstOrDefault() : null;
        }
    }

    /// <summary>Returns the configured value of an option, or its default.</summary>
    internal T Get<T>(ConfigOption<T> option) => Values.Get(option);

    /// <exception cref="NodeStartupException">An option is invalid.</exception>
    internal static ServerOptions Load(CommandLine commandLine, IReadOnlyDictionary<string, string> environment)
    {
        var notices = new List<string>();
        var (values, file) = Layers.Read(commandLine.Values, EnvironmentLayer.Read(environment, notices), notices);
        if (EtcdLauncher.IsOn(environment))
        {
            EtcdLauncher.Complete(values);
        }

        ZooConfigFile.Complete(values, notices);
        var socketUrls = LocalUrls.Complete(values, notices);
        var hasPeerUrl = values.Has(NodeOptions.AdvertisePeerUrls) || values.Has(NodeOptions.InitialCluster);
        var hasListenPeerUrl = values.Has(NodeOptions.ListenPeerUrls);
        var peerIsDetected = DerivedOptions.Complete(values, notices);
        var node = NodeSettings.From(values) with
        {
            AdvertisePeerUrlIsDefault = peerIsDetected || !hasPeerUrl,
            ListenPeerUrlIsDefault = !hasListenPeerUrl,
            AkkaOverrides = file,
        };
        notices.AddRange(EtcdFlags.Notices(values, node.DataDirectory));
        var options = new ServerOptions
        {
            Node = node with
            {
                Retention = values.Has(OptionTable.AutoCompactionRetention)
                    ? Compaction(
                        values.Get(OptionTable.AutoCompactionMode),
                        values.Get(OptionTable.AutoCompactionRetention)
                    )
                    : Retention.Default,
            },
            Values = values,
            ClientTls = ClientTlsOptions.Read(values),
            ConfigureZooKeeper = ZooKeeperFlags.Read(values),
            MaxRequestBytes = values.Has(OptionTable.MaxRequestBytes) ? values.Get(OptionTable.MaxRequestBytes) : null,
            SocketUrls = socketUrls,
            Notices = notices,
        };
        CrossChecks.Check(options, notices);
        return options;
    }

    private Uri[] ApiUrls(ConfigOption<Uri[]> urls, ConfigOption<bool> enabled, int defaultPort)
    {
        var configured = Get(urls);
        if (configured.Length > 0)
        {
            return configured;
        }

        if (!Get(enabled))
        {
            return [];
        }

        var atDefaultPort = Node.ListenClientUrls.Select(url => new UriBuilder(url) { Port = defaultPort }.Uri);
        return [.. atDefaultPort.DistinctBy(url => url.Host)];
    }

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
