using System.Net;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Auth;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api;

/// <summary>Says which APIs a member serves, and with which options.</summary>
public sealed record ApiOptions
{
    private const int ConsulPort = 8500;

    /// <summary>Reads and checks the options of the APIs.</summary>
    /// <exception cref="MemberStartupException">An option is invalid.</exception>
    public ApiOptions(OptionValues values)
    {
        ConsulUrls = GetUrls(values, OptionKeys.ConsulListenUrls, values.Get<bool>("consul"), ConsulPort);
        ZooKeeperUrls = GetUrls(
            values,
            OptionKeys.ZooKeeperListenUrls,
            values.Get<bool>("zookeeper"),
            ZooKeeperOptions.DefaultPort
        );
        List<ClientApi> served = [ClientApi.Etcd];
        Etcd = new EtcdApiOptions(values);
        if (ConsulUrls.Count > 0)
        {
            served.Add(ClientApi.Consul);
            Consul = ReadConsul(values, ConsulUrls);
        }

        if (ZooKeeperUrls is [var first, ..])
        {
            served.Add(ClientApi.ZooKeeper);
            ZooKeeper = new ZooKeeperOptions(values) { ClientPort = first.Port };
            ZooKeeper.Check();
        }

        Common = new CommonOptions(values) { ServedApis = served, DefaultToken = Consul?.DefaultToken ?? "" };
    }

    /// <summary>The options that all APIs share.</summary>
    public CommonOptions Common { get; }

    /// <summary>The options of the etcd API.</summary>
    public EtcdApiOptions Etcd { get; }

    /// <summary>The options of the Consul API. Null if the API is disabled.</summary>
    public ConsulOptions? Consul { get; init; }

    /// <summary>The listen URLs of the Consul HTTP API. Empty if the API is disabled.</summary>
    public IReadOnlyList<Uri> ConsulUrls { get; }

    /// <summary>The options of the ZooKeeper API. Null if the API is disabled.</summary>
    public ZooKeeperOptions? ZooKeeper { get; }

    /// <summary>The listen URLs of the ZooKeeper API. Empty if the API is disabled.</summary>
    public IReadOnlyList<Uri> ZooKeeperUrls { get; }

    private static Uri[] GetUrls(OptionValues values, OptionKey<Uri[]> option, bool isEnabled, int defaultPort)
    {
        var configured = values.Get(option);
        if (configured.Length > 0 || !isEnabled)
        {
            return configured;
        }

        var clientUrls = values.Get(OptionKeys.ListenClientUrls).DistinctBy(url => url.Host);
        return [.. clientUrls.Select(url => new UriBuilder(url) { Port = defaultPort }.Uri)];
    }

    private static ConsulOptions ReadConsul(OptionValues values, IReadOnlyList<Uri> urls)
    {
        var advertised = values.Get(OptionKeys.AdvertiseClientUrls).FirstOrDefault(urls[0]);
        var dnsPort = values.Get<int>("consul-dns-port");
        var addresses = urls.Select(DualStack.GetListenAddress).Distinct();
        return new ConsulOptions(values.Get(OptionKeys.Name), advertised.IdnHost, values)
        {
            DnsEndPoints = dnsPort == 0 ? [] : [.. addresses.Select(address => new IPEndPoint(address, dnsPort))],
        };
    }
}
