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
    private const string ConsulClients = "Consul API";
    private const string Users = "Users";
    private const string History = "Storage and history";

    internal static readonly ConfigOption<string> ConfigFile = Path(
        "Member",
        "config-file",
        "FILE",
        "Path to a HOCON file with options under the key 'paxosstore' (see config/paxosstore.conf), or to an "
            + "etcd YAML file. Flags and environment variables override a HOCON file. With a YAML file they are "
            + "ignored, as in etcd."
    );

    internal static readonly ConfigOption<Uri[]> ListenHttpUrls = Urls(
        Clients,
        "listen-http-urls",
        "URLS",
        "Additional URLs that serve HTTP/1.1 only: the JSON gateway, /health and /metrics. Alias: "
            + "--listen-client-http-urls.",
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
        "Additional URLs that serve only the metrics and health endpoints.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<Uri[]> TakeOverUrls = Urls(
        Clients,
        "take-over-client-urls",
        "URLS",
        "Client URLs on which etcd still listens. The member serves them too, once 'paxosctl migrate etcd' has moved "
            + "the data here and the ports are free.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<bool> Ui = Switch(
        Clients,
        "ui",
        "Serve the dashboard at /ui/ on the client ports."
    ) with
    {
        Default = "",
        DerivedDefault = "true if all client ports listen on loopback",
    };

    internal static readonly ConfigOption<string[]> Cors = Words(
        Clients,
        "cors",
        "ORIGINS",
        "Comma-separated origins whose web pages may use the etcd API (CORS); * allows all. "
            + "The other ports stay closed."
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<string[]> HostWhitelist = Words(
        Clients,
        "host-whitelist",
        "HOSTS",
        "Comma-separated host names accepted in HTTP requests without TLS; * allows all. Protects against "
            + "DNS rebinding attacks. The * does not apply to browsers."
    ) with
    {
        Default = "*",
    };

    internal static readonly ConfigOption<string> ReportedVersion = new(
        Clients,
        "reported-etcd-version",
        "VERSION",
        "The etcd version reported to clients. Raise it if a program such as kubeadm demands a newer one.",
        "a version such as 3.5.33",
        text =>
            Version.TryParse(text, out var version) && version is { Major: 3, Build: >= 0, Revision: < 0 }
                ? version.ToString()
                : null
    )
    {
        Default = new EtcdApiOptions().ReportedVersion,
    };

    internal static readonly ConfigOption<int> MaxTxnOps = Number<int>(
        Clients,
        "max-txn-ops",
        "N",
        "Maximum number of operations per transaction."
    ) with
    {
        Default = "128",
    };

    internal static readonly ConfigOption<int> MaxRequestBytes = Number<int>(
        Clients,
        "max-request-bytes",
        "BYTES",
        "Maximum size of a write request in all APIs, up to 32 MiB. Without it, each API has the limit of its "
            + "original. Use the same value on every member. Large writes delay other requests.",
        max: Kv.CommandCodec.MaxRequestBytes
    ) with
    {
        DerivedDefault = "etcd 1.5 MiB, Consul 512 KiB, ZooKeeper 1 MiB",
    };

    internal static readonly ConfigOption<uint> MaxConcurrentStreams = Number<uint>(
        Clients,
        "max-concurrent-streams",
        "N",
        "Maximum number of concurrent streams per client connection, including watches."
    ) with
    {
        Default = "4294967295",
    };

    internal static readonly ConfigOption<TimeSpan> WatchProgressInterval = Duration(
        Clients,
        "watch-progress-notify-interval",
        "Interval between progress notifications for idle watches that request them."
    ) with
    {
        Default = "10m",
    };

    internal static readonly ConfigOption<TimeSpan> KeepAliveInterval = Duration(
        Clients,
        "grpc-keepalive-interval",
        "Idle time after which the member pings a client connection; 0 disables pings.",
        allowsZero: true
    ) with
    {
        Default = "1m",
    };

    internal static readonly ConfigOption<TimeSpan> KeepAliveTimeout = Duration(
        Clients,
        "grpc-keepalive-timeout",
        "Time to wait for a ping reply before closing the connection.",
        allowsZero: true
    ) with
    {
        Default = "20s",
    };

    internal static readonly ConfigOption<bool> Consul = Switch(
        ConsulClients,
        "consul",
        "Enable the Consul HTTP API on port 8500 and Consul DNS on port 8600, at the addresses of --listen-client-urls."
    );

    internal static readonly ConfigOption<Uri[]> ConsulListenUrls = Urls(
        ConsulClients,
        "consul-listen-urls",
        "URLS",
        "Enable the Consul HTTP API on these URLs instead of the default port.",
        listens: true
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<IPNetwork[]> ConsulCheckNetworks = new(
        ConsulClients,
        "consul-check-networks",
        "NETWORKS",
        "Networks that health checks may connect to. Link-local addresses and peer ports are always blocked.",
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
        "UDP and TCP port for Consul DNS, at the addresses of the Consul HTTP API; 0 disables DNS.",
        min: 0,
        max: 65535
    ) with
    {
        Default = "8600",
    };

    internal static readonly ConfigOption<string> ConsulDatacenter = new(
        ConsulClients,
        "consul-datacenter",
        "NAME",
        "Name of the datacenter. Use the same value on all members.",
        "up to 63 letters, digits, hyphens and underscores",
        ConsulValues.ParseLabel
    )
    {
        Default = "dc1",
    };

    internal static readonly ConfigOption<string> ConsulDomain = new(
        ConsulClients,
        "consul-domain",
        "DOMAIN",
        "DNS domain of services and nodes.",
        "a domain of up to 128 characters, such as consul.example.com",
        ConsulValues.ParseDomain
    )
    {
        Default = "consul",
    };

    internal static readonly ConfigOption<IPEndPoint[]> ConsulRecursors = new(
        ConsulClients,
        "consul-recursors",
        "ADDRESSES",
        "DNS servers that resolve names outside --consul-domain, in order of preference.",
        "IP addresses with optional ports, separated by commas, such as 10.0.0.2,10.0.0.3:5353",
        ConsulValues.ParseRecursors
    )
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<TimeSpan> ConsulServiceTtl = Duration(
        ConsulClients,
        "consul-dns-service-ttl",
        "Time for which resolvers may cache the DNS records of a service, in whole seconds.",
        allowsZero: true
    ) with
    {
        Default = "0s",
    };

    internal static readonly ConfigOption<TimeSpan> ConsulNodeTtl = Duration(
        ConsulClients,
        "consul-dns-node-ttl",
        "Time for which resolvers may cache the DNS records of a node, in whole seconds.",
        allowsZero: true
    ) with
    {
        Default = "0s",
    };

    internal static readonly ConfigOption<IPNetwork[]> ConsulTrustedProxies = new(
        ConsulClients,
        "consul-trusted-proxies",
        "NETWORKS",
        "Networks of the proxies whose X-Forwarded-For header identifies the client's node.",
        "networks separated by commas, such as 10.0.0.5/32,fd00::/8",
        Networks
    )
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<bool> ConsulSharedNode = Switch(
        ConsulClients,
        "consul-shared-node",
        "Treats all clients as one node, like a central Consul agent. Use the same value on all members."
    );

    internal static readonly ConfigOption<string> AuthToken = Text(
        Users,
        "auth-token",
        "KIND",
        "Authentication token type: simple, or jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m. "
            + "Simple tokens survive restarts and are valid on every member. JWT tokens become invalid whenever a "
            + "user or role changes."
    ) with
    {
        Default = "simple",
        Read = Token,
    };

    internal static readonly ConfigOption<int> AuthTokenTtl = Number<int>(
        Users,
        "auth-token-ttl",
        "SECONDS",
        "Idle time after which a simple token expires. The member that issues the token applies its own value, "
            + "so use the same value on every member."
    ) with
    {
        Default = "300",
    };

    internal static readonly ConfigOption<int> BcryptCost = Number<int>(
        Users,
        "bcrypt-cost",
        "N",
        "Bcrypt cost factor for password hashes. Each increment doubles the time needed to check or guess a password.",
        min: 4,
        max: 31
    ) with
    {
        Default = "10",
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
        "Amount of key history to keep. In periodic mode, give a number of hours (8) or a duration (30m). In "
            + "revision mode, give a number of revisions. The store keeps less when it nears its quota. By default "
            + "it keeps a day, within the free quota. 0 disables automatic compaction, as in etcd."
    ) with
    {
        Default = "24h",
        Expected = "a number such as 8, or a duration such as 30m",
    };

    internal static readonly ConfigOption<LogLevel> Level = Choice(
        "Logging",
        "log-level",
        "LEVEL",
        "Minimum log level: debug, info, warn or error.",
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

    internal static readonly ConfigOption<string> AuditLog = Path(
        "Logging",
        "audit-log",
        "FILE",
        "Write a JSON line for each change and each refused request to this file. After 100 MiB the log continues in "
            + "a numbered file beside it, and the newest 10 files are kept."
    );

    internal static readonly ConfigOption<TimeSpan> SlowRequestTime = Duration(
        "Logging",
        "warning-unary-request-duration",
        "Log the requests of all APIs that take this long, with their user and address; 0 logs none.",
        allowsZero: true
    ) with
    {
        Default = "300ms",
    };

    /// <summary>Every option, in the order of the help.</summary>
    internal static IReadOnlyList<ConfigOption> All { get; } =
    [
        .. NodeOptions.All,
        .. TlsOptions.All,
        ConfigFile,
        ListenHttpUrls,
        ListenMetricsUrls,
        TakeOverUrls,
        Ui,
        Cors,
        HostWhitelist,
        ReportedVersion,
        MaxTxnOps,
        MaxRequestBytes,
        MaxConcurrentStreams,
        WatchProgressInterval,
        KeepAliveInterval,
        KeepAliveTimeout,
        Consul,
        ConsulListenUrls,
        ConsulCheckNetworks,
        ConsulDnsPort,
        ConsulDatacenter,
        ConsulDomain,
        ConsulRecursors,
        ConsulServiceTtl,
        ConsulNodeTtl,
        ConsulTrustedProxies,
        ConsulSharedNode,
        AuthToken,
        AuthTokenTtl,
        BcryptCost,
        AutoCompactionMode,
        AutoCompactionRetention,
        Level,
        LogsJson,
        AuditLog,
        SlowRequestTime,
        .. ZooKeeperFlags.All,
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
    internal static ConfigOption GetByFileKey(string key, string location, string displayKey) =>
        Find(key) is { } option && option.Name != ConfigFile.Name
            ? option
            : throw new NodeStartupException($"{location}: unknown key {displayKey}{Suggestion(key)}");

    /// <summary>Returns a "did you mean" suffix for an error message, or an empty string.</summary>
    internal static string Suggestion(string name, string prefix = "") =>
        NameSuggestions.Find(name, [.. Names.Keys, "version", "help"]) is { } near
            ? $"; did you mean {prefix}{near}?"
            : "";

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
