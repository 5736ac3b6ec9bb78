using PaxosStore.Api;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Server.Options;

/// <summary>Says which APIs a member serves, and with which options.</summary>
internal sealed class ApiOptions
{
    /// <summary>Reads and checks the options of the APIs.</summary>
    /// <exception cref="MemberStartupException">An option is invalid.</exception>
    public ApiOptions(OptionValues values)
    {
        Etcd = new EtcdApiOptions(values);
        Consul = ConsulOptions.Read(values);
        ZooKeeper = ZooKeeperOptions.Read(values);
        List<ClientApi> served = [ClientApi.Etcd];
        if (Consul is not null)
        {
            served.Add(ClientApi.Consul);
        }

        if (ZooKeeper is not null)
        {
            served.Add(ClientApi.ZooKeeper);
        }

        Common = new CommonOptions(values) { ServedApis = served, DefaultToken = Consul?.DefaultToken ?? "" };
    }

    /// <summary>The options that all APIs share.</summary>
    public CommonOptions Common { get; }

    /// <summary>The options of the etcd API.</summary>
    public EtcdApiOptions Etcd { get; }

    /// <summary>The options of the Consul API. Null if the API is disabled.</summary>
    public ConsulOptions? Consul { get; }

    /// <summary>The listen URLs of the Consul HTTP API. Empty if the API is disabled.</summary>
    public IReadOnlyList<Uri> ConsulUrls => Consul?.Urls ?? [];

    /// <summary>The options of the ZooKeeper API. Null if the API is disabled.</summary>
    public ZooKeeperOptions? ZooKeeper { get; }

    /// <summary>The listen URLs of the ZooKeeper API. Empty if the API is disabled.</summary>
    public IReadOnlyList<Uri> ZooKeeperUrls => ZooKeeper?.Urls ?? [];
}
