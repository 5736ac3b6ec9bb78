namespace PaxosStore.Consensus;

/// <summary>
/// Timing and bounds of the engine. Safety depends on none of them, as long as founders keep their journals (see
/// <see cref="Listening"/>).
/// </summary>
public sealed record PaxosOptions
{
    /// <summary>Time between two heartbeats of a leader.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Shortest time without a leader's sign of life before a node tries to lead. Each wait is drawn from 1 to 2 times
    /// this.
    /// </summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>
    /// How long a founder that has never voted listens before it votes. In that time the leader of a cluster that has
    /// changed without it shows itself. Must be longer than members take to find a returning node: the pause between
    /// their attempts to connect, plus the longest time between two probes.
    /// </summary>
    public TimeSpan Listening { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>α: most slots in flight.</summary>
    public int PipelineWindow { get; init; } = 64;

    /// <summary>Maximum number of bytes in flight.</summary>
    public int PipelineBytes { get; init; } = 8 << 20;

    /// <summary>
    /// While this many slots are in flight, further commands gather into the next batch (group commit).
    /// </summary>
    public int EagerSlots { get; init; } = 1;

    /// <summary>
    /// Learners hear of the votes for a value with fewer commands than this, when nothing else is in flight: a follower
    /// then answers its client earlier. With more commands the additional messages cost more than they save.
    /// </summary>
    public int TellsLearnersBelow { get; init; } = 5;

    /// <summary>
    /// Longest time that commands wait for others to join them while nothing is in flight. They wait half as long as
    /// the last slot took, but no longer than this.
    /// </summary>
    public TimeSpan Gathering { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>A batch this large is proposed without waiting for the slots in flight.</summary>
    public int BatchBytes { get; init; } = 256 << 10;

    /// <summary>Maximum number of bytes of one batch, unless a single command is larger.</summary>
    public int MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>Maximum number of commands waiting behind the window.</summary>
    public int QueueCommands { get; init; } = 20_000;

    /// <summary>Maximum number of bytes waiting behind the window.</summary>
    public int QueueBytes { get; init; } = 32 << 20;

    /// <summary>Most read barriers waiting.</summary>
    public int QueueReads { get; init; } = 20_000;

    /// <summary>Read confirmation rounds in flight before further reads share the next one.</summary>
    public int ReadRounds { get; init; } = 2;

    /// <summary>Maximum number of bytes of entries in one message (parts of promises, catch-up).</summary>
    public int MessageBytes { get; init; } = 1 << 20;

    /// <summary>
    /// While so many bytes wait for the disk, the node drops whatever would add to them, as if it had been lost on its
    /// way. So a full or stalled disk costs no more memory than this.
    /// </summary>
    public int BacklogBytes { get; init; } = 64 << 20;

    /// <summary>Maximum number of slots that a learner holds before it can deliver them.</summary>
    public int LearnerWindow { get; init; } = 4096;

    /// <summary>
    /// Pause after each fetched piece of a snapshot. Together with the size of the pieces it bounds the network load of
    /// a transfer.
    /// </summary>
    public TimeSpan SnapshotPause { get; init; } = TimeSpan.FromMilliseconds(5);
}
