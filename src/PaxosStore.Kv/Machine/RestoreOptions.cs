namespace PaxosStore.Kv.Machine;

/// <summary>
/// Turns a snapshot into the first state of a new cluster. Client sessions, alarms and what members published are
/// dropped, and leases get their full time again. The same file and options give the same state on every node.
/// </summary>
/// <param name="RevisionJump">
/// Added to the revision. A jump takes the revision above any that clients saw after the snapshot, and compacts the
/// history: clients of the old cluster then load everything anew instead of missing changes. 0 keeps revision and
/// history, which is right when nothing was written after the snapshot.
/// </param>
/// <param name="Slot">The slot of the new state; null keeps the snapshot's.</param>
public sealed record RestoreOptions(long RevisionJump = RestoreOptions.DefaultRevisionJump, long? Slot = null)
{
    /// <summary>More writes than any cluster makes between a backup and its restore.</summary>
    public const long DefaultRevisionJump = 1_000_000_000;
}
