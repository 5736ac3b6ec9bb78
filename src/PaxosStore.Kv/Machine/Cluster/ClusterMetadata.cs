using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Machine;

/// <summary>The settings that one member publishes.</summary>
/// <param name="SupportedLevel">The highest feature level that the member understands.</param>
/// <param name="StoredLevel">The level that its data directory requires. Older programs reject the directory.</param>
/// <param name="QuotaBytes">The quota; 0 for none.</param>
/// <param name="Retention">The retention.</param>
public readonly record struct PublishedSettings(
    int SupportedLevel,
    int StoredLevel,
    long QuotaBytes,
    Retention Retention
)
{
    /// <summary>Gets the memory that the member has for the state; 0 for no limit.</summary>
    public long MemoryBytes { get; init; }

    internal static PublishedSettings Read(ref ByteReader reader) =>
        new(reader.Int(), reader.Int(), reader.Signed(), Retention.Read(ref reader)) { MemoryBytes = reader.Signed() };

    internal void Write(ByteWriter writer)
    {
        writer.Signed(SupportedLevel).Signed(StoredLevel).Signed(QuotaBytes);
        Retention.Write(writer);
        writer.Signed(MemoryBytes);
    }
}

/// <summary>The settings that are in effect on all members.</summary>
/// <param name="FeatureLevel">The cluster uses no command or format above this level. It never decreases.</param>
/// <param name="QuotaBytes">The smallest quota of the voters; 0 for none.</param>
/// <param name="QuotaMember">The voter with the smallest quota, which the NOSPACE alarm reports.</param>
/// <param name="Retention">The longest retention that a voter has set, or the default.</param>
public readonly record struct ClusterSettings(int FeatureLevel, long QuotaBytes, ulong QuotaMember, Retention Retention)
{
    /// <summary>Gets the least memory that a voter has for the state; 0 for no limit.</summary>
    public long MemoryBytes { get; init; }

    /// <summary>Gets the voter with the least memory.</summary>
    public ulong MemoryMember { get; init; }

    /// <summary>Gets both limits. The quota bounds the memory too.</summary>
    public Footprint Limit
    {
        get
        {
            var quota = QuotaBytes > 0 ? QuotaBytes : long.MaxValue;
            return new Footprint(quota, MemoryBytes > 0 ? Math.Min(MemoryBytes, quota) : quota);
        }
    }

    internal static ClusterSettings Read(ref ByteReader reader) =>
        new(reader.Int(), reader.Signed(), reader.Fixed64(), Retention.Read(ref reader))
        {
            MemoryBytes = reader.Signed(),
            MemoryMember = reader.Fixed64(),
        };

    internal void Write(ByteWriter writer)
    {
        writer.Signed(FeatureLevel).Signed(QuotaBytes).Fixed64(QuotaMember);
        Retention.Write(writer);
        writer.Signed(MemoryBytes).Fixed64(MemoryMember);
    }
}

/// <summary>The incarnation and the replicated settings of a cluster, and whether its store is full.</summary>
public sealed record ClusterMetadata
{
    /// <summary>Stands for the incarnation of an etcd cluster, which has none. Real incarnations are odd.</summary>
    public const ulong ForeignIncarnation = 2;

    /// <summary>
    /// Stands for <see cref="DataVersion.Format1"/> in stored bytes. The formats of feature level 1 have no field for
    /// that version, so they hold it as the published settings of this ID, which no member has.
    /// </summary>
    internal const ulong Format1Id = 0x666F_726D_6174_2D31;

    private static readonly PublishedSettings Unpublished = new(FeatureLevel.Initial, FeatureLevel.Initial, 0, default);

    internal static ClusterMetadata Initial { get; } = new();

    /// <summary>
    /// A random value that is new at each bootstrap and each restore, and part of every ID that the store generates. It
    /// is 0 until the first client session opens, which precedes every command.
    /// </summary>
    public ulong Incarnation { get; internal init; }

    /// <summary>The incarnation that this store was migrated from, whose signed tokens stay valid; or 0.</summary>
    public ulong MigratedFrom { get; internal init; }

    /// <summary>The incarnation that a migration passes on to the next store.</summary>
    internal ulong LastIncarnation => Incarnation != 0 ? Incarnation : MigratedFrom;

    /// <summary>The ID of the last restore that replaced the data of the running store; or 0.</summary>
    public ulong RestoreId { get; internal init; }

    /// <summary>
    /// The lowest index that a blocking query of the Consul API reports. Any result may have changed at this revision,
    /// by a restore or by a migration from Consul.
    /// </summary>
    public long IndexFloor { get; internal init; }

    /// <summary>
    /// The revision before which no history counts, also not in a member's files. A restore and an erasure raise it.
    /// </summary>
    public long HistoryStart { get; internal init; }

    /// <summary>The slot of the last <see cref="EraseHistoryCommand"/>; or 0.</summary>
    public long ErasedAtSlot { get; internal init; }

    /// <summary>
    /// Identifies the history since <see cref="HistoryStart"/>. Another store may have had the same revisions.
    /// </summary>
    public ulong HistoryId => BitMixer.Mix(Incarnation ^ BitMixer.Mix((ulong)ErasedAtSlot));

    /// <summary>The phase of a migration into or out of this store.</summary>
    public MigrationPhase Migration { get; internal init; }

    /// <summary>Whether a migration keeps the store from serving clients; see <see cref="MigrationPhase"/>.</summary>
    public bool IsSuspended => Migration is MigrationPhase.Waiting or MigrationPhase.Copied or MigrationPhase.Retired;

    /// <summary>The newest membership changes, restores and alarms, oldest first.</summary>
    public ImmutableArray<ClusterEvent> Timeline { get; internal init; } = [];

    /// <summary>The members of earlier generations that are not known to be fenced.</summary>
    public ImmutableArray<FormerMember> FormerMembers { get; internal init; } = [];

    /// <summary>The settings in effect.</summary>
    public ClusterSettings Settings { get; internal init; } = new() { FeatureLevel = FeatureLevel.Initial };

    /// <summary>
    /// Whether the voters' settings have taken effect. They have not in a cluster that was just bootstrapped, empty or
    /// from a backup.
    /// </summary>
    public bool IsConfigured => Settings != new ClusterSettings { FeatureLevel = Settings.FeatureLevel };

    /// <summary>How far the data is migrated.</summary>
    public DataVersion DataVersion { get; internal init; } = DataVersion.Format2;

    /// <summary>The rules that all commands follow now.</summary>
    internal LevelRules Rules =>
        DataVersion == DataVersion.Format1 ? LevelRules.Format1 : LevelRules.Of(Settings.FeatureLevel);

    /// <summary>The published settings, by member ID.</summary>
    public ImmutableSortedDictionary<ulong, PublishedSettings> Published { get; internal init; } =
        ImmutableSortedDictionary<ulong, PublishedSettings>.Empty;

    /// <summary>Whether the store is full because of the limit of memory, and not because of the quota.</summary>
    public bool LacksMemory => RequiredFree.MemoryBytes > 0;

    /// <summary>
    /// The free space or memory that a full store needs before its alarm ends; zero if it is not full.
    /// </summary>
    internal Footprint RequiredFree { get; init; }

    /// <summary>
    /// Whether the store was restored, and has yet to move its revision past those of earlier stores.
    /// </summary>
    public bool AwaitsRevisionJump { get; internal init; }

    /// <summary>
    /// How far a migration or a bump has put the revision ahead of the <see cref="RevisionClock"/>. Backups carry it,
    /// so that all later restores use the same clock.
    /// </summary>
    internal long ClockLead { get; init; }

    internal bool IsFull => RequiredFree.Bytes > 0 || LacksMemory;

    internal bool IsInitial =>
        LastIncarnation == 0
        && Settings == Initial.Settings
        && DataVersion == DataVersion.Format2
        && Published.IsEmpty
        && !IsFull
        && !AwaitsRevisionJump
        && ClockLead == 0
        && Timeline.IsEmpty
        && FormerMembers.IsEmpty
        && (RestoreId, IndexFloor, HistoryStart, ErasedAtSlot, Migration) is (0, 0, 0, 0, MigrationPhase.None);

    /// <summary>Returns the highest feature level that all <paramref name="members"/> understand.</summary>
    public int SupportedLevel(IEnumerable<ulong> members) => CommonLevel(members, member => member.SupportedLevel);

    /// <summary>
    /// Computes the cluster settings from the settings that <paramref name="members"/> have published.
    /// </summary>
    public ClusterSettings Combine(ImmutableArray<ulong> members)
    {
        var combined = new ClusterSettings { FeatureLevel = CommonLevel(members, member => member.StoredLevel) };
        foreach (var id in members.Order())
        {
            var member = Published.GetValueOrDefault(id, Unpublished);
            if (member.QuotaBytes > 0 && (combined.QuotaBytes == 0 || member.QuotaBytes < combined.QuotaBytes))
            {
                combined = combined with { QuotaBytes = member.QuotaBytes, QuotaMember = id };
            }

            if (member.MemoryBytes > 0 && (combined.MemoryBytes == 0 || member.MemoryBytes < combined.MemoryBytes))
            {
                combined = combined with { MemoryBytes = member.MemoryBytes, MemoryMember = id };
            }
        }

        var published = members.Where(Published.ContainsKey).Select(id => Published[id].Retention);
        return combined with { Retention = Retention.Combine(published) };
    }

    /// <summary>
    /// Returns whether this cluster may take the data of another. Its members may still run, or return to, a version of
    /// its own level, which would misread the data of a higher one.
    /// </summary>
    internal bool CanTakeDataOf(ClusterMetadata source) => source.Settings.FeatureLevel <= Settings.FeatureLevel;

    /// <summary>
    /// Returns the metadata for a restored cluster, which inherits the feature level and the clock lead.
    /// </summary>
    internal ClusterMetadata ForNewCluster() =>
        new()
        {
            Settings = new() { FeatureLevel = Settings.FeatureLevel },
            ClockLead = ClockLead,
        };

    /// <summary>Returns the metadata without some of the <see cref="FormerMembers"/>.</summary>
    internal ClusterMetadata Without(Predicate<FormerMember> isGone) =>
        this with
        {
            FormerMembers = FormerMembers.RemoveAll(isGone),
        };

    /// <summary>Returns the metadata after a restore into the running store, with a new incarnation.</summary>
    /// <remarks>The data may come from any release, so its migrations run again.</remarks>
    internal ClusterMetadata AfterRestore(RestoreOffer offer, ulong migratedFrom) =>
        this with
        {
            Incarnation = BitMixer.Mix(Incarnation ^ BitMixer.Mix(offer.Id)) | 1,
            MigratedFrom = offer.IsMigration ? migratedFrom : 0,
            RestoreId = offer.Id,
            DataVersion = DataVersion > DataVersion.Format2 ? DataVersion.Format2 : DataVersion,
            Migration = (offer.IsMigration, IsSuspended) switch
            {
                (true, _) => MigrationPhase.Copied,
                (false, true) => MigrationPhase.None,
                (false, false) => Migration,
            },
        };

    internal static ClusterMetadata Read(ref ByteReader reader)
    {
        var incarnation = reader.Fixed64();
        var settings = ClusterSettings.Read(ref reader);
        var requiredFree = new Footprint(reader.Signed(), reader.Signed());
        var published = Initial.Published;
        for (var count = reader.Count(); count > 0; count--)
        {
            published = published.SetItem(reader.Fixed64(), PublishedSettings.Read(ref reader));
        }

        return new ClusterMetadata
        {
            Incarnation = incarnation,
            MigratedFrom = reader.Fixed64(),
            AwaitsRevisionJump = reader.Flag(),
            ClockLead = reader.Signed(),
            RestoreId = reader.Fixed64(),
            IndexFloor = reader.Signed(),
            Migration = reader.Enum<MigrationPhase>(),
            HistoryStart = reader.Signed(),
            ErasedAtSlot = reader.Signed(),
            Timeline = reader.List(ClusterEvent.Read),
            FormerMembers = reader.List(FormerMember.Read),
            DataVersion =
                reader.Remaining > 0 ? reader.Enum<DataVersion>()
                : published.ContainsKey(Format1Id) ? DataVersion.Format1
                : DataVersion.Format2,
            Settings = settings,
            RequiredFree = requiredFree,
            Published = published.Remove(Format1Id),
        };
    }

    internal void Write(ByteWriter writer)
    {
        var published = DataVersion == DataVersion.Format1 ? Published.SetItem(Format1Id, default) : Published;
        Settings.Write(writer.Fixed64(Incarnation));
        writer.Signed(RequiredFree.Bytes).Signed(RequiredFree.MemoryBytes).Unsigned((uint)published.Count);
        foreach (var (id, member) in published)
        {
            member.Write(writer.Fixed64(id));
        }

        writer
            .Fixed64(MigratedFrom)
            .Flag(AwaitsRevisionJump)
            .Signed(ClockLead)
            .Fixed64(RestoreId)
            .Signed(IndexFloor)
            .Byte((byte)Migration);
        writer.Signed(HistoryStart).Signed(ErasedAtSlot);
        writer.List(Timeline, static (writer, happened) => happened.Write(writer));
        writer.List(FormerMembers, FormerMember.Write);

        // Only level 3 records a later version. Below it, older members must be able to read this record.
        if (DataVersion > DataVersion.Format2)
        {
            writer.Byte((byte)DataVersion);
        }
    }

    private int CommonLevel(IEnumerable<ulong> members, Func<PublishedSettings, int> level)
    {
        var levels = members.Select(id => level(Published.GetValueOrDefault(id, Unpublished)));
        return Math.Max(Settings.FeatureLevel, levels.DefaultIfEmpty().Min());
    }
}
