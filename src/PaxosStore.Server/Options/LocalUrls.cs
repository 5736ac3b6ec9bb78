using PaxosStore.Node;
using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Options;

/// <summary>Resolves the URL forms that only work on one machine: Unix sockets and port 0.</summary>
internal static class LocalUrls
{
    /// <summary>Leaves only fixed TCP ports in the listen options. Returns the Unix sockets for clients.</summary>
    /// <exception cref="MemberStartupException">A URL can't be used with the other options.</exception>
    internal static Uri[] Complete(OptionValues values, List<string> notices)
    {
        CompletePeers(values, notices);
        Uri[] sockets =
        [
            .. Resolve(values, OptionKeys.ListenClientUrls),
            .. Resolve(values, OptionKeys.ListenHttpUrls),
        ];
        foreach (var url in Resolve(values, OptionKeys.ListenMetricsUrls))
        {
            notices.Add($"{url.OriginalString} is not served; read /metrics from a client URL or a TCP port");
        }

        if (Resolve(values, OptionKeys.ConsulListenUrls).Length > 0)
        {
            throw new MemberStartupException($"{OptionKeys.ConsulListenUrls.Flag} needs http or https URLs");
        }

        if (!values.Get(OptionKeys.TakeOverUrls).All(OptionValue.HasFixedPort))
        {
            throw new MemberStartupException(
                $"{OptionKeys.TakeOverUrls.Flag} needs http or https URLs with etcd's ports"
            );
        }

        if (values.Get(OptionKeys.AdvertiseClientUrls).Any(url => !OptionValue.IsUnix(url) && url.Port == 0))
        {
            values.Remove(OptionKeys.AdvertiseClientUrls.Name);
        }

        if (values.Get(OptionKeys.ListenClientUrls).Length > 0)
        {
            return sockets;
        }

        if (values.Get<bool>("consul") || values.Get<bool>("zookeeper"))
        {
            throw new MemberStartupException(
                $"the Consul and ZooKeeper APIs need an http or https URL in {OptionKeys.ListenClientUrls.Flag}"
            );
        }

        if (!values.Has(OptionKeys.AdvertiseClientUrls))
        {
            values.Set(OptionKeys.AdvertiseClientUrls, sockets);
        }

        return sockets;
    }

    /// <summary>A single member has no peers, so any free port can stand in for its peer URL.</summary>
    private static void CompletePeers(OptionValues values, List<string> notices)
    {
        var members = values.Get(OptionKeys.InitialCluster);
        var advertised = values
            .Get(OptionKeys.AdvertisePeerUrls)
            .Concat(members.Select(member => member.Url))
            .ToArray();
        var local = advertised
            .Concat(values.Get(OptionKeys.ListenPeerUrls))
            .FirstOrDefault(url => !OptionValue.HasFixedPort(url));
        if (local is null)
        {
            return;
        }

        if (members.Any(member => member.Name != values.Get(OptionKeys.Name)))
        {
            throw new MemberStartupException(
                $"other members can't reach the peer URL {local.OriginalString}; use a TCP port other than 0"
            );
        }

        if (!advertised.All(OptionValue.HasFixedPort))
        {
            values.Remove(OptionKeys.AdvertisePeerUrls.Name);
            values.Remove(OptionKeys.InitialCluster.Name);
        }

        if (Resolve(values, OptionKeys.ListenPeerUrls) is not [var socket, ..])
        {
            return;
        }

        notices.Add($"members use TCP only: this member listens on a port instead of {socket.OriginalString}");
        if (values.Get(OptionKeys.ListenPeerUrls).Length == 0)
        {
            var loopback = new Uri(MemberSettings.IsTls(socket) ? "https://127.0.0.1:0" : "http://127.0.0.1:0");
            values.Set(OptionKeys.ListenPeerUrls, [Ports.WithFreePort(OptionKeys.ListenPeerUrls.Flag, loopback)]);
        }
    }

    /// <summary>Replaces port 0 in an option. Removes its Unix sockets and returns them.</summary>
    private static Uri[] Resolve(OptionValues values, OptionKey<Uri[]> option)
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
