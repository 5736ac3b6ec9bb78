namespace PaxosStore.Kv.Machine;

/// <summary>
/// Options for restoring a snapshot into a new cluster. A restore drops the incarnation, client sessions, alarms and
/// member attributes, and restarts all lease TTLs. The same file and options give the same state on every member.
/// </summary>
/// <param name="RevisionBump">
/// The amount to add to the revision. A bump also compacts the history, so clients that saw later revisions reload
/// their data instead of missing changes. It ends all leases and sessions, so that no old lock returns. Use 0 to keep
/// the revision, the history and the leases if nothing was written after the snapshot.
/// </param>
/// <param name="Slot">The slot of the new state; null keeps the snapshot's.</param>
public sealed record RestoreOptions(long RevisionBump = RestoreOptions.DefaultRevisionBump, long? Slot = null)
{
    /// <summary>
    /// The default bump, which exceeds the number of writes expected between a backup and its restore. With at least
    /// this bump, the new cluster also moves its revision to its clock; see <see cref="KvState.JumpRevision"/>.
    /// </summary>
    public const long DefaultRevisionBump = 1_000_000_000;
}
