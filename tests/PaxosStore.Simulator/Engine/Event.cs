using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Kinds of events.</summary>
internal enum EventKind : byte
{
    Deliver,
    Tick,
    Deadline,
    WriteDone,
    Fault,
    Heal,
    Restart,
    Resume,
    ClientTurn,
    SnapshotDone,
    PieceStored,
    IncomingSnapshotDone,
    OperatorTurn,
    Join,
    HostTick,
    HostMessage,
    FileWork,
    Stop,
}

/// <summary>An event at a moment of virtual time.</summary>
/// <param name="Kind">Kind of event.</param>
/// <param name="Node">Index of the node, or of the client.</param>
/// <param name="From">Index of a message's sender.</param>
/// <param name="Role">Role that receives a message.</param>
/// <param name="Incarnation">The process that the event is for; 0 = any.</param>
/// <param name="Arg">Depends on the kind.</param>
/// <param name="Message">The message, if any.</param>
internal readonly record struct Event(
    EventKind Kind,
    int Node = 0,
    int From = 0,
    Role Role = default,
    int Incarnation = 0,
    long Arg = 0,
    Message? Message = null
);

/// <summary>Counts what happened in a run, for the summary.</summary>
internal sealed class Counters
{
    public long Seeds { get; set; }
    public long Events { get; set; }
    public long Messages { get; set; }
    public long Dropped { get; set; }
    public long Duplicated { get; set; }
    public long Late { get; set; }
    public long DroppedByBacklog { get; set; }
    public long StaleFacts { get; set; }
    public long Cut { get; set; }
    public long Crashes { get; set; }
    public long RecordsLost { get; set; }
    public long Pauses { get; set; }
    public long Partitions { get; set; }
    public long DiskFaults { get; set; }
    public long ClockFaults { get; set; }
    public long Leaderships { get; set; }
    public long Chosen { get; set; }
    public long Writes { get; set; }
    public long Reads { get; set; }
    public long Retries { get; set; }
    public long Refused { get; set; }
    public long Snapshots { get; set; }
    public long SnapshotsFailed { get; set; }
    public long WritesWithoutFreeSpace { get; set; }
    public long Installed { get; set; }
    public long Reverts { get; set; }
    public long Restores { get; set; }
    public long Cuts { get; set; }
    public long JournalReads { get; set; }
    public long Damaged { get; set; }
    public long Wiped { get; set; }
    public long Changes { get; set; }
    public long Joined { get; set; }
    public long Removed { get; set; }
    public long Outdated { get; set; }
    public long QuorumsLost { get; set; }
    public long TornWrites { get; set; }
    public long OldImages { get; set; }
    public long OldImagesUsed { get; set; }
    public long WatchEvents { get; set; }
    public long FailedReads { get; set; }
    public long FailedDeletes { get; set; }
    public long SlowCalls { get; set; }
    public long BackPressure { get; set; }
    public long Repairs { get; set; }

    public void Add(Counters o)
    {
        Seeds = Seeds + o.Seeds;
        Events = Events + o.Events;
        Messages = Messages + o.Messages;
        Dropped = Dropped + o.Dropped;
        Duplicated = Duplicated + o.Duplicated;
        Late = Late + o.Late;
        Cut = Cut + o.Cut;
        Crashes = Crashes + o.Crashes;
        RecordsLost = RecordsLost + o.RecordsLost;
        Pauses = Pauses + o.Pauses;
        Partitions = Partitions + o.Partitions;
        DiskFaults = DiskFaults + o.DiskFaults;
        ClockFaults = ClockFaults + o.ClockFaults;
        Leaderships = Leaderships + o.Leaderships;
        Chosen = Chosen + o.Chosen;
        Writes = Writes + o.Writes;
        Reads = Reads + o.Reads;
        Retries = Retries + o.Retries;
        Refused = Refused + o.Refused;
        Snapshots = Snapshots + o.Snapshots;
        SnapshotsFailed = SnapshotsFailed + o.SnapshotsFailed;
        WritesWithoutFreeSpace = WritesWithoutFreeSpace + o.WritesWithoutFreeSpace;
        Installed = Installed + o.Installed;
        Cuts = Cuts + o.Cuts;
        JournalReads = JournalReads + o.JournalReads;
        Damaged = Damaged + o.Damaged;
        Wiped = Wiped + o.Wiped;
        Changes = Changes + o.Changes;
        Joined = Joined + o.Joined;
        Removed = Removed + o.Removed;
        Outdated = Outdated + o.Outdated;
        TornWrites = TornWrites + o.TornWrites;
        OldImages = OldImages + o.OldImages;
        OldImagesUsed = OldImagesUsed + o.OldImagesUsed;
        QuorumsLost = QuorumsLost + o.QuorumsLost;
        WatchEvents = WatchEvents + o.WatchEvents;
        FailedReads = FailedReads + o.FailedReads;
        FailedDeletes = FailedDeletes + o.FailedDeletes;
        SlowCalls = SlowCalls + o.SlowCalls;
        BackPressure = BackPressure + o.BackPressure;
        Repairs = Repairs + o.Repairs;
        Reverts += o.Reverts;
        Restores += o.Restores;
        DroppedByBacklog = DroppedByBacklog + o.DroppedByBacklog;
        StaleFacts += o.StaleFacts;
    }

    public override string ToString() =>
        $"""
            seeds {Seeds:N0}, events {Events:N0}, slots chosen {Chosen:N0}, leaderships {Leaderships:N0}
            clients: writes done {Writes:N0}, reads done {Reads:N0}, retries {Retries:N0}, refusals {Refused:N0}{(
                WatchEvents > 0 ? $", events watched {WatchEvents:N0}" : ""
            )}
            faults: crashes {Crashes:N0} (records lost {RecordsLost:N0}), pauses {Pauses:N0}, partitions {Partitions:N0}, disk {DiskFaults:N0}, clock {ClockFaults:N0}
            snapshots: taken {Snapshots:N0}, installed {Installed:N0}, log cut {Cuts:N0}, journal reads {JournalReads:N0}; storage: damaged {Damaged:N0}, torn {TornWrites:N0}, old images {OldImages:N0} (noticed {Outdated:N0}, voted unnoticed {OldImagesUsed:N0}), wiped {Wiped:N0}, quorums lost {QuorumsLost:N0}
            sized disks: snapshots failed {SnapshotsFailed:N0}, writes without free space {WritesWithoutFreeSpace:N0}
            files: failed reads {FailedReads:N0}, failed deletes {FailedDeletes:N0}, slow calls {SlowCalls:N0}
            values: back pressure {BackPressure:N0}, repairs {Repairs:N0}
            operator: reverts {Reverts:N0}, restores {Restores:N0}
            members: changes {Changes:N0}, joined {Joined:N0}, removed {Removed:N0}
            roles: stale facts read {StaleFacts:N0}
            messages {Messages:N0}: dropped {Dropped:N0}, duplicated {Duplicated:N0}, late {Late:N0}, cut off {Cut:N0}, while a disk was behind {DroppedByBacklog:N0}
            """;
}
