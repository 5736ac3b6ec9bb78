namespace PaxosStore.Consensus;

/// <summary>The timeouts and limits of the protocol. None affects safety.</summary>
public sealed record PaxosOptions
{
    /// <summary>Time between two heartbeats of a leader.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Minimum time without a message from the leader before a member starts an election. The actual timeout is random,
    /// between one and two times this value.
    /// </summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>
    /// Time for which a learner waits for a silent peer that it has asked for data. It matches the silence after which
    /// the host closes a connection, so that the reply can't come any more.
    /// </summary>
    public TimeSpan SilenceLimit { get; init; } = TimeSpan.FromSeconds(6);

    /// <summary>Maximum number of slots in flight.</summary>
    public int PipelineWindow { get; init; } = 64;

    /// <summary>
    /// Number of bytes in flight at which a sender waits: a leader's values that are not chosen, its values that one
    /// member has not answered, and one answer to a <see cref="Prepare"/> or a <see cref="Fetch"/>.
    /// </summary>
    public int PipelineBytes { get; init; } = 8 << 20;

    /// <summary>
    /// Number of slots in flight at which new commands start to wait for the next batch (group commit).
    /// </summary>
    public int EagerSlots { get; init; } = 1;

    /// <summary>
    /// Votes for a value with fewer commands than this also go to the learners if a follower waits for it and nothing
    /// else is in flight, so that it replies sooner. For larger batches the extra messages cost more than they save.
    /// </summary>
    public int NotifyLearnersBelow { get; init; } = 5;

    /// <summary>
    /// How long a busy leader waits for its next slot to carry the watermark to members without a waiting client.
    /// </summary>
    public TimeSpan AnnounceDelay { get; init; } = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// Maximum time that a batch waits for more commands while nothing is in flight. Within this limit, it waits for
    /// half the latency of the last slot.
    /// </summary>
    public TimeSpan MaxBatchDelay { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>A batch this large is proposed without waiting for the slots in flight.</summary>
    public int BatchBytes { get; init; } = 256 << 10;

    /// <summary>Maximum number of bytes of one batch, unless a single command is larger.</summary>
    public int MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>Maximum number of commands waiting to be proposed.</summary>
    public int QueueCommands { get; init; } = 20_000;

    /// <summary>Maximum number of bytes waiting to be proposed.</summary>
    public int QueueBytes { get; init; } = 32 << 20;

    /// <summary>Maximum number of pending read barriers.</summary>
    public int QueueReads { get; init; } = 20_000;

    /// <summary>Maximum number of read confirmation rounds in flight. Further reads share the next round.</summary>
    public int ReadRounds { get; init; } = 2;

    /// <summary>Maximum number of bytes of entries in one message, unless a learner asks for more.</summary>
    public int MessageBytes { get; init; } = 1 << 20;

    /// <summary>
    /// Number of bytes waiting for the disk at which the member starts to drop messages that would add more. This
    /// limits memory use when the disk is full or stalled. Catch-up pauses only when fetched values alone reach it.
    /// </summary>
    public int BacklogBytes { get; init; } = 64 << 20;

    /// <summary>
    /// Number of bytes of the log that an acceptor keeps in memory. It evicts older chosen values, and reads them from
    /// the journal for a peer that needs them. An acceptor that lags stops voting once its unchosen votes reach this
    /// size.
    /// </summary>
    public int LogMemoryBytes { get; init; } = 16 << 20;

    /// <summary>Maximum number of slots that a learner holds before it can deliver them.</summary>
    public int LearnerWindow { get; init; } = 4096;
}
