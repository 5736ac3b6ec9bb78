using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Text;
using Akka.Actor;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Retired;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>The log of a stopped member, from a snapshot on. Damage matters only where it hides a slot.</summary>
public sealed class OfflineLog : IDisposable
{
    private const int MaxNamedKeys = 100;

    private readonly SnapshotSurvey _snapshots;
    private readonly KvStateMachine _state;
    private readonly ValueFiles _values;
    private readonly Member[] _members;

    private OfflineLog(SnapshotSurvey snapshots, ValueFiles values, LogOutline log, long lastSlot, JournalSource source)
    {
        _snapshots = snapshots;
        _state = snapshots.State ?? new KvStateMachine();
        _values = values;

        // The export lists the old members, so that a recovered cluster can find and fence them. Include those of a
        // membership change that this member has only voted for, because the others may have chosen it.
        _members = [.. log.LatestSeen.Members, .. log.Members.Members];
        Entries = log.ReadBatches(new Slot(lastSlot), source);
        LastSlot = lastSlot;
        ChosenSlot = Math.Max(log.Chosen.Number, _state.View.AppliedSlot);
        MissingSlot = log.MissingSlot?.Number;
    }

    /// <summary>The entries after the snapshot, oldest first. Each enumeration reads them from the files.</summary>
    public IEnumerable<LogBatch> Entries { get; }

    /// <summary>The slot of the last entry, or of the snapshot if there is none.</summary>
    public long LastSlot { get; }

    /// <summary>The last slot recorded as chosen. Later entries are this member's votes.</summary>
    public long ChosenSlot { get; }

    /// <summary>The first chosen slot after the snapshot that the journal has lost; null if there is none.</summary>
    public long? MissingSlot { get; }

    /// <summary>Describes damage to the journal; null if none was found.</summary>
    public string? Damage { get; private init; }

    /// <summary>The cluster, as the identity file names it; null if that file is lost.</summary>
    public Generation? Generation { get; private init; }

    /// <summary>The cluster and its members, as <see cref="Export"/> has written them into the backup.</summary>
    public BackupOrigin? Origin { get; private set; }

    /// <summary>Describes what <see cref="Export"/> has left out for damaged values; null if nothing.</summary>
    public string? Loss { get; private set; }

    private string? Token { get; init; }

    private Member? Self { get; init; }

    private bool HasJournal { get; init; }

    /// <summary>The directory, if it has format 1.</summary>
    private string? Format1Directory { get; init; }

    private ulong ClusterId { get; init; }

    private ActorSystem? Database { get; init; }

    private IEnumerable<JournalWrite> Writes { get; init; } = [];

    /// <summary>Reads a data directory up to a slot. Modifies no file.</summary>
    /// <param name="settings">The directory, and the database of its journal.</param>
    /// <param name="through">The last slot to read.</param>
    /// <param name="skipsMissing">Whether the log goes on after <see cref="MissingSlot"/>.</param>
    /// <exception cref="MemberStartupException">
    /// The directory is in use, needs a higher feature level, or has no state at or before the slot.
    /// </exception>
    /// <exception cref="FormatException">A file has a valid checksum but an unsupported format.</exception>
    public static OfflineLog Read(MemberSettings settings, long through, bool skipsMissing = false) =>
        Read(settings.DataDirectory, through, maxSnapshot: through, skipsMissing, settings);

    /// <summary>
    /// Returns why the log can't become a new cluster, or null. That cluster keeps no promise of the old one, so damage
    /// matters only where it hides data.
    /// </summary>
    public string? FindObstacleToRecovery() =>
        this switch
        {
            { MissingSlot: { } slot } =>
                $"its journal lacks slot {slot}, and only 'paxosctl offline export' can save a part",
            { LastSlot: 0 } => "it has never received the cluster's data",
            { HasJournal: false } => "its journal is missing, and only 'paxosctl offline export' can save a part",
            _ => null,
        };

    /// <summary>
    /// Returns the request that makes a single-member cluster from the export. Call it after the export.
    /// </summary>
    /// <param name="revisionBump">See <see cref="RestoreRequest.RevisionBump"/>.</param>
    /// <param name="keptAt">Where this directory will be.</param>
    public RestoreRequest RequestRecovery(long? revisionBump, string keptAt) =>
        new(revisionBump)
        {
            Replaces = true,
            RecoveredFrom = keptAt,
            Token = Token,
            PeerUrl = Self?.Address,
            SurvivorSlot = LastSlot,
            SurvivorVotes = Self?.Kind == MemberKind.Voter && (Damage ?? Loss) is null && Generation is not null,
        };

    /// <summary>Closes the connection to the journal's database.</summary>
    public void Dispose()
    {
        _values.Dispose();
        Database?.Dispose();
    }

    /// <summary>Reads a data directory up to a slot, starting from a snapshot no newer than another slot.</summary>
    internal static OfflineLog Read(
        string path,
        long through,
        long maxSnapshot = long.MaxValue,
        bool skipsMissing = false,
        MemberSettings? settings = null
    )
    {
        using var directory = DataDirectory.Open(path);
        var identity = directory.IdentityStore.Read();
        RequireLevel(identity?.FeatureLevel);
        var isInDatabase = identity is null ? settings?.Sql is not null : identity.Storage == JournalKind.Sql;
        var database = isInDatabase ? OpenDatabase(settings) : null;
        try
        {
            var journal = database is null
                ? OpenFiles(path, identity?.Extent.DeletedThrough ?? 0)
                : OpenRows(database, identity?.Owner ?? FindOwner(directory, settings!.Sql!, database));
            return Read(directory, identity, journal, through, Math.Min(through, maxSnapshot), skipsMissing, database);
        }
        catch
        {
            database?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// A later level may change the effect of a command that this version can decode. A replay would then export a
    /// state that the cluster never had. The identity file may be lost, so the level of the state is checked too.
    /// </summary>
    private static void RequireLevel(int? level)
    {
        if (level > FeatureLevel.Latest)
        {
            throw new MemberStartupException(
                $"the directory needs feature level {level}, but this program supports only level "
                    + $"{FeatureLevel.Latest}: use the paxosctl of the version that wrote it, or a newer one"
            );
        }
    }

    // The Native AOT build has no SQL storage. IsDynamicCodeSupported is a constant false there, which lets the
    // compiler trim the ActorSystem from the executable.
    private static ActorSystem? OpenDatabase(MemberSettings? settings) =>
        RuntimeFeature.IsDynamicCodeSupported && settings?.Sql is { } sql
            ? DatabaseSurvey.Open(settings, sql)
            : throw new MemberStartupException(
                "this member keeps its journal in a database: name the member's configuration in --config-file, or set "
                    + "PAXOSSTORE_STORAGE_CONNECTION and PAXOSSTORE_STORAGE_PROVIDER as for the member"
            );

    private static (JournalContents, JournalSource) OpenFiles(string path, long deletedThrough)
    {
        var files = DataDirectory.GetJournalPath(path);
        return (
            JournalContents.ReadFiles(files, deletedThrough, isRescue: true),
            JournalContents.OpenFiles(files, isRescue: true)
        );
    }

    private static (JournalContents, JournalSource) OpenRows(ActorSystem database, MemberIdentity owner) =>
        RuntimeFeature.IsDynamicCodeSupported
            ? (JournalReader.ReadAsync(database, owner).GetAwaiter().GetResult(), JournalReader.Open(database, owner))
            : throw new UnreachableException();

    /// <summary>Finds the journal of a directory that has lost its identity file, by the ID in its snapshots.</summary>
    private static MemberIdentity FindOwner(DataDirectory directory, IJournalDatabase sql, ActorSystem database)
    {
        var ids = new SnapshotFiles(directory.SnapshotPath, directory.Values, NullLogger.Instance)
            .List()
            .Select(snapshot => snapshot.DirectoryId)
            .ToList();
        var journals = sql.OpenTable(database.Settings.Config).ListAsync().GetAwaiter().GetResult();
        var owners = journals.Select(journal => journal.Owner).OfType<MemberIdentity>();
        return owners.Where(owner => ids.Count == 0 || ids.Contains(owner.DirectoryId)).ToList() is [var only]
            ? only
            : throw new MemberStartupException(
                $"{directory.Path} has no readable identity file, and nothing else shows which journal in the database "
                    + "is its own: use another member's directory or a backup"
            );
    }

    private static OfflineLog Read(
        DataDirectory directory,
        DirectoryIdentity? identity,
        (JournalContents, JournalSource) opened,
        long through,
        long maxSnapshot,
        bool skipsMissing,
        ActorSystem? database
    )
    {
        var path = directory.Path;
        var (journal, source) = opened;
        var member = identity?.Owner
            ?? (journal.Owners is [var only] ? only : null)
            ?? throw new MemberStartupException(
                $"{path} has no readable identity file: specify the data directory of an existing member"
            );
        if (journal.Owners.Any(owner => owner.DirectoryId != member.DirectoryId))
        {
            throw new MemberStartupException(
                $"{path} lacks its own journal: use another member's directory or a backup"
            );
        }

        // The state reads these files for as long as it is used, so they stay open until the log is disposed.
        var values = new ValueFiles(new ValueDirectory(DataDirectory.GetValuePath(path))) { IsRescuing = true };
        values.Open();
        var files = new SnapshotFiles(directory.SnapshotPath, values, NullLogger.Instance);
        var manifests = files.List().Where(manifest => manifest.Slot <= maxSnapshot);
        var journalBase = journal.Summary.Base?.Through.Number ?? 0;
        var snapshots = SnapshotSurvey
            .Read(files, manifests, member.DirectoryId, NullLogger.Instance)
            .OrIncomplete(files, journalBase)
            .ForRescue(files, journalBase);
        RequireLevel(snapshots.State?.View.Cluster.Settings.FeatureLevel);
        var start = identity?.Start ?? LogBase.Initial(new Configuration([member.Self]));
        var log = new LogOutline(start, journal.Summary, snapshots.LatestSnapshot?.Base);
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

        var loss =
            journal.Summary.LastWrite == 0 ? "the journal is missing"
            : identity is null ? null
            : StartDecision.FindLoss(journal, identity);
        var lastSlot = Math.Min(through, (skipsMissing ? log.LastIntact : log.End).Number);
        return new OfflineLog(snapshots, values, log, lastSlot, source)
        {
            Damage = journal.Damage ?? loss,
            HasJournal = journal.Summary.LastWrite > 0,
            Generation = identity?.Generation,
            ClusterId = member.ClusterId,
            Format1Directory = identity is { IsFormat1: true } ? path : null,
            Token = identity?.Token,
            Self = log.Members.Find(member.Self),
            Database = database,
            Writes = database is null
                ? JournalContents.SalvageFiles(DataDirectory.GetJournalPath(path))
                : JournalContents.ReadBackwards(source, journal.Summary.LastWrite),
        };
    }

    /// <summary>
    /// Applies the entries and returns a backup of the state at <see cref="LastSlot"/>. Call it once.
    /// </summary>
    /// <exception cref="MemberStartupException">An entry can't be applied. The message names its slot.</exception>
    public KvBackup Export(CancellationToken cancellation)
    {
        RepairFromJournal();
        var state = Replay(cancellation);
        Loss = EndRescue(state, _values);

        // Only the identity file records how this cluster descends from earlier ones by recoveries and restores. If
        // that file is lost, the journal still gives the cluster ID, so assume that the cluster was the first.
        var generation = Generation ?? Kv.Machine.Generation.First(ClusterId, unixMs: 0);
        Origin = Origins.Of(generation, _members, state.View);
        return new KvBackup(state.PinView(), Origin);
    }

    /// <summary>Takes damaged values from the journal. A rescue writes no file, so they stay in memory.</summary>
    private void RepairFromJournal()
    {
        var damaged = ValueName.FindAll(_state.View, value => !value.TryCopyTo(new byte[value.Length])).ToList();
        var values = damaged.ToLookup(found => found.Name, found => found.Value);

        // Repair only the values of keys, because a rescue drops the cached results of requests.
        var versions = values.Select(group => group.Key).Where(name => name.Owner == ValueOwner.Version);
        foreach (var (name, bytes) in JournalSearch.Find(Writes, versions, _state.View))
        {
            foreach (var value in values[name])
            {
                value.MoveTo(new RescuedValue(bytes), location: 0);
            }
        }
    }

    /// <summary>Removes the damaged values from a replayed state. Returns a description of the loss, or null.</summary>
    private static string? EndRescue(KvStateMachine state, ValueFiles values)
    {
        var (keys, hasLostHistory) = state.DropDamaged();
        values.IsRescuing = false;
        var names = string.Join(", ", keys.Take(MaxNamedKeys).Select(key => Encoding.UTF8.GetString(key.Span)));
        string?[] losses =
        [
            keys.Count > 0 ? $"damaged values cost the keys {names} ({keys.Count} in all)" : null,
            hasLostHistory ? "the history is left out, because it has a damaged value" : null,
            values.HasToleratedDamage ? "a transaction has read a damaged value, and may have ended otherwise" : null,
        ];
        return string.Join("; ", losses.OfType<string>()) is [_, ..] loss ? loss : null;
    }

    /// <summary>Applies the entries and returns the state at <see cref="LastSlot"/>. Call it once.</summary>
    internal KvStateMachine Replay(CancellationToken cancellation)
    {
        var format1 = Format1Directory is null ? null : Format1Replay.Begin(_state);
        try
        {
            foreach (var batch in Entries)
            {
                cancellation.ThrowIfCancellationRequested();
                _snapshots.Replay(_state, batch);
                RequireLevel(_state.View.Cluster.Settings.FeatureLevel);
                if (format1 is not null)
                {
                    Format1Migration.RequireSameEffect(format1, batch.Slot, Format1Directory!);
                }
            }
        }
        catch (Exception e) when (e is ApplyFailedException or InvariantViolationException)
        {
            throw new MemberStartupException(e.Message);
        }

        return _state;
    }

    private sealed class RescuedValue(ReadOnlyMemory<byte> bytes) : IValueSource
    {
        public bool TryRead(long location, Span<byte> into) => bytes.Span.TryCopyTo(into);

        public void OnDamaged(LargeValue value, long location) =>
            throw new InvalidOperationException("A value has changed in memory.");
    }
}
