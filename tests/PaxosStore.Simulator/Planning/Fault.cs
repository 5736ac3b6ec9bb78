namespace PaxosStore.Simulator;

/// <summary>Kinds of faults.</summary>
internal enum FaultKind
{
    /// <summary>
    /// The process crashes after <see cref="Fault.Effects"/> more effects. Records that were not durable are lost from
    /// some point on.
    /// </summary>
    Crash,

    /// <summary>All nodes crash simultaneously.</summary>
    PowerLoss,

    /// <summary>The process pauses, and its messages queue up.</summary>
    Pause,

    /// <summary>The node neither sends nor receives.</summary>
    Isolate,

    /// <summary>The node receives, but does not send.</summary>
    Mute,

    /// <summary>The node sends, but does not receive.</summary>
    Deafen,

    /// <summary>The link to <see cref="Fault.Peer"/> is cut in both directions.</summary>
    CutLink,

    /// <summary>
    /// The node's messages to <see cref="Fault.Peer"/> are lost, but that peer's messages arrive, as behind a wrong
    /// firewall rule. Both still reach all other nodes.
    /// </summary>
    CutOneWay,

    /// <summary>The node and the next one are cut off from the others.</summary>
    Corner,

    /// <summary>The nodes in <see cref="Fault.Group"/> are cut off from the others.</summary>
    Split,

    /// <summary>The next writes take very long.</summary>
    DiskStall,

    /// <summary>A write fails, and the node stops.</summary>
    DiskError,

    /// <summary>The monotonic clock runs at <see cref="Fault.Rate"/> times true time.</summary>
    Drift,

    /// <summary>The wall clock jumps by <see cref="Fault.JumpMs"/>.</summary>
    WallJump,

    /// <summary>The process crashes and finds its journal damaged when it starts again.</summary>
    JournalDamage,

    /// <summary>
    /// The process crashes and finds its newest snapshot damaged, or <see cref="Fault.AllSnapshots"/>.
    /// </summary>
    SnapshotDamage,

    /// <summary>The node loses its disks. In a run with hosts, its host starts again with an empty directory.</summary>
    Wipe,

    /// <summary>Messages with values are dropped, others arrive, as on a path that drops large packets.</summary>
    LoseValues,

    /// <summary>The node is told that the leader's process has ended.</summary>
    FalseAlarm,

    /// <summary>The bandwidth of the next node after the leader is divided by <see cref="Fault.Divisor"/>.</summary>
    SlowFollower,

    /// <summary>The links of the next node after the leader hold all messages back, and lose none.</summary>
    StallFollower,

    /// <summary>All nodes lose power, and the nodes in <see cref="Fault.Group"/> tear a write.</summary>
    TornWrites,

    /// <summary>Somebody takes an image of the node's journal.</summary>
    DiskCopy,

    /// <summary>The process crashes and starts again from the image of its journal.</summary>
    OldImage,

    /// <summary>A host and the next one lose their disks at the same time.</summary>
    WipeTwo,

    /// <summary>The node that comes <see cref="Fault.Places"/> places after the leader crashes.</summary>
    CrashFollower,

    /// <summary>The node loses power.</summary>
    PowerCut,

    /// <summary>The process ends at the change of its files that has the number <see cref="Fault.Change"/>.</summary>
    CrashAtChange,

    /// <summary>The next fsync of a value file or a snapshot fails.</summary>
    FlushError,

    /// <summary>Other work falls between reads and between flushes, and new values wait for the disk.</summary>
    SlowReads,

    /// <summary>All reads of values fail for a while.</summary>
    ReadErrors,

    /// <summary>A bit flips in each of <see cref="Fault.Values"/> values.</summary>
    FlippedBit,

    /// <summary>A sector in each of <see cref="Fault.Values"/> values can never be read again.</summary>
    BrokenSector,

    /// <summary>The oldest value file, history file or snapshot can never be deleted.</summary>
    UndeletableFile,

    /// <summary>The node scrubs its values.</summary>
    Scrub,

    /// <summary>A backup pins the node's state for a while.</summary>
    Backup,
}

/// <summary>One fault of a plan. Times are microseconds of virtual time.</summary>
internal sealed record Fault(FaultKind Kind)
{
    /// <summary>Gets when the fault begins.</summary>
    public long At { get; init; }

    /// <summary>Gets the node, or null for the leader at that moment. Without a leader, nothing then happens.</summary>
    public int? Node { get; init; }

    /// <summary>Gets how long the fault lasts.</summary>
    public long For { get; init; }

    /// <summary>Gets the node at the other end of a link.</summary>
    public int? Peer { get; init; }

    /// <summary>Gets the nodes that a split cuts off, or that tear a write.</summary>
    public int[]? Group { get; init; }

    /// <summary>Gets the number of effects that a process still performs before it crashes.</summary>
    public int Effects { get; init; }

    /// <summary>Gets the new rate of a monotonic clock.</summary>
    public double Rate { get; init; }

    /// <summary>Gets the milliseconds by which a wall clock jumps. They may be negative.</summary>
    public int JumpMs { get; init; }

    /// <summary>Gets whether the older snapshot is damaged too.</summary>
    public bool AllSnapshots { get; init; }

    /// <summary>Gets the number by which a bandwidth is divided.</summary>
    public int Divisor { get; init; }

    /// <summary>Gets the distance from the leader to a follower, in the order of the nodes.</summary>
    public int Places { get; init; }

    /// <summary>Gets the number of the change of its files at which a process ends.</summary>
    public int Change { get; init; }

    /// <summary>Gets the number of damaged values.</summary>
    public int Values { get; init; }
}
