using System.Collections.Immutable;

namespace PaxosStore.Kv.Machine;

/// <summary>Where a restored state comes from, which tells how much it may have missed.</summary>
public enum RestoreSource
{
    /// <summary>A backup of a cluster that is lost, or that is another one.</summary>
    Backup,

    /// <summary>The data of a member that has outlived its cluster.</summary>
    Survivor,

    /// <summary>
    /// A backup of the running cluster that restores it. That cluster knows all that happened since, and shares the
    /// log's time with the backup, so the leases keep their deadlines.
    /// </summary>
    OwnBackup,
}

/// <summary>
/// Options for restoring a snapshot into a new cluster. A restore drops the incarnation, client sessions, alarms and
/// member attributes, and restarts all lease TTLs. The same file and options give the same state on every member.
/// </summary>
/// <param name="RevisionBump">
/// The amount to add to the revision. A bump also compacts the history, so clients that saw later revisions reload
/// their data instead of missing changes. Use 0 to change nothing if nothing was written after the snapshot. With null,
/// the <see cref="RevisionClock"/> chooses the amount when the new cluster applies its first command.
/// </param>
/// <param name="Slot">The slot of the new state; null keeps the snapshot's.</param>
public sealed record RestoreOptions(long? RevisionBump = null, long? Slot = null)
{
    /// <summary>Gets the options for a running cluster's own backup. The cluster chooses the revision.</summary>
    public static RestoreOptions ForRunningCluster { get; } = new(RevisionBump: 1) { Source = RestoreSource.OwnBackup };

    /// <summary>Gets the members that the new cluster must fence.</summary>
    public ImmutableArray<FormerMember> FormerMembers { get; init; } = [];

    /// <summary>Gets the kind of the snapshot.</summary>
    public RestoreSource Source { get; init; }

    /// <summary>Returns the amount that a state at this revision gets at once.</summary>
    internal long GetBump(long revision) => RevisionBump ?? RevisionClock.GetFirstBump(revision);
}
