using System.Buffers.Text;
using static PaxosStore.Node.Options.OptionKind;

namespace PaxosStore.Server.Options;

/// <summary>The options of the ZooKeeper API.</summary>
internal static class ZooKeeperFlags
{
    private const string Group = "ZooKeeper API";

    internal static readonly ConfigOption<bool> On = Switch(
        Group,
        "zookeeper",
        "Enable the ZooKeeper API on port 2181, at the addresses of --listen-client-urls. It uses TLS where "
            + "the client URL is https."
    );

    internal static readonly ConfigOption<Uri[]> ListenUrls = new(
        Group,
        "zookeeper-listen-urls",
        "URLS",
        "Enable the ZooKeeper API on these URLs instead of the default port: tcp://ADDRESS:PORT or "
            + "tls://ADDRESS:PORT. TLS uses the certificates of the client ports.",
        "URLs with an IP address or localhost, separated by commas, such as tcp://127.0.0.1:2181 or tls://0.0.0.0:2281",
        ReadUrls
    )
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<TimeSpan> TickTime = Duration(
        Group,
        "zookeeper-tick-time",
        "ZooKeeper's tickTime. Session timeouts range from 2 to 20 ticks, and a session expires at most one "
            + "tick after its timeout."
    ) with
    {
        Default = "2s",
    };

    internal static readonly ConfigOption<int> MaxRequestBytes = Number<int>(
        Group,
        "zookeeper-max-request-bytes",
        "BYTES",
        "Maximum request size (ZooKeeper's jute.maxbuffer). If you raise it, also raise it in Java clients "
            + "so that they can read large znodes.",
        min: 1024,
        max: 4 << 20
    ) with
    {
        Default = "1048575",
    };

    internal static readonly ConfigOption<bool> EnforceQuota = Switch(
        Group,
        "zookeeper-enforce-quota",
        "Reject writes that exceed a hard ZooKeeper quota. Older clients such as kazoo 2.8 cannot handle this error."
    );

    internal static readonly ConfigOption<string> SuperDigest = new(
        Group,
        "zookeeper-super-digest",
        "USER:HASH",
        "Digest identity of the superuser, who bypasses all ACLs. Generate HASH with: printf USER:PASSWORD | "
            + "openssl sha1 -binary | base64",
        "USER:HASH, where HASH is the output of: printf USER:PASSWORD | openssl sha1 -binary | base64",
        text => text.Split(':') is [_, { Length: 28 } hash] && Base64.IsValid(hash) ? text : null
    )
    {
        DerivedDefault = "none",
    };

    /// <summary>Parses the URLs, mapping tcp to http and tls to https as the server's other ports do.</summary>
    private static Uri[]? ReadUrls(string text)
    {
        var urls = OptionValue
            .Split(text)
            .Select(url =>
                OptionValue.ParseUrl(
                    url.TrimEnd('/').Split("://") switch
                    {
                        [var address] => "http://" + address,
                        ["tcp" or "http", var address] => "http://" + address,
                        ["tls" or "https", var address] => "https://" + address,
                        _ => url,
                    }
                )
            )
            .ToArray();
        return urls.All(url => url is not null && HasAddress(url)) ? [.. urls.OfType<Uri>()] : null;
    }
}
