using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// The whole state after a slot, immutable. Readers evaluate requests on it without locks, while writes go on.
/// </summary>
public sealed class KvView
{
    private readonly MvccReader _reader;

    private readonly ImmutableSortedDictionary<ulong, MemberAttributes> _members;
    private readonly ImmutableSortedSet<AlarmInfo> _alarms;
    private readonly UInt128 _sum;

    internal KvView(KvState state)
    {
        var store = state.Store;
        _reader = store.Reader;
        _members = state.Members;
        _alarms = state.ActiveAlarms;
        RaisedAlarms = state.Alarms;
        Cluster = state.Cluster;
        UsedBytes = state.Quota.UsedBytes;
        CompactedBytes = store.CompactedBytes;
        _sum = store.Sum + store.Leases.Sum + state.Auth.Sum;
        Auth = state.Auth;
        Leases = store.Leases.Table;
        NextLeaseDeadline = state.Alarms.IsUp(AlarmKind.Corrupt) ? null : store.Leases.NextDeadline;
        History = store.History.View;
        WallClockUnixMs = store.WallClockUnixMs;
        DataBytes = store.DataBytes;
        HistoryBytes = store.HistoryBytes;
        HoldsCompacted = store.HasToTrim(long.MaxValue);
        Sessions = state.Sessions.Freeze();
        Term = state.Term;
        AppliedSlot = state.Slot;
        LogTime = state.LogTime;
    }

    /// <summary>Revision of the last change; 1 when nothing was ever written.</summary>
    public long Revision => _reader.Revision;

    /// <summary>Lowest revision that can be read; −1 before the first compaction.</summary>
    public long CompactRevision => _reader.CompactRevision;

    /// <summary>Highest ballot round of the log so far.</summary>
    public ulong Term { get; }

    /// <summary>Last slot applied.</summary>
    public long AppliedSlot { get; }

    /// <summary>Log time: elapsed time as the leaders counted it.</summary>
    public TimeSpan LogTime { get; }

    /// <summary>
    /// Earliest deadline of a key lease in log time; null when there is none, or when leases do not end because the
    /// alarm Corrupt is up.
    /// </summary>
    public TimeSpan? NextLeaseDeadline { get; }

    /// <summary>What members have published, by member id.</summary>
    public IReadOnlyDictionary<ulong, MemberAttributes> Members => _members;

    /// <summary>Alarms that are up, by member and kind.</summary>
    public IReadOnlyList<AlarmInfo> Alarms => _alarms;

    /// <summary>The replicated settings: feature level, quota and retention.</summary>
    public ClusterMetadata Cluster { get; }

    /// <summary>The size in bytes of live keys, leases and readable history. It is equal on all nodes.</summary>
    public long UsedBytes { get; }

    /// <summary>Users and roles, and what callers may do by them.</summary>
    public AuthState Auth { get; }

    /// <summary>Rough size of the live keys in bytes.</summary>
    public long DataBytes { get; }

    /// <summary>
    /// Rough size in bytes of all versions held, live ones included. Nodes free compacted versions at their own pace,
    /// so it may differ between them.
    /// </summary>
    public long HistoryBytes { get; }

    /// <summary>
    /// Whether this node still holds versions that compaction made unreadable. It frees them in slices, and not while a
    /// snapshot or backup pins them.
    /// </summary>
    public bool HoldsCompacted { get; }

    /// <summary>
    /// Checksum of the live keys, leases, users, roles, tokens and counters. It is kept up to date with every change,
    /// so reading it costs nothing. Equal on all nodes that have applied the same slot. Only
    /// <see cref="ComputeDigest"/> covers the rest of the state.
    /// </summary>
    public UInt128 Checksum => StateHash.Of(_sum, Revision, CompactRevision, LogTime.Ticks, DataBytes);

    /// <summary>The leader's wall clock at the last batch.</summary>
    internal long WallClockUnixMs { get; }

    /// <inheritdoc cref="KvState.Alarms"/>
    internal ImmutableSortedSet<AlarmInfo> RaisedAlarms { get; }

    /// <inheritdoc cref="MvccStore.CompactedBytes"/>
    internal long CompactedBytes { get; }

    internal MvccReader Reader => _reader;

    internal KeyNode? Root => _reader.Root;

    internal TrimMark Trim => _reader.Trim;

    internal HistoryView History { get; }

    internal ImmutableSortedDictionary<ulong, ClientSession> Sessions { get; }

    internal ImmutableSortedDictionary<long, KeyLease> Leases { get; }

    /// <summary>
    /// Revision of the last change of a key in <paramref name="range"/>. Compaction forgets deletions, so it is never
    /// below the compact revision; 0 when nothing is known.
    /// </summary>
    public long LastChange(in KeyRange range) =>
        Math.Max(KeyTree.Newest(Root, range.ToInner()), Math.Max(0, CompactRevision));

    /// <summary>Returns whether an alarm of a kind is up for any member.</summary>
    public bool HasAlarm(AlarmKind kind) => _alarms.IsUp(kind);

    /// <summary>The live version of a key with its space, or null.</summary>
    internal KeyVersion? Find(byte[] key) => KeyTree.Find(Root, key) is { IsTombstone: false } live ? live : null;

    /// <inheritdoc cref="MvccReader.LiveUnder"/>
    internal List<KeyVersion> Under(byte[] prefix) => _reader.LiveUnder(prefix);

    /// <summary>Whether the caller may run <paramref name="command"/>, judged by this state.</summary>
    public KvErrorCode Check(Caller? caller, KvCommand command) =>
        command.Check(new Authorisation(Auth, Leases, caller));

    /// <summary>
    /// Whether the caller has <paramref name="access"/> to all keys of a lease. Any known caller has it to a lease that
    /// does not exist.
    /// </summary>
    public KvErrorCode CheckLease(Caller? caller, long id, Access access) =>
        new Authorisation(Auth, Leases, caller).CheckLease(id, access);

    /// <summary>The key lease <paramref name="id"/>, or null when there is none.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="logTime">The log time to count the remaining time from; null = this view's.</param>
    public LeaseInfo? Lease(long id, TimeSpan? logTime = null)
    {
        if (!Leases.TryGetValue(id, out var lease) || lease.Ending != LeaseEnding.Delete)
        {
            return null;
        }

        var keys = lease
            .Keys.Where(key => key[0] == (byte)KeySpace.User)
            .Select(key => (ReadOnlyMemory<byte>)key.AsMemory(1));
        var remaining = (lease.Deadline - (logTime ?? LogTime)).Ticks / TimeSpan.TicksPerSecond;
        return new LeaseInfo(id, lease.TtlSeconds, remaining, [.. keys]);
    }

    /// <summary>
    /// The result that the client session remembers for a request; null when the request was not applied up to here, or
    /// its answer was acknowledged.
    /// </summary>
    /// <param name="clientId">The client session.</param>
    /// <param name="requestNumber">Number in the session.</param>
    public KvResult? RememberedResult(ulong clientId, long requestNumber) =>
        Sessions.TryGetValue(clientId, out var session) ? session.Find(requestNumber) : null;

    /// <summary>Ids of all key leases in ascending order.</summary>
    public IReadOnlyList<long> LeaseIds() =>
        [.. Leases.Values.Where(lease => lease.Ending == LeaseEnding.Delete).Select(lease => lease.Id)];

    /// <summary>
    /// Hash of all versions that can be read from the compact revision through <paramref name="revision"/> (0 =
    /// newest). Equal on all nodes for the same two revisions. Reads the whole state.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> (also when a newer compaction overtook the walk: take a newer view) or
    /// <see cref="KvErrorCode.FutureRevision"/>.
    /// </exception>
    public (uint Hash, long CompactRevision, long HashRevision) HashKv(long revision)
    {
        var error = _reader.Check(revision);
        if (error != KvErrorCode.None)
        {
            throw new KvException(error, compactRevision: error == KvErrorCode.Compacted ? CompactRevision : 0);
        }

        if (revision <= 0)
        {
            revision = Revision;
        }

        var hash = KvHash.Compute(this, revision);
        Trim.ThrowIfTrimmed(CompactRevision);
        return (hash, CompactRevision, revision);
    }

    /// <summary>
    /// SHA-256 over the whole state. Equal on all nodes that have applied the same log, however much compacted memory
    /// each has freed. Reads the whole state, so it is too slow for the hot path.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/>: a newer compaction overtook this view. Take a newer one.
    /// </exception>
    public byte[] ComputeDigest() => StateDigest.Compute(this);
}
