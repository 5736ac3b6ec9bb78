using System.Buffers.Text;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Node;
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

    internal static readonly ConfigOption<string> ConfigFile = Path(
        Group,
        "zookeeper-config",
        "FILE",
        "Enable the ZooKeeper API with the client settings of this zoo.cfg. Other options take precedence."
    );

    internal static readonly ConfigOption<TimeSpan> TickTime = Duration(
        Group,
        "zookeeper-tick-time",
        "ZooKeeper's tickTime. A session expires at most one tick after its timeout."
    ) with
    {
        Default = "2s",
    };

    internal static readonly ConfigOption<TimeSpan> MinSessionTimeout = Duration(
        Group,
        "zookeeper-min-session-timeout",
        "Minimum session timeout (minSessionTimeout). 0 means 2 ticks.",
        allowsZero: true
    ) with
    {
        Default = "0s",
    };

    internal static readonly ConfigOption<TimeSpan> MaxSessionTimeout = Duration(
        Group,
        "zookeeper-max-session-timeout",
        "Maximum session timeout (maxSessionTimeout). 0 means 20 ticks.",
        allowsZero: true
    ) with
    {
        Default = "0s",
    };

    internal static readonly ConfigOption<int> MaxClientConnections = Number<int>(
        Group,
        "zookeeper-max-client-connections",
        "N",
        "Maximum number of connections from one address to this member (maxClientCnxns). 0 means no limit.",
        min: 0
    ) with
    {
        Default = "0",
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

    internal static readonly ConfigOption<string> Jaas = Path(
        Group,
        "zookeeper-jaas-file",
        "FILE",
        "Enable SASL DIGEST-MD5 for the users in the section Server of this JAAS file. Use the same users on "
            + "every member."
    );

    internal static readonly ConfigOption<bool> RequireSasl = Switch(
        Group,
        "zookeeper-require-sasl",
        "Reject clients that do not authenticate with SASL (sessionRequireClientSASLAuth)."
    );

    internal static readonly ConfigOption<string> SuperUser = Text(
        Group,
        "zookeeper-super-user",
        "USER",
        "SASL user who bypasses all ACLs (superUser)."
    ) with
    {
        DerivedDefault = "none",
    };

    internal static IReadOnlyList<ConfigOption> All { get; } =
    [
        On,
        ListenUrls,
        ConfigFile,
        TickTime,
        MinSessionTimeout,
        MaxSessionTimeout,
        MaxClientConnections,
        EnforceQuota,
        SuperDigest,
        Jaas,
        RequireSasl,
        SuperUser,
    ];

    /// <summary>Validates the options against each other, and returns an action that applies them.</summary>
    /// <exception cref="NodeStartupException">Two options conflict, or the JAAS file is invalid.</exception>
    internal static Action<ZooKeeperOptions> Read(OptionValues values)
    {
        var minTimeout = GetTimeout(values, MinSessionTimeout, defaultTicks: 2);
        var maxTimeout = GetTimeout(values, MaxSessionTimeout, defaultTicks: 20);
        if (minTimeout > maxTimeout)
        {
            throw new NodeStartupException(
                $"{MinSessionTimeout.Flag} ({minTimeout.TotalMilliseconds} ms) exceeds {MaxSessionTimeout.Flag} "
                    + $"({maxTimeout.TotalMilliseconds} ms); change one of them"
            );
        }

        var users = values.Get(Jaas) is { Length: > 0 } path ? JaasFile.ReadUsers(path) : [];
        if (users.Count == 0 && values.Get(RequireSasl))
        {
            throw new NodeStartupException($"{values[RequireSasl.Name].Source} needs SASL users; set {Jaas.Flag}");
        }

        return api =>
        {
            api.TickTime = values.Get(TickTime);
            api.MinSessionTimeout = minTimeout;
            api.MaxSessionTimeout = maxTimeout;
            api.MaxClientConnections = values.Get(MaxClientConnections);
            api.EnforceQuota = values.Get(EnforceQuota);
            api.SuperDigest = values.Get(SuperDigest);
            api.SaslUsers = users;
            api.RequireSasl = values.Get(RequireSasl);
            api.SuperUser = values.Get(SuperUser);
        };
    }

    private static TimeSpan GetTimeout(OptionValues values, ConfigOption<TimeSpan> option, int defaultTicks) =>
        values.Get(option) > TimeSpan.Zero ? values.Get(option) : values.Get(TickTime) * defaultTicks;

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
