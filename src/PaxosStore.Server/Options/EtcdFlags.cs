namespace PaxosStore.Server.Options;

/// <summary>An etcd flag that has no effect in PaxosStore.</summary>
/// <param name="Name">Name without dashes.</param>
/// <param name="Reason">The explanation shown in the warning.</param>
/// <param name="SilentValues">
/// Values that cause no warning: etcd's defaults and values that match the member's behavior.
/// </param>
internal sealed record EtcdFlag(string Name, string Reason, IReadOnlyList<string> SilentValues)
    : ConfigOption(Name, Reason, new OptionType("", "some text", text => text))
{
    /// <summary>The error message for a flag that is unsafe to ignore. Empty for other flags.</summary>
    public string ErrorMessage { get; init; } = "";

    /// <summary>An option that replaces the flag. If it is given, the member may ignore the flag.</summary>
    public string? Replacement { get; init; }

    /// <summary>Returns whether a value, or each item of a list, matches the member's behavior.</summary>
    public bool IsSilent(string value) => SilentValues.Contains(value) || value.Split(',').All(SilentValues.Contains);
}

/// <summary>
/// The flags of etcd 3.4 to 3.6 that PaxosStore does not implement. The server ignores harmless flags, so that existing
/// unit files keep working, and rejects flags that are unsafe to ignore.
/// </summary>
internal static class EtcdFlags
{
    private const string EtcdStorageOnly = "it tunes etcd's storage engine";
    private const string AlwaysEnabled = "this behavior is always enabled";
    private const string NoV2 = "the v2 API is not served";
    private const string LogsToStderr = "the log goes to standard error; redirect it from there";
    private const string TracingByOtel = "set OTEL_EXPORTER_OTLP_ENDPOINT to export traces";
    private const string AutomaticCleanup = "old log files and snapshots are deleted automatically";
    private const string NoDiscovery = "there is no discovery service";
    private const string ContinuousCheck = "members compare their states continuously";
    private const string OneCertificate = "--peer-cert-file is used for both inbound and outbound connections";

    internal static IReadOnlyList<EtcdFlag> All { get; } =
    [
        Value("wal-dir", "the journal is stored in --data-dir"),
        Value("max-snapshots", AutomaticCleanup, "5"),
        Value("max-wals", AutomaticCleanup, "5"),
        Value("snapshot-catchup-entries", AutomaticCleanup, "5000"),
        Value("backend-batch-interval", EtcdStorageOnly, "0s"),
        Value("backend-batch-limit", EtcdStorageOnly, "0"),
        Value("backend-bbolt-freelist-type", EtcdStorageOnly, "map", "array"),
        Value("bootstrap-defrag-threshold-megabytes", EtcdStorageOnly, "0"),
        Switch("memory-mlock", EtcdStorageOnly),
        Switch("txn-mode-write-with-shared-buffer", EtcdStorageOnly, "true"),
        Value("compaction-batch-limit", "compaction does not stop writes", "1000"),
        Value("compaction-sleep-interval", "compaction does not stop writes", "10ms"),
        Switch("initial-election-tick-advance", "a single member becomes leader immediately", "true"),
        Switch("pre-vote", AlwaysEnabled, "true", "false"),
        Value("raft-read-timeout", "heartbeats monitor peer connections", "5s"),
        Value("raft-write-timeout", "heartbeats monitor peer connections", "5s"),
        Value("grpc-keepalive-min-time", "client pings are not rate-limited", "5s"),
        Switch("socket-reuse-port", "port sharing is not supported: stop the old process first"),
        Switch("socket-reuse-address", AlwaysEnabled, "true", "false"),
        Switch("unsafe-no-fsync", "votes are always flushed before they are sent"),
        Switch("strict-reconfig-check", AlwaysEnabled, "true", "false"),
        Switch("initial-corrupt-check", AlwaysEnabled, "true", "false"),
        Value("corrupt-check-time", ContinuousCheck, "0s"),
        Switch("compact-hash-check-enabled", AlwaysEnabled, "true", "false"),
        Value("compact-hash-check-time", ContinuousCheck, "1m"),
        Switch("enable-lease-checkpoint", AlwaysEnabled, "true", "false"),
        Switch("enable-lease-checkpoint-persist", AlwaysEnabled, "true", "false"),
        Switch("stop-grpc-service-on-defrag", "defragmentation does not stop the service"),
        Value("warning-apply-duration", "the threshold for logging a slow apply is fixed", "100ms"),
        Value("wait-cluster-ready-timeout", "clients are served as soon as the member is ready", "5s"),
        Value("downgrade-check-time", "feature levels govern upgrades", "5s"),
        Switch("next-cluster-version-compatible", "feature levels govern upgrades"),
        Value(
            "feature-gates",
            "PaxosStore has no feature gates",
            "InitialCorruptCheck=true",
            "CompactHashCheck=true",
            "LeaseCheckpoint=true",
            "LeaseCheckpointPersist=true"
        ),
        Switch("set-member-localaddr", "the operating system chooses the source address"),
        Switch(
            "peer-skip-client-san-verification",
            "the address of a connecting peer is not compared with its certificate",
            "true",
            "false"
        ),
        Value("client-cert-file", "the server does not connect to itself"),
        Value("client-key-file", "the server does not connect to itself"),
        Value("peer-client-cert-file", OneCertificate),
        Value("peer-client-key-file", OneCertificate),
        Value("ca-file", "--trusted-ca-file names the CAs") with
        {
            ErrorMessage = "etcd 3.3 required client certificates with it; use --trusted-ca-file instead",
            Replacement = "trusted-ca-file",
        },
        Value("peer-ca-file", "--peer-trusted-ca-file names the CAs") with
        {
            ErrorMessage = "etcd 3.3 required peer certificates with it; use --peer-trusted-ca-file instead",
            Replacement = "peer-trusted-ca-file",
        },
        Switch("enable-grpc-gateway", AlwaysEnabled, "true") with
        {
            ErrorMessage =
                "the JSON gateway can't be turned off. It asks for the same credentials as gRPC; if you accept that, "
                + "remove the setting",
        },
        Switch("enable-pprof", "pprof is specific to Go; use dotnet-counters and dotnet-trace"),
        Value("metrics", "all metrics are served", "basic", "extensive"),
        Value("logger", LogsToStderr, "zap", "capnslog"),
        Value("log-output", LogsToStderr, "default", "stderr"),
        Value("log-outputs", LogsToStderr, "default", "stderr"),
        Switch("enable-log-rotation", LogsToStderr),
        Value(
            "log-rotation-config-json",
            LogsToStderr,
            """{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"""
        ),
        Value("log-package-levels", "use --log-level"),
        Switch("debug", "use --log-level=debug"),
        Switch("enable-distributed-tracing", TracingByOtel),
        Value("distributed-tracing-address", TracingByOtel, "localhost:4317"),
        Value("distributed-tracing-service-name", TracingByOtel, "etcd"),
        Value("distributed-tracing-instance-id", TracingByOtel),
        Value("distributed-tracing-sampling-rate", TracingByOtel, "0"),
        Switch("enable-v2", NoV2),
        Value("enable-v2v3", NoV2),
        Value("v2-deprecation", NoV2, "not-yet", "write-only", "write-only-drop-data", "gone"),
        Value("proxy", NoV2, "off") with
        {
            ErrorMessage = "the v2 proxy is not supported; remove the flag",
        },
        Value("proxy-failure-wait", NoV2, "5000"),
        Value("proxy-refresh-interval", NoV2, "30000"),
        Value("proxy-dial-timeout", NoV2, "1000"),
        Value("proxy-write-timeout", NoV2, "5000"),
        Value("proxy-read-timeout", NoV2, "0"),
        Discovery("discovery"),
        Discovery("discovery-srv"),
        Discovery("discovery-srv-name"),
        Discovery("discovery-endpoints"),
        Discovery("discovery-token"),
        Value("discovery-fallback", NoDiscovery, "proxy", "exit"),
        Value("discovery-proxy", NoDiscovery),
        Value("discovery-dial-timeout", NoDiscovery, "2s"),
        Value("discovery-request-timeout", NoDiscovery, "5s"),
        Value("discovery-keepalive-time", NoDiscovery, "2s"),
        Value("discovery-keepalive-timeout", NoDiscovery, "6s"),
        Switch("discovery-insecure-transport", NoDiscovery, "true", "false"),
        Switch("discovery-insecure-skip-tls-verify", NoDiscovery),
        Value("discovery-cert", NoDiscovery),
        Value("discovery-key", NoDiscovery),
        Value("discovery-cacert", NoDiscovery),
        Value("discovery-user", NoDiscovery),
        Value("discovery-password", NoDiscovery),
        Switch("force-new-cluster", "it is off") with
        {
            ErrorMessage =
                "to create a single-member cluster from this data, stop the member and run: paxosctl offline recover "
                + "--data-dir {data-dir}; then start the member without the flag. If it has no data yet, only remove "
                + "the flag",
        },
    ];

    /// <summary>Notes each specified flag that has no effect.</summary>
    /// <param name="values">All given values.</param>
    /// <param name="dataDirectory">The data directory, for commands in messages.</param>
    /// <param name="notices">The warnings of the start.</param>
    /// <exception cref="MemberStartupException">A flag is unsafe to ignore.</exception>
    internal static void Check(OptionValues values, string dataDirectory, Notices notices)
    {
        foreach (var flag in All.OrderBy(flag => flag.Name, StringComparer.Ordinal))
        {
            if (!values.TryGetValue(flag.Name, out var given) || flag.IsSilent((string)given.Value))
            {
                continue;
            }

            if (flag.ErrorMessage.Length > 0 && (flag.Replacement is null || !values.Has(flag.Replacement)))
            {
                throw new MemberStartupException(
                    $"{given.Source}: "
                        + flag.ErrorMessage.Replace(
                            "{data-dir}",
                            SafeText.Quote(dataDirectory),
                            StringComparison.Ordinal
                        )
                );
            }

            notices.Ignore(given.Source, flag.Reason);
        }
    }

    private static EtcdFlag Value(string name, string reason, params string[] silentValues) =>
        new(name, reason, silentValues);

    private static EtcdFlag Switch(string name, string reason, params string[] silentValues) =>
        new(name, reason, silentValues.Length == 0 ? ["false"] : silentValues)
        {
            Type = new OptionType("", "true or false", ReadSwitch) { IsSwitch = true },
        };

    private static string? ReadSwitch(string text) =>
        OptionValue.ParseSwitch(text) switch
        {
            true => "true",
            false => "false",
            null => null,
        };

    private static EtcdFlag Discovery(string name) =>
        Value(name, NoDiscovery) with
        {
            ErrorMessage = "there is no discovery service; list the members with --initial-cluster",
            Replacement = OptionKeys.InitialCluster.Name,
        };
}
