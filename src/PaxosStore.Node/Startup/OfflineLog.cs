using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Formats;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Startup;

/// <summary>The log of a stopped member, from a snapshot up to the first gap or damage.</summary>
public sealed class OfflineLog
{
    private readonly KvStateMachine _state;
    private readonly Lineage _lineage;

    private OfflineLog(KvStateMachine state, Lineage lineage, LogOutline log, long through, string? damage)
    {
        _state = state;
        _lineage = lineage;
        Entries = [.. log.Batches().TakeWhile(batch => batch.Slot <= through)];
        LastSlot = state.View.AppliedSlot + Entries.Count;
        ChosenSlot = Math.Max(log.Chosen.Number, state.View.AppliedSlot);
        Damage = damage ?? (log.FindMissingSlot() is { } missing ? $"slot {missing.Number} is missing" : null);
    }

    /// <summary>The entries after the snapshot, oldest first.</summary>
    public IReadOnlyList<LogBatch> Entries { get; }

    /// <summary>The slot of the last entry, or of the snapshot if there is none.</summary>
    public long LastSlot { get; }

    /// <summary>The last slot recorded as chosen. Later entries are this member's votes.</summary>
    public long ChosenSlot { get; }

    /// <summary>Describes damage that ends the log early; null if none was found.</summary>
    public string? Damage { get; }

    /// <summary>Reads a data directory up to a slot. Modifies no file.</summary>
    /// <exception cref="MemberStartupException">
    /// The directory is in use, or has no state at or before the slot.
    /// </exception>
    /// <exception cref="FormatException">A file has a valid checksum but an unsupported format.</exception>
    public static OfflineLog Read(string path, long through) => Read(path, through, maxSnapshot: through);

    /// <summary>Reads a data directory up to a slot, starting from a snapshot no newer than another slot.</summary>
    internal static OfflineLog Read(string path, long through, long maxSnapshot)
    {
        using var directory = DataDirectory.Open(path);
        var identity = directory.ReadIdentity()
            ?? throw new MemberStartupException(
                $"{path} has no readable identity file: specify the data directory of an existing member"
            );
        if (identity.Storage != JournalKind.Files)
        {
            throw new MemberStartupException(
                "this command can't read a journal in a database: restore a backup instead"
            );
        }

        var journal = JournalContents.ReadFiles(DataDirectory.GetJournalPath(path));
        if (journal.Owners.Any(owner => owner.DirectoryId != identity.Owner.DirectoryId))
        {
            throw new MemberStartupException(
                $"{path} lacks its own journal: use another member's directory or a backup"
            );
        }

        var files = new SnapshotFiles(directory.SnapshotPath, NullLogger.Instance);
        var manifests = files.List().Where(manifest => manifest.Slot <= maxSnapshot);
        var snapshots = SnapshotSurvey.Read(files, manifests, identity.Owner.DirectoryId, NullLogger.Instance);
        var log = new LogOutline(
            identity.Start,
            journal.Writes.SelectMany(write => write.Records),
            snapshots.LatestSnapshot?.Base
        );
        if (log.LacksState)
        {
            throw new MemberStartupException(
                $"the log begins after slot {log.Base.Through.Number}, and no usable snapshot reaches that "
                    + "slot: choose a later slot, another member's directory or a backup"
            );
        }

        if (!journal.Exists && snapshots.State is null)
        {
            throw new MemberStartupException(
                $"{path} has neither a journal nor a snapshot: use another member's directory or a backup"
            );
        }

        var loss = journal.Writes.Count == 0 ? "the journal is missing" : StartDecision.FindLoss(journal, identity);
        return new OfflineLog(
            snapshots.State ?? new KvStateMachine(),
            identity.Lineage,
            log,
            through,
            journal.Damage ?? loss
        );
    }

    /// <summary>
    /// Applies the entries and returns a backup of the state at <see cref="LastSlot"/>. Call it once.
    /// </summary>
    /// <exception cref="MemberStartupException">An entry can't be applied. The message names its slot.</exception>
    public KvBackup Export(CancellationToken cancellation) => new(Replay(cancellation).PinView(), _lineage);

    /// <summary>Applies the entries and returns the state at <see cref="LastSlot"/>. Call it once.</summary>
    internal KvStateMachine Replay(CancellationToken cancellation)
    {
        try
        {
            foreach (var batch in Entries)
            {
                cancellation.ThrowIfCancellationRequested();
                ApplyFailedException.ApplyOrThrow(_state, batch);
            }
        }
        catch (ApplyFailedException e)
        {
            throw new MemberStartupException(e.Message);
        }

        return _state;
    }
}
