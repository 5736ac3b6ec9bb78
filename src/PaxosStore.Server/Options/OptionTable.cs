using System.Net;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Etcd;
using PaxosStore.Node;
using static PaxosStore.Node.Options.OptionKind;

namespace PaxosStore.Server.Options;

/// <summary>The server's own options, and the lookup of all options by name.</summary>
internal static class OptionTable
{
    private const string Experimental = "experimental-";
    private const string Clients = "Clients";
    private const string ConsulClients = "Clients of Consul";
    private const string Users = "Users";
    private const string History = "Storage and history";

    internal static readonly ConfigOption<string> ConfigFile = Path(
        "Node",
        "config-file",
        "FILE",
        "HOCON file with the same options below the key 'paxosstore', or etcd's own YAML file. Environment "
            + "and command line override HOCON; etcd's YAML replaces both, as in etcd. config/paxosstore.conf "
            + "lists all keys."
    );

    internal static readonly ConfigOption<Uri[]> ListenHttpUrls = Urls(
        Clients,
        "listen-http-urls",
        "URLS",
        "Further addresses for HTTP/1.1 only: the JSON gateway, /health and /metrics. Use them to give "
            + "probes and scrapers an address of their own. etcd's name --listen-client-http-urls works too.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
        EtcdName = "listen-client-http-urls",
    };

    internal static readonly ConfigOption<Uri[]> ListenMetricsUrls = Urls(
        Clients,
        "listen-metrics-urls",
        "URLS",
        "Further addresses for metrics and health pages only.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<string[]> Cors = Words(
        Clients,
        "cors",
        "ORIGINS",
        "Origins whose web pages may use the HTTP API; * for all. Only browsers check this."
    ) with
    {
        Default = "*",
    };

    internal static readonly ConfigOption<string[]> HostWhitelist = Words(
        Clients,
        "host-whitelist",
        "HOSTS",
        "Host names by which clients may call the HTTP API without TLS; * for all. Protects a node on a "
            + "developer's machine from web pages that point their own host name at it."
    ) with
    {
        Default = "*",
    };

    internal static readonly ConfigOption<int> MaxTxnOps = Number<int>(
        Clients,
        "max-txn-ops",
        "N",
        "Maximum number of operations in one transaction."
    ) with
    {
        Default = "128",
    };

    internal static readonly ConfigOption<int> MaxRequestBytes = Number<int>(
        Clients,
        "max-request-bytes",
        "BYTES",
        "Largest write, at most 4 MiB; the same on every node. A large write delays the small ones behind it."
    ) with
    {
        Default = "1572864",
    };

    internal static readonly ConfigOption<uint> MaxConcurrentStreams = Number<uint>(
        Clients,
        "max-concurrent-streams",
        "N",
        "Maximum number of calls in progress on one connection, watches included."
    ) with
    {
        Default = "4294967295",
    };

    internal static readonly ConfigOption<TimeSpan> WatchProgressInterval = Duration(
        Clients,
        "watch-progress-notify-interval",
        "How often an idle watcher gets the current revision, if it asked for progress notifications."
    ) with
    {
        Default = "10m",
    };

    internal static readonly ConfigOption<TimeSpan> KeepAliveInterval = Duration(
        Clients,
        "grpc-keepalive-interval",
        "Silence of a client's connection after which the node pings it; 0 = never.",
        allowsZero: true
    ) with
    {
        Default = "1m",
    };

    internal static readonly ConfigOption<TimeSpan> KeepAliveTimeout = Duration(
        Clients,
        "grpc-keepalive-timeout",
        "How long the node waits for the answer to a ping before it closes the connection.",
        allowsZero: true
    ) with
    {
        Default = "20s",
    };

    internal static readonly ConfigOption<bool> Consul = Switch(
        ConsulClients,
        "consul",
        "Serves Consul's HTTP API on port 8500 and its DNS interface on port 8600, at the addresses of "
            + "--listen-client-urls."
    );

    internal static readonly ConfigOption<Uri[]> ConsulListenUrls = Urls(
        ConsulClients,
        "consul-listen-urls",
        "URLS",
        "Where Consul's HTTP API is served instead.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<IPNetwork[]> ConsulCheckNetworks = new(
        ConsulClients,
        "consul-check-networks",
        "NETWORKS",
        "Networks that health checks may connect to. Link-local addresses and the peers' ports are always refused.",
        "networks separated by commas, such as 10.0.0.0/8,fd00::/8",
        Networks
    )
    {
        DerivedDefault = "any",
    };

    internal static readonly ConfigOption<int> ConsulDnsPort = Number<int>(
        ConsulClients,
        "consul-dns-port",
        "PORT",
        "Port of Consul's DNS interface, over UDP and TCP, at the addresses of the HTTP API; 0 for none.",
        least: 0,
        most: 65535
    ) with
    {
        Default = "8600",
    };

    internal static readonly ConfigOption<string> AuthToken = Text(
        Users,
        "auth-token",
        "KIND",
        "Kind of token that users get when they sign in: simple, or "
            + "jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m. Simple tokens survive restarts and are "
            + "valid on every member, so jwt is not needed for that. Signed tokens end with every change of users "
            + "and roles."
    ) with
    {
        Default = "simple",
        Read = Token,
    };

    internal static readonly ConfigOption<int> AuthTokenTtl = Number<int>(
        Users,
        "auth-token-ttl",
        "SECONDS",
        "Time without use after which a simple token ends. Set it the same on every node: the node where a "
            + "client signs in decides."
    ) with
    {
        Default = "300",
    };

    internal static readonly ConfigOption<int> BcryptCost = Number<int>(
        Users,
        "bcrypt-cost",
        "N",
        "Cost of a password's hash, as a power of two. Each step doubles the time to sign in, and the time "
            + "to try out stolen hashes.",
        least: 4,
        most: 31
    ) with
    {
        Default = "10",
    };

    internal static readonly ConfigOption<long> MaxUnauthenticatedBytes = Number<long>(
        Users,
        "max-unauthenticated-bytes",
        "BYTES",
        "Memory that all connections share until they sign in, while authentication is enabled. A connection "
            + "counts 16 KiB plus its unanswered requests. Above the limit the node closes the largest ones.",
        least: 1 << 20
    ) with
    {
        Default = "67108864",
    };

    internal static readonly ConfigOption<string> AutoCompactionMode = Choice(
        History,
        "auto-compaction-mode",
        "MODE",
        "Unit of auto-compaction-retention: 'periodic' for time, 'revision' for revisions.",
        ("periodic", "periodic"),
        ("revision", "revision")
    ) with
    {
        Default = "periodic",
    };

    internal static readonly ConfigOption<string> AutoCompactionRetention = Path(
        History,
        "auto-compaction-retention",
        "LENGTH",
        "How much history of the keys to keep; the store compacts what is older, and more when it nears its "
            + "quota. 0 keeps all history until a client compacts. Periodic: hours, or a duration such as 30m. "
            + "Revision: a number of revisions. Leave it at 0 for Kubernetes, which compacts itself. With the "
            + "Consul or the ZooKeeper API on, the default is 5m, because their clients never compact."
    ) with
    {
        Default = "0",
        Expected = "a number such as 8, or a duration such as 30m",
    };

    internal static readonly ConfigOption<LogLevel> Level = Choice(
        "Logging",
        "log-level",
        "LEVEL",
        "Lowest level of messages in the log: debug, info, warn or error.",
        ("debug", LogLevel.Debug),
        ("info", LogLevel.Information),
        ("warn", LogLevel.Warning),
        ("error", LogLevel.Error),
        ("dpanic", LogLevel.Critical),
        ("panic", LogLevel.Critical),
        ("fatal", LogLevel.Critical)
    ) with
    {
        Default = "info",
    };

    internal static readonly ConfigOption<bool> LogsJson = Choice(
        "Logging",
        "log-format",
        "FORMAT",
        "Format of the log on standard error: 'console' for lines of text, 'json' for one object per line.",
        ("console", false),
        ("json", true)
    ) with
    {
        Default = "console",
    };

    /// <summary>Every option, in the order of the help.</summary>
    internal static IReadOnlyList<ConfigOption> All { get; } =
    [
        .. NodeOptions.All,
        .. ConfigOption.In(typeof(TlsOptions)),
        .. ConfigOption.In(typeof(OptionTable)),
        .. ConfigOption.In(typeof(ZooKeeperFlags)),
    ];

    private static readonly Dictionary<string, ConfigOption> Names = All.Concat(EtcdFlags.All)
        .ToDictionary(option => option.Name, StringComparer.Ordinal);

    /// <summary>
    /// Returns the option or etcd flag with the given name, or null. The <c>experimental-</c> prefix is optional
    /// because it varies between etcd versions.
    /// </summary>
    internal static ConfigOption? Find(string name)
    {
        var plain = name.StartsWith(Experimental, StringComparison.Ordinal) ? name[Experimental.Length..] : name;
        return Names.GetValueOrDefault(plain) ?? All.FirstOrDefault(option => option.EtcdName == plain);
    }

    /// <summary>Finds the option for a key of a configuration file.</summary>
    /// <exception cref="NodeStartupException">There is no such option.</exception>
    internal static ConfigOption OfFile(string key, string place, string shown) =>
        Find(key) is { } option && option.Name != ConfigFile.Name
            ? option
            : throw new NodeStartupException($"{place}: unknown key {shown}{Suggestion(key)}");

    /// <summary>Returns a "did you mean" suffix for an error message, or an empty string.</summary>
    internal static string Suggestion(string name, string prefix = "") =>
        Nearest.Find(name, [.. Names.Keys, "version", "help"]) is { } near ? $"; did you mean {prefix}{near}?" : "";

    private static IPNetwork[]? Networks(string text)
    {
        var parts = text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return parts.All(part => IPNetwork.TryParse(part, out _))
            ? [.. parts.Select(part => IPNetwork.Parse(part))]
            : null;
    }

    private static string Token(string text)
    {
        EtcdApiOptions.CheckAuthToken(text);
        return text;
    }
}
