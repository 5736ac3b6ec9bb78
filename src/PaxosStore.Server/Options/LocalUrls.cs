using PaxosStore.Node;
using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Options;

/// <summary>Resolves the URL forms that only work on one machine: Unix sockets and port 0.</summary>
internal static class LocalUrls
{
    /// <summary>Leaves only fixed TCP ports in the listen options. Returns the Unix sockets for clients.</summary>
    /// <exception cref="NodeStartupException">A URL can't be used with the other options.</exception>
    internal static Uri[] Complete(OptionValues values, List<string> notices)
    {
        CompletePeers(values, notices);
        Uri[] sockets =
        [
            .. Resolve(values, NodeOptions.ListenClientUrls),
            .. Resolve(values, OptionTable.ListenHttpUrls),
        ];
        foreach (var url in Resolve(values, OptionTable.ListenMetricsUrls))
        {
            notices.Add($"{url.OriginalString} is not served; read /metrics from a client URL or a TCP port");
        }

        if (Resolve(values, OptionTable.ConsulListenUrls).Length > 0)
        {
            throw new NodeStartupException($"{OptionTable.ConsulListenUrls.Flag} needs http or https URLs");
        }

        if (!values.Get(OptionTable.TakeOverUrls).All(OptionValue.HasFixedPort))
        {
            throw new NodeStartupException(
                $"{OptionTable.TakeOverUrls.Flag} needs http or https URLs with etcd's ports"
            );
        }

        if (values.Get(NodeOptions.AdvertiseClientUrls).Any(url => !OptionValue.IsUnix(url) && url.Port == 0))
        {
            values.Remove(NodeOptions.AdvertiseClientUrls.Name);
        }

        if (values.Get(NodeOptions.ListenClientUrls).Length > 0)
        {
            return sockets;
        }

        if (values.Get(OptionTable.Consul) || values.Get(ZooKeeperFlags.On))
        {
            throw new NodeStartupException(
                $"the Consul and ZooKeeper APIs need an http or https URL in {NodeOptions.ListenClientUrls.Flag}"
            );
        }

        if (!values.Has(NodeOptions.AdvertiseClientUrls))
        {
            values.Set(NodeOptions.AdvertiseClientUrls, sockets);
        }

        return sockets;
    }

    /// <summary>A single member has no peers, so any free port can stand in for its peer URL.</summary>
    private static void CompletePeers(OptionValues values, List<string> notices)
    {
        var members = values.Get(NodeOptions.InitialCluster);
        var advertised = values
            .Get(NodeOptions.AdvertisePeerUrls)
            .Concat(members.Select(member => member.Url))
            .ToArray();
        var local = advertised
            .Concat(values.Get(NodeOptions.ListenPeerUrls))
            .FirstOrDefault(url => !OptionValue.HasFixedPort(url));
        if (local is null)
        {
            return;
        }

        if (members.Any(member => member.Name != values.Get(NodeOptions.Name)))
        {
            throw new NodeStartupException(
                $"other members can't reach the peer URL {local.OriginalString}; use a TCP port other than 0"
            );
        }

        if (!advertised.All(OptionValue.HasFixedPort))
        {
            values.Remove(NodeOptions.AdvertisePeerUrls.Name);
            values.Remove(NodeOptions.InitialCluster.Name);
        }

        if (Resolve(values, NodeOptions.ListenPeerUrls) is not [var socket, ..])
        {
            return;
        }

        notices.Add($"members use TCP only: this member listens on a port instead of {socket.OriginalString}");
        if (values.Get(NodeOptions.ListenPeerUrls).Length == 0)
        {
            var loopback = new Uri(NodeSettings.IsTls(socket) ? "https://127.0.0.1:0" : "http://127.0.0.1:0");
            values.Set(NodeOptions.ListenPeerUrls, [Ports.WithFreePort(NodeOptions.ListenPeerUrls.Flag, loopback)]);
        }
    }

    /// <summary>Replaces port 0 in an option. Removes its Unix sockets and returns them.</summary>
    private static Uri[] Resolve(OptionValues values, ConfigOption<Uri[]> option)
    {
        var urls = values.Get(option);
        if (!urls.All(OptionValue.HasFixedPort))
        {
            var tcp = urls.Where(url => !OptionValue.IsUnix(url));
            values.Set(option, [.. tcp.Select(url => url.Port == 0 ? Ports.WithFreePort(option.Flag, url) : url)]);
        }

        return [.. urls.Where(OptionValue.IsUnix)];
    }
}
