using Akka.Configuration;
using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>The settings of a simulated node, read from the HOCON that a real one gets.</summary>
internal sealed record Timing
{
    private static readonly Config AkkaDefaults = ConfigurationFactory.FromResource<Akka.Cluster.Cluster>(
        "Akka.Cluster.Configuration.Cluster.conf"
    );

    private Timing(Config own)
    {
        var config = own.WithFallback(AkkaDefaults);
        var detector = config.GetConfig("akka.cluster.failure-detector");
        Settings = DowningSettings.From(config);
        TimeToLive = config.GetTimeSpan($"{PaxosLease.ConfigPath}.heartbeat-timeout");
        HeartbeatPause = detector.GetTimeSpan("acceptable-heartbeat-pause");
        HeartbeatInterval = detector.GetTimeSpan("heartbeat-interval");
        Monitors = detector.GetInt("monitored-by-nr-of-members");
        Work = Work.Of(Settings, unleased: []);
    }

    public static Timing Default { get; } = new(PaxosStoreExtension.DefaultConfig);

    public DowningSettings Settings { get; }

    public Work Work { get; init; }

    public TimeSpan TimeToLive { get; init; }

    public TimeSpan HeartbeatPause { get; }

    public TimeSpan HeartbeatInterval { get; }

    /// <summary>The number of nodes whose heartbeats each node checks.</summary>
    public int Monitors { get; init; }

    /// <summary>False for a node that another resolver has started, as during a move to this one.</summary>
    public bool HasSession { get; init; } = true;

    public static Timing Failover(double? seconds = null, string hocon = "") =>
        new(
            ConfigurationFactory
                .ParseString(hocon)
                .WithFallback(
                    PaxosStoreExtension.FailoverConfig(seconds is { } time ? TimeSpan.FromSeconds(time) : null)
                )
        );

    /// <summary>Adds a singleton whose settings were built in code, perhaps with a margin of its own.</summary>
    public Timing WithUnleasedWork(TimeSpan? margin = null) =>
        this with
        {
            Work = Work.Of(Settings, ["/user/job"], margin),
        };
}
