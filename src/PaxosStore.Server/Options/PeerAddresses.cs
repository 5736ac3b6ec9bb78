using System.Net;
using System.Net.Sockets;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>
/// Determines the peer listen URL and the advertised peer URL. etcd accepts several of each, but PaxosStore uses one.
/// This member's entry in initial-cluster takes precedence, because the other members use that entry.
/// </summary>
internal static class PeerAddresses
{
    /// <summary>Selects one URL for each peer option and each member.</summary>
    /// <returns>The address at which peers reach this member.</returns>
    /// <exception cref="MemberStartupException">
    /// The member can't derive an address; the operator must give it.
    /// </exception>
    internal static Uri Complete(OptionValues values, List<string> notices, List<DetectedAddress> detected, bool isEtcd)
    {
        var name = values.Get(OptionKeys.Name);
        var members = values.Get(OptionKeys.InitialCluster);
        var entries = members.Where(member => member.Name == name).Select(member => member.Url).ToArray();
        var advertised = values.Has(OptionKeys.AdvertisePeerUrls) ? values.Get(OptionKeys.AdvertisePeerUrls) : [];
        var explicitUrl = GetExplicitUrl(entries, advertised);
        var listen = values.Has(OptionKeys.ListenPeerUrls)
            ? Listen(values.Get(OptionKeys.ListenPeerUrls), explicitUrl, notices)
            : null;

        var address = explicitUrl;
        if (address is null)
        {
            var configured = entries.Concat(advertised).FirstOrDefault()
                ?? listen
                ?? values.Get(OptionKeys.ListenPeerUrls)[0];
            address = DerivedOptions.Reachable(configured, listen is null ? [] : [listen]);
            if (OptionValue.IsWildcard(configured))
            {
                detected.Add(
                    new DetectedAddress("members", MemberSettings.FormatUrl(address), OptionKeys.AdvertisePeerUrls)
                );
            }
        }

        if (members.Length > 0)
        {
            values.Set(OptionKeys.InitialCluster, Cluster(members, name, address, notices));
        }

        values.Set(OptionKeys.AdvertisePeerUrls, [address]);
        values.Set(
            OptionKeys.ListenPeerUrls,
            [listen ?? (isEtcd ? ListenLikeEtcd(address, notices) : ListenAt(address))]
        );
        return address;
    }

    /// <summary>
    /// Returns this member's configured non-wildcard address, if any. Conflicting addresses are rejected later.
    /// </summary>
    private static Uri? GetExplicitUrl(Uri[] entries, Uri[] advertised)
    {
        var entry = entries.FirstOrDefault(url => !OptionValue.IsWildcard(url));
        var concrete = advertised.Where(url => !OptionValue.IsWildcard(url)).ToArray();
        return entry is null || (concrete.Length > 0 && !concrete.Any(url => AreSame(url, entry)))
            ? concrete.FirstOrDefault()
            : entry;
    }

    /// <summary>Returns whether two URLs resolve to the same endpoint.</summary>
    private static bool AreSame(Uri a, Uri b) =>
        a == b || (a.Scheme == b.Scheme && a.Port == b.Port && Resolve(a).Intersect(Resolve(b)).Any());

    private static IPAddress[] Resolve(Uri url)
    {
        try
        {
            return Dns.GetHostAddresses(url.DnsSafeHost);
        }
        catch (SocketException)
        {
            return [];
        }
    }

    private static Uri Listen(Uri[] listenUrls, Uri? explicitUrl, List<string> notices)
    {
        var chosen = listenUrls
            .OrderBy(url => explicitUrl is not null && url.Port != explicitUrl.Port)
            .ThenBy(url => !OptionValue.IsWildcard(url))
            .ThenBy(url => url.Host != explicitUrl?.Host)
            .ThenBy(url => url.IsLoopback)
            .First();
        if (listenUrls.Any(url => url != chosen && !(OptionValue.IsWildcard(chosen) && url.Port == chosen.Port)))
        {
            notices.Add(
                $"this member listens for peers on {MemberSettings.FormatUrl(chosen)} only: members have one address "
                    + $"each; list only that address in {OptionKeys.ListenPeerUrls.Flag}"
            );
        }

        return chosen;
    }

    /// <summary>
    /// Whatever etcd advertises, by default it listens only on localhost. A sole member's file often relies on that,
    /// and has no TLS for peers. At the advertised address, that member would trust everybody who reaches the host.
    /// </summary>
    private static Uri ListenLikeEtcd(Uri address, List<string> notices)
    {
        var local = new UriBuilder(address) { Host = "localhost" }.Uri;
        if (address.DnsSafeHost is not ("localhost" or "127.0.0.1"))
        {
            notices.Add(
                $"as etcd does, this member listens for peers on {MemberSettings.FormatUrl(local)} only; to let others "
                    + $"reach it at {MemberSettings.FormatUrl(address)}, set {OptionKeys.ListenPeerUrls.Flag}"
            );
        }

        return local;
    }

    private static Uri ListenAt(Uri address)
    {
        if (address.HostNameType != UriHostNameType.Dns || address.DnsSafeHost == "localhost")
        {
            return address;
        }

        throw new MemberStartupException(
            $"the advertised peer URL {MemberSettings.FormatUrl(address)} has a host name: specify the IP address to "
                + $"listen on, for example {OptionKeys.ListenPeerUrls.Flag} "
                + $"{address.Scheme}://0.0.0.0:{address.Port}"
        );
    }

    private static (string Name, Uri Url)[] Cluster(
        (string Name, Uri Url)[] members,
        string name,
        Uri address,
        List<string> notices
    )
    {
        var cluster = new List<(string Name, Uri Url)>();
        foreach (var urls in members.GroupBy(member => member.Name, member => member.Url))
        {
            var url = urls.FirstOrDefault(url => !OptionValue.IsWildcard(url))
                ?? (
                    urls.Key == name
                        ? address
                        : throw new MemberStartupException(
                            $"{OptionKeys.InitialCluster.Flag}: "
                                + $"'{urls.Key}={MemberSettings.FormatUrl(urls.First())}' is a wildcard address; "
                                + $"specify a reachable address for {urls.Key}"
                        )
                );
            cluster.Add((urls.Key, url));
            if (urls.Distinct().Count() > 1)
            {
                notices.Add(
                    $"{urls.Key} is reached at {MemberSettings.FormatUrl(url)} only: members have one address each; "
                        + $"list only that address in {OptionKeys.InitialCluster.Flag}, the same on every member"
                );
            }
        }

        if (
            cluster.Find(member => member.Url.IsLoopback) is { Url: not null } local
            && cluster.Any(member => !member.Url.IsLoopback)
        )
        {
            notices.Add(
                $"members on other machines can't reach {local.Name} at {MemberSettings.FormatUrl(local.Url)}: "
                    + $"specify a non-loopback address in {OptionKeys.InitialCluster.Flag}, the same on every member"
            );
        }

        return [.. cluster];
    }
}
