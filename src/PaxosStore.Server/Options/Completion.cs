using PaxosStore.Node;
using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Options;

/// <summary>An address that the server chose to advertise in place of a wildcard address.</summary>
/// <param name="Who">The users of the address, as named in the log message.</param>
/// <param name="Urls">The replacement.</param>
/// <param name="Option">The option that sets the address explicitly.</param>
internal readonly record struct Guess(string Who, string Urls, ConfigOption Option);

/// <summary>Derives the values of omitted options from the other options.</summary>
internal static class Completion
{
    // Several writes of this size fit in one peer message.
    private const int LargestWrite = 4 << 20;

    /// <returns>Whether the advertised peer address was detected automatically.</returns>
    /// <exception cref="NodeStartupException">An address can't be derived.</exception>
    internal static bool Complete(OptionValues values, List<string> notices)
    {
        CompleteBounds(values, notices);
        var guesses = new List<Guess>();
        var peer = PeerAddresses.Complete(values, notices, guesses);
        var peerIsGuess = guesses.Count > 0;
        CompleteClients(values, peerIsGuess ? null : peer, notices, guesses);
        if (guesses.Count > 0)
        {
            notices.Add(
                $"{Join(guesses.Select(guess => $"{guess.Who} will use {guess.Urls}"))}, because 0.0.0.0 and "
                    + "[::] cannot be advertised; if they can't reach this node there, set "
                    + $"{Join(guesses.Select(guess => guess.Option.Flag))}"
            );
        }

        return peerIsGuess;
    }

    /// <summary>Replaces a wildcard host in the URL with an address that other machines can reach.</summary>
    /// <param name="url">The configured URL.</param>
    /// <param name="listened">The corresponding listen URLs.</param>
    /// <param name="named">A URL of this node from another option, used as a fallback.</param>
    internal static Uri Reachable(Uri url, IReadOnlyList<Uri> listened, Uri? named = null)
    {
        if (!OptionValue.IsWildcard(url))
        {
            return url;
        }

        var places = listened
            .Where(other => !OptionValue.IsWildcard(other))
            .OrderBy(other => other.IsLoopback)
            .ToArray();
        var known =
            places.Length > 0 && places.Length == listened.Count
                ? places[0]
                : places.Append(named).FirstOrDefault(other => other is { IsLoopback: false });
        var host = known?.Host
            ?? OutwardAddress
                .Find(ipv6: listened.Append(url).Any(other => other.HostNameType == UriHostNameType.IPv6))
                .ToString();
        return new UriBuilder(url.Scheme, host, url.Port).Uri;
    }

    private static string Join(IEnumerable<string> parts) => string.Join(" and ", parts);

    private static void CompleteBounds(OptionValues values, List<string> notices)
    {
        // A heartbeat interval that is valid with etcd's default election timeout may be too long for the shorter
        // default here, so extend the timeout.
        var least = values.Get(NodeOptions.HeartbeatInterval) * 5;
        if (!values.Has(NodeOptions.ElectionTimeout) && least > values.Get(NodeOptions.ElectionTimeout))
        {
            values.Set(NodeOptions.ElectionTimeout, least);
        }

        var largest = values.Get(OptionTable.MaxRequestBytes);
        if (largest <= LargestWrite)
        {
            return;
        }

        notices.Add(
            $"{OptionTable.MaxRequestBytes.Flag}={largest} is too large: the node rejects writes of more than "
                + $"{LargestWrite} bytes"
        );
        values.Set(OptionTable.MaxRequestBytes, LargestWrite);
    }

    private static bool Covers(Uri first, Uri second) => first.Scheme == second.Scheme && Ports.Covers(first, second);

    private static void CompleteClients(OptionValues values, Uri? peer, List<string> notices, List<Guess> guesses)
    {
        var listened = values
            .Get(NodeOptions.ListenClientUrls)
            .Aggregate(Array.Empty<Uri>(), (kept, url) =>
                kept.Any(other => Covers(other, url)) ? kept : [.. kept.Where(other => !Covers(url, other)), url]
            );
        var given = values.Has(NodeOptions.AdvertiseClientUrls);
        var written = given ? values.Get(NodeOptions.AdvertiseClientUrls) : listened;
        var told = written.Select(url => Reachable(url, listened, peer)).Distinct().ToArray();
        if (!given && told.Any(url => !url.IsLoopback))
        {
            told = [.. told.Where(url => !url.IsLoopback)];
        }

        values.Set(NodeOptions.ListenClientUrls, listened);
        values.Set(NodeOptions.AdvertiseClientUrls, told);

        var text = string.Join(',', told.Select(NodeSettings.Text));
        if (written.Any(OptionValue.IsWildcard))
        {
            guesses.Insert(0, new Guess("clients", text, NodeOptions.AdvertiseClientUrls));
        }
        else if (peer is { IsLoopback: false } && told.All(url => url.IsLoopback))
        {
            notices.Add(
                $"clients will use {text}, which is reachable only from this machine; for remote clients, set "
                    + $"{NodeOptions.AdvertiseClientUrls.Flag}"
            );
        }
    }
}
