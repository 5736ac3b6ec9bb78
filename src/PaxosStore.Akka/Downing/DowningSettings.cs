using Akka.Configuration;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>The times of the downing provider. reference.conf describes the settings.</summary>
/// <remarks>
/// A lease keeps two singletons apart by itself: its holder stops before the store ends the session. For work without
/// a lease, only time does. Count from the moment when the survivors find a node unreachable that has lost the store:
/// <code>
/// CutOffAfter + Notice + StopTime  ≤  DownAfter + margin
/// └─ that node has stopped ─────┘     └─ Akka starts the successor
/// </code>
/// <see cref="DownAfter"/> solves this for the survivors' wait, so it holds with any margin.
/// </remarks>
internal sealed record DowningSettings
{
    public const string ConfigPath = "akka.paxos-store.downing";

    /// <summary>The time between two steps. While a node is unreachable, each step reads the store.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>The time between two reads while all is well, and between two probes.</summary>
    public static readonly TimeSpan CalmInterval = TimeSpan.FromSeconds(1);

    /// <summary>A longer gap between two steps or answers means that the node was paused.</summary>
    public static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(5);

    /// <summary>An election in the store takes less. A longer gap between two reads is an outage.</summary>
    public static readonly TimeSpan MaxElection = TimeSpan.FromSeconds(4);

    /// <summary>How long TCP may keep a living node silent after an outage. Akka's resolver waits as long.</summary>
    public static readonly TimeSpan Recovery = TimeSpan.FromSeconds(20);

    /// <summary>How much later than the survivors a node may notice that it has lost a peer, or the store.</summary>
    public static readonly TimeSpan Notice = TimeSpan.FromSeconds(3);

    /// <summary>How long the actors of a node that has downed itself may need to stop.</summary>
    public static readonly TimeSpan StopTime = TimeSpan.FromSeconds(2);

    /// <summary>The margin that suffices if the survivors have waited as long as the node that is cut off.</summary>
    public static readonly TimeSpan ShortMargin = Notice + StopTime;

    /// <summary>The margin of Akka's own resolver.</summary>
    public static readonly TimeSpan AkkaMargin = TimeSpan.FromSeconds(20);

    /// <summary>The 20 s of Akka's resolver, and a second each for its reaper and its own tick.</summary>
    public static readonly TimeSpan DefaultStableAfter = TimeSpan.FromSeconds(22);

    /// <summary>With less, one node could decide before another has noticed the partition.</summary>
    public static readonly TimeSpan MinStableAfter = Notice;

    private const string MarginPath = "akka.cluster.down-removal-margin";
    private const string ProviderPath = "akka.cluster.downing-provider-class";

    /// <summary>How long a node may be unreachable, if nothing shows that it has stopped.</summary>
    public required TimeSpan StableAfter { get; init; }

    /// <summary>How long a roll call waits for silent nodes.</summary>
    public required TimeSpan AnswerTimeout { get; init; }

    /// <summary>Whether the end of a session is a reason to down its node before <see cref="StableAfter"/>.</summary>
    public required bool TrustsLeases { get; init; }

    /// <summary>Whether nodes find their cluster in the store, in place of seed nodes.</summary>
    public required bool FormsCluster { get; init; }

    /// <summary>The longest time that Akka's failure detector needs to report a silent node.</summary>
    public required TimeSpan Detection { get; init; }

    /// <summary>The application's <c>down-removal-margin</c>, if it sets one.</summary>
    public required TimeSpan? OwnMargin { get; init; }

    /// <summary>How long Akka waits after a removal before it starts work that has no lease.</summary>
    public TimeSpan Margin => OwnMargin ?? (TrustsLeases ? AkkaMargin : ShortMargin);

    /// <summary>How long a node without the store may miss a peer before it downs itself, if it must.</summary>
    public TimeSpan CutOffAfter => TrustsLeases ? AkkaMargin - ShortMargin : StableAfter;

    /// <summary>How long a node may be unreachable whose own settings are unknown.</summary>
    public TimeSpan PatientStableAfter => StableAfter > DefaultStableAfter ? StableAfter : DefaultStableAfter;

    /// <summary>Returns how long a node must be unreachable before the survivors may down it.</summary>
    public static TimeSpan DownAfter(TimeSpan cutOffAfter, TimeSpan margin) => cutOffAfter + ShortMargin - margin;

    public static DowningSettings From(Config root)
    {
        var config = root.GetConfig(ConfigPath);
        var detector = root.GetConfig("akka.cluster.failure-detector");
        return new DowningSettings
        {
            StableAfter = Read("stable-after", MinStableAfter),
            AnswerTimeout = Read("answer-timeout", MaxGap),
            TrustsLeases = config.GetBoolean("trust-leases"),
            FormsCluster = config.GetBoolean("form-cluster"),
            Detection =
                detector.GetTimeSpan("acceptable-heartbeat-pause") + (3 * detector.GetTimeSpan("heartbeat-interval")),
            OwnMargin = root.GetString(MarginPath) is "off" or "false" or "no" ? null : root.GetTimeSpan(MarginPath),
        };

        TimeSpan Read(string name, TimeSpan minimum) =>
            config.GetTimeSpan(name) is var value && value >= minimum
                ? value
                : throw new ConfigurationException($"Set {ConfigPath}.{name} to at least {minimum.TotalSeconds}s.");
    }

    /// <summary>Stops an application that has asked for this provider, but has other settings that defeat it.</summary>
    public static void ThrowIfDefeated(Akka.Actor.Settings settings)
    {
        var provider = settings.Config.GetOptional(ProviderPath);
        if (!settings.HasCluster || provider is null || Type.GetType(provider) != typeof(PaxosDowningProvider))
        {
            throw new ConfigurationException(
                "The downing provider of PaxosStore has no effect. Call WithClustering or set akka.actor.provider to "
                    + $"cluster, and remove the SplitBrainResolver option and any other value of {ProviderPath}. To "
                    + "use only the leases beside another resolver, set use-lease in place of the failover."
            );
        }

        var hasSeeds = settings.Config.GetStringList("akka.cluster.seed-nodes", []).Count > 0;
        if (hasSeeds && settings.Config.GetBoolean($"{ConfigPath}.form-cluster"))
        {
            throw new ConfigurationException(
                "This node finds its cluster in the store, and a seed node could form a second one. Remove the option "
                    + "SeedNodes and akka.cluster.seed-nodes."
            );
        }
    }
}
