using System.Globalization;
using Akka.Configuration;
using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet;

/// <summary>Derives all settings of a takeover from one time: how long a node may be silent.</summary>
/// <remarks>
/// Akka's failure detector and the retries of its shard regions keep their defaults. Shorter ones make Akka warn of
/// each small delay, and the default detector already reports a dead node before the shortest session ends.
/// </remarks>
internal static class Failover
{
    private static readonly TimeSpan DefaultTime = TimeSpan.FromSeconds(8);

    // A session outlasts 60% of its time without the store. With less than this, an election in the store ends it.
    private static readonly TimeSpan MinTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxTime = TimeSpan.FromHours(1);

    private static readonly string[] ShardingPaths =
    [
        "akka.cluster.sharding",
        "akka.cluster.sharded-daemon-process.sharding",
    ];

    public static Config CreateConfig(TimeSpan? time)
    {
        var limit = time ?? DefaultTime;
        if (limit < MinTime || limit > MaxTime)
        {
            throw new ArgumentOutOfRangeException(
                nameof(time),
                limit,
                "Choose a failover time from 5 seconds to 1 hour. With less, an election in the store would stop all "
                    + "singletons and shards."
            );
        }

        var stableAfter = limit > DowningSettings.DefaultStableAfter ? limit : DowningSettings.DefaultStableAfter;
        return ConfigurationFactory.ParseString(
            $$"""
            {{PaxosLease.ConfigPath}}.heartbeat-timeout = {{Format(limit)}}
            {{DowningSettings.ConfigPath}} {
              trust-leases = on
              stable-after = {{Format(stableAfter)}}
            }
            akka.cluster {
              downing-provider-class = "{{PaxosDowningProvider.ClassName}}"
              gossip-interval = 250ms
              leader-actions-interval = 250ms
              unreachable-nodes-reaper-interval = 250ms
              singleton.use-lease = {{PaxosLease.ConfigPath}}
              singleton.lease-retry-interval = 250ms
              singleton-proxy.singleton-identification-interval = 250ms
              sharded-daemon-process.keep-alive-interval = 1s
            }
            {{string.Join('\n', ShardingPaths.Select(ShardingSection))}}
            """
        );
    }

    public static bool IsOn(Config root) => root.GetBoolean($"{DowningSettings.ConfigPath}.trust-leases");

    private static string ShardingSection(string path) =>
        $$"""
            {{path}} {
              use-lease = {{PaxosLease.ConfigPath}}
              lease-retry-interval = 500ms
              shard-failure-backoff = 1s
            }
            """;

    private static string Format(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{(long)time.TotalMilliseconds}ms");
}
