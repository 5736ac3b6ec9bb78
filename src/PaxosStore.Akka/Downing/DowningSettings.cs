using Akka.Configuration;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>The timing of the downing provider. reference.conf describes the settings.</summary>
internal sealed record DowningSettings(TimeSpan StableAfter, TimeSpan AnswerTimeout)
{
    public const string ConfigPath = "akka.paxos-store.downing";

    /// <summary>The time between two reads of the roster.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>A longer gap between two reads or answers means that the node was paused or had no store.</summary>
    public static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(5);

    /// <summary>Nodes notice a partition up to this time apart.</summary>
    public static readonly TimeSpan MinStableAfter = TimeSpan.FromSeconds(3);

    public static DowningSettings From(Config root)
    {
        var config = root.GetConfig(ConfigPath);
        return new DowningSettings(Read("stable-after", MinStableAfter), Read("answer-timeout", MaxGap));

        TimeSpan Read(string name, TimeSpan minimum) =>
            config.GetTimeSpan(name) is var value && value >= minimum
                ? value
                : throw new ConfigurationException($"Set {ConfigPath}.{name} to at least {minimum.TotalSeconds}s.");
    }
}
