using PaxosStore.Node;
using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Options;

/// <summary>An address that the server chose to advertise in place of a wildcard address.</summary>
/// <param name="UsedBy">The users of the address, as named in the log message.</param>
/// <param name="Urls">The replacement.</param>
/// <param name="Option">The option that sets the address explicitly.</param>
internal readonly record struct DetectedAddress(string UsedBy, string Urls, OptionKey<Uri[]> Option);

/// <summary>Derives the values of omitted options from the other options.</summary>
internal static class DerivedOptions
{
    /// <returns>Whether the advertised peer address was detected automatically.</returns>
    /// <exception cref="MemberStartupException">An address can't be derived.</exception>
    internal static bool Complete(OptionValues values, List<string> notices, bool isEtcd)
    {
        CompleteElectionTimeout(values);
        var detected = new List<DetectedAddress>();
        var peer = PeerAddresses.Complete(values, notices, detected, isEtcd);
        var peerIsDetected = detected.Count > 0;
        if (values.Has(OptionKeys.DataDir) && PaxosMember.HasMember(values.Get(OptionKeys.DataDir)))
        {
            // An existing member keeps its stored address, so the detected one needs no warning.
            detected.Clear();
        }

        CompleteClients(values, peerIsDetected ? null : peer, notices, detected);
        if (detected.Count > 0)
        {
            notices.Add(
                $"{Join(detected.Select(address => $"{address.UsedBy} will use {address.Urls}"))}, because 0.0.0.0 and "
                    + "[::] cannot be advertised; if they can't reach this member there, set "
                    + $"{Join(detected.Select(address => address.Option.Flag))}"
            );
        }

        return peerIsDetected;
    }

    /// <summary>Replaces a wildcard host in the URL with an address that other machines can reach.</summary>
    /// <param name="url">The configured URL.</param>
    /// <param name="listenUrls">The corresponding listen URLs.</param>
    /// <param name="explicitUrl">A URL of this member from another option, used as a fallback.</param>
    internal static Uri Reachable(Uri url, IReadOnlyList<Uri> listenUrls, Uri? explicitUrl = null)
    {
        if (OptionValue.IsUnix(url) || !OptionValue.IsWildcard(url))
        {
            return url;
        }

        var specificUrls = listenUrls
            .Where(other => !OptionValue.IsWildcard(other))
            .OrderBy(other => other.IsLoopback)
            .ToArray();
        var known =
            specificUrls.Length > 0 && specificUrls.Length == listenUrls.Count
                ? specificUrls[0]
                : specificUrls.Append(explicitUrl).FirstOrDefault(other => other is { IsLoopback: false });
        var host = known?.Host ?? ExternalAddress.Find().ToString();
        return new UriBuilder(url.Scheme, host, url.Port).Uri;
    }

    private static string Join(IEnumerable<string> parts) => string.Join(" and ", parts);

    private static void CompleteElectionTimeout(OptionValues values)
    {
        // A heartbeat interval that is valid with etcd's default election timeout may be too long for the shorter
        // default here, so extend the timeout.
        var minTimeout = values.Get(OptionKeys.HeartbeatInterval) * 5;
        if (!values.Has(OptionKeys.ElectionTimeout) && minTimeout > values.Get(OptionKeys.ElectionTimeout))
        {
            values.Set(OptionKeys.ElectionTimeout, minTimeout);
        }
    }

    private static bool Covers(Uri first, Uri second) => first.Scheme == second.Scheme && Ports.Covers(first, second);

    private static void CompleteClients(
        OptionValues values,
        Uri? peer,
        List<string> notices,
        List<DetectedAddress> detected
    )
    {
        var listenUrls = values
            .Get(OptionKeys.ListenClientUrls)
            .Aggregate(Array.Empty<Uri>(), (kept, url) =>
                kept.Any(other => Covers(other, url)) ? kept : [.. kept.Where(other => !Covers(url, other)), url]
            );
        var given = values.Has(OptionKeys.AdvertiseClientUrls);
        var configured = given ? values.Get(OptionKeys.AdvertiseClientUrls) : listenUrls;
        var advertised = configured.Select(url => Reachable(url, listenUrls, peer)).Distinct().ToArray();
        if (!given && advertised.Any(url => !url.IsLoopback))
        {
            advertised = [.. advertised.Where(url => !url.IsLoopback)];
        }

        values.Set(OptionKeys.ListenClientUrls, listenUrls);
        values.Set(OptionKeys.AdvertiseClientUrls, advertised);

        var text = string.Join(',', advertised.Select(MemberSettings.FormatUrl));
        if (configured.Any(OptionValue.IsWildcard))
        {
            detected.Insert(0, new DetectedAddress("clients", text, OptionKeys.AdvertiseClientUrls));
        }
        else if (peer is { IsLoopback: false } && advertised.All(url => url.IsLoopback))
        {
            notices.Add(
                $"clients will use {text}, which is reachable only from this machine; for remote clients, set "
                    + $"{OptionKeys.AdvertiseClientUrls.Flag}"
            );
        }
    }
}
