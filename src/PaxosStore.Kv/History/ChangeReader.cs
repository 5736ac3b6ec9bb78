using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>
/// Reads the history of a view for one caller. It omits the entries that the caller may not read. Only an administrator
/// sees the catalog, the addresses of other users, and compacted revisions. Every method charges the view's budget, and
/// throws <see cref="KvErrorCode.Compacted"/> if a compaction overtakes it. Compacted revisions come from the member's
/// <see cref="IHistoryStore"/>, which may throw <see cref="KvErrorCode.HistoryGap"/>.
/// </summary>
/// <param name="view">The state.</param>
/// <param name="caller">The caller, who must be valid in this state.</param>
/// <param name="znodeIds">The identities that znode ACLs are checked against, or null to omit all znodes.</param>
public sealed partial class ChangeReader(KvView view, Caller? caller, ImmutableArray<AclId>? znodeIds)
{
    /// <summary>The error for a time for which <see cref="RevisionAt"/> finds no single revision.</summary>
    public const string AmbiguousTime =
        "the time is ambiguous, because a leader's clock went back: find the revision with 'paxosctl changes', and "
        + "specify that";

    /// <summary>
    /// Consul's libraries mark the keys of a semaphore with these flags. The key that lists the holders has no session,
    /// so without this check a revert would take it for ordinary data and bring back old holders.
    /// </summary>
    public const ulong SemaphoreFlags = 0xe0f69a2baa414de0;

    private readonly bool _isAdmin = view.Auth.CheckAdmin(caller) == KvErrorCode.None;
    private readonly ZnodeScope _scope = ZnodeScope.Of(view, caller);

    /// <summary>
    /// Gets whether a list fails with <see cref="KvErrorCode.ZnodesProtected"/> if it would omit a znode. A revert that
    /// is planned from such a list would report success for a part of the tree.
    /// </summary>
    public bool ListsAllOrNothing { get; init; }

    /// <summary>The state whose ACLs count as the present ones. It differs from the view if that is rewound.</summary>
    private KvView Present
    {
        get => field ?? view;
        init;
    }

    /// <summary>Returns a reader that sees everything.</summary>
    public static ChangeReader Unrestricted(KvView view) => new(view, Caller.Member, [AclId.Super]);

    /// <summary>Enumerates the uncompacted revisions that changed selected entries, newest first.</summary>
    /// <param name="filter">The entries.</param>
    /// <param name="sinceUnixMs">The time of the oldest revision to return.</param>
    public IEnumerable<RevisionChange> Newest(EntryFilter filter, long sinceUnixMs = 0)
    {
        var first = view.History.Seek(view.CompactRevision + 1);
        for (var end = EndOf(filter); end > first; )
        {
            var last = At(end - 1);
            var start = end - 1;
            while (start > first && At(start - 1).ModRevision == last.ModRevision)
            {
                start--;
            }

            // Skip a revision that is too old, but keep searching. Times come from the leaders' wall clocks, so one
            // leader with a slow clock would otherwise hide all the revisions before its own.
            if (last.ModifiedAtUnixMs >= sinceUnixMs && Summarize(start, end, filter, maxNames: 0) is { } change)
            {
                yield return change;
            }

            end = start;
        }

        view.Trim.ThrowIfTrimmed(view.CompactRevision);
    }

    /// <summary>Enumerates the later revisions that changed any entry, oldest first.</summary>
    /// <param name="revision">A revision that is not below the compact revision.</param>
    /// <param name="maxNames">The number of names to list for each revision.</param>
    public IEnumerable<RevisionChange> After(long revision, int maxNames)
    {
        var start = view.History.Seek(revision + 1);
        view.Trim.ThrowIfTrimmed(revision);
        while (start < view.History.End)
        {
            var end = view.History.Seek(At(start).ModRevision + 1);
            if (Summarize(start, end, EntryFilter.All, maxNames) is { } change)
            {
                yield return change;
            }

            start = end;
        }
    }

    /// <summary>
    /// Enumerates the versions and deletions of keys or znodes, newest first. The last ones are the versions that were
    /// live at the start of <see cref="Reach"/>.
    /// </summary>
    public IEnumerable<StampedEvent> Versions(EntryFilter filter)
    {
        foreach (var version in FindUncompacted(filter))
        {
            if (Select(version, filter) is { } name)
            {
                var stamped = ToEvent(version, name);
                view.Trim.ThrowIfTrimmed(view.CompactRevision);
                yield return stamped;
            }
        }

        foreach (var stamped in view.CompactRevision > 0 ? PastVersions(filter) : [])
        {
            yield return stamped;
        }

        view.Trim.ThrowIfTrimmed(view.CompactRevision);
    }

    /// <summary>Returns the stamp of the version that a key or a znode had at a revision.</summary>
    public Stamp StampAt(KeySpace space, ReadOnlyMemory<byte> name, long revision) =>
        Find(space, name, revision) is { } version ? StampOf(version) : default;

    /// <summary>Returns when a live key was created, or 0 if that is unknown.</summary>
    public long CreatedAtUnixMs(ReadOnlyMemory<byte> key) =>
        Find(KeySpace.User, key, view.Revision)?.CreatedAtUnixMs ?? 0;

    /// <summary>
    /// Returns the revision that the store had at a time. Returns null if the time is ambiguous: a leader's clock has
    /// gone back, so that some revisions after the time come before others before it.
    /// </summary>
    /// <param name="unixMs">The time.</param>
    /// <param name="nowUnixMs">The present. A revision from the future had a wrong clock, and decides nothing.</param>
    /// <exception cref="KvException"><see cref="KvErrorCode.Compacted"/>: the history begins later.</exception>
    public long? RevisionAt(long unixMs, long nowUnixMs)
    {
        var search = new TimeSearch(unixMs, nowUnixMs);
        SearchPast(search, unixMs);
        for (var position = view.History.Seek(view.CompactRevision); position < view.History.End; position++)
        {
            var version = At(position);
            search.Add(version.ModRevision, version.ModifiedAtUnixMs);
        }

        view.Trim.ThrowIfTrimmed(view.CompactRevision);
        return search switch
        {
            { IsAmbiguous: true } => null,
            { Revision: { } revision } => revision,
            { HasUnknownTime: true } => throw Compacted(),
            _ => Reach.Start <= 1 ? 1 : throw Files.Unreachable(null),
        };
    }

    /// <summary>Like <see cref="SelectPage"/>, for a tool that may wait for the disk.</summary>
    public List<EntryState> List(
        EntryFilter filter,
        long revision,
        ReadOnlyMemory<byte> after = default,
        long maxBytes = long.MaxValue
    ) => SelectPage(filter, revision, after, maxBytes).ConvertAll(entry => entry.Load(BlockingValues.Instance));

    /// <summary>Selects keys or znodes as they were at a revision.</summary>
    /// <param name="filter">The entries.</param>
    /// <param name="revision">The revision.</param>
    /// <param name="after">The last name of the previous page, or nothing for the first page.</param>
    /// <param name="maxBytes">The size after which the page ends.</param>
    /// <returns>The page, which is empty after the last entry.</returns>
    public List<ILoadable<EntryState>> SelectPage(
        EntryFilter filter,
        long revision,
        ReadOnlyMemory<byte> after,
        long maxBytes
    )
    {
        RequireReadable(revision);
        byte[] next = after.IsEmpty ? [] : [.. EntryNames.ToKey(filter.Space!.Value, after) ?? [0xFF], 0];
        return revision < view.CompactRevision
            ? ListPast(filter, revision, next, maxBytes)
            : ListPage(filter, revision, next, end: null, maxBytes);
    }

    /// <summary>Plans to put the selected entries that a revision changed back as they were before it.</summary>
    public ILoadable<RevertPlan> PlanUndo(EntryFilter filter, long revision)
    {
        RequireReadable(revision - 1);
        var space = filter.Space!.Value;
        var (reader, names) =
            revision <= view.CompactRevision ? RewindChange(filter, revision) : (this, GetChanged(filter, revision));
        var then = revision - 1;
        var before = new List<ILoadable<EntryState>>();
        var now = new List<ILoadable<EntryState>>();
        foreach (var name in names)
        {
            // Skip the entry unless the caller may read both versions. An unreadable old version would look like a
            // missing one, and the undo would delete the entry instead of restoring it.
            if (reader.MayReadAt(space, name, then) && MayReadAt(space, name, view.Revision))
            {
                before.AddRange(reader.FindState(filter, name, then));
                now.AddRange(FindState(filter, name, view.Revision));
            }
        }

        view.Trim.ThrowIfTrimmed(Math.Max(then, view.CompactRevision));
        return new SelectedUndo(space, before, now);
    }

    /// <summary>Returns the parts of ranges from a key on.</summary>
    private static IEnumerable<KeyRange> From(KeyRange[] ranges, byte[] next) =>
        from range in ranges
        let isBegun = range.Start.Span.SequenceCompareTo(next) < 0
        where !isBegun || range.Contains(next)
        select isBegun ? range with { Start = next } : range;

    private List<ILoadable<EntryState>> ListPage(
        EntryFilter filter,
        long revision,
        byte[] next,
        byte[]? end,
        long maxBytes
    )
    {
        var page = new PageCollector(this, filter, revision, end, maxBytes);
        foreach (var range in From(EntryNames.RangesOf(filter), next))
        {
            if (!KeyTree.Walk(view.Root, range, revision, ref page))
            {
                break;
            }
        }

        view.Trim.ThrowIfTrimmed(revision);
        return page.Entries;
    }

    /// <summary>Enumerates at least the uncompacted versions of the selected entries, newest first.</summary>
    private IEnumerable<KeyVersion> FindUncompacted(EntryFilter filter)
    {
        if (filter.IsPrefix)
        {
            var first = view.History.Seek(view.CompactRevision + 1);
            for (var position = EndOf(filter) - 1; position >= first; position--)
            {
                yield return At(position);
            }

            yield break;
        }

        var version = EntryNames.ToKey(filter.Space!.Value, filter.Name) is { } key
            ? KeyTree.Find(view.Root, key)
            : null;
        for (; version?.ModRevision > view.CompactRevision; version = version.Previous)
        {
            view.Reader.ChargeVisits(1);
            yield return version;
        }
    }

    private List<ReadOnlyMemory<byte>> GetChanged(EntryFilter filter, long revision)
    {
        var names = new List<ReadOnlyMemory<byte>>();
        var seen = new HashSet<byte[]>(ReferenceEqualityComparer.Instance);
        var end = view.History.Seek(revision + 1);
        for (var position = view.History.Seek(revision); position < end; position++)
        {
            // All versions of a key share one byte array, so comparing references finds a key that changed twice.
            var version = At(position);
            if (seen.Add(version.Key) && Select(version, filter) is { } name)
            {
                names.Add(name);
            }
        }

        return names;
    }

    private bool MayReadAt(KeySpace space, ReadOnlyMemory<byte> name, long revision) =>
        Find(space, name, revision) is not { } found || MayRead(found);

    private SelectedEntry[] FindState(EntryFilter filter, ReadOnlyMemory<byte> name, long revision) =>
        Find(filter.Space!.Value, name, revision) is { } found && ToState(found, filter, revision) is { } entry
            ? [entry]
            : [];

    private KvException Compacted() =>
        new(KvErrorCode.Compacted, compactRevision: Math.Max(view.CompactRevision, view.Trim.Through));

    private void RequireReadable(long revision)
    {
        if (revision > view.Revision)
        {
            throw new KvException(KvErrorCode.FutureRevision);
        }

        if (revision < Math.Max(1, view.CompactRevision) && revision < Reach.Start)
        {
            throw Files.Unreachable(revision);
        }
    }

    private KeyVersion At(long position)
    {
        view.Reader.ChargeVisits(1);
        return view.History[position] ?? throw Compacted();
    }

    private KeyVersion? Find(KeySpace space, ReadOnlyMemory<byte> name, long revision) =>
        EntryNames.ToKey(space, name) is { } key ? KeyTree.Find(view.Root, key)?.LiveAt(revision) : null;

    /// <summary>Returns the position after the last event that the filter can select.</summary>
    private long EndOf(EntryFilter filter)
    {
        var last = filter.Space switch
        {
            null => view.Revision,
            KeySpace.User => view.LastChange(filter.Range),
            { } space => view.LastChange(KeyRange.Prefix(default) with { Space = space }),
        };
        return view.History.Seek(last + 1);
    }

    private RevisionChange? Summarize(long start, long end, EntryFilter filter, int maxNames)
    {
        var sum = default(ChangeSum);
        ImmutableArray<ReadOnlyMemory<byte>> names = [];
        for (var position = start; position < end; position++)
        {
            var version = At(position);
            if (Select(version, filter) is { } name)
            {
                sum.Add(version, name);
                names = names.Length < maxNames ? names.Add(name) : names;
            }
        }

        return sum.First is { } first ? ToChange(sum, view.AuthorOf(first)) with { Names = names } : null;
    }

    private RevisionChange ToChange(in ChangeSum sum, Author? author)
    {
        view.Reader.Budget?.Charge(MemoryFactors.ChangeBytes + sum.Prefix.Length, 0);
        var stamp = StampOf(sum.First!.ModifiedAtUnixMs, author);
        return new RevisionChange(sum.First.ModRevision, stamp, sum.Space, sum.Prefix)
        {
            Created = sum.Created,
            Changed = sum.Changed,
            Deleted = sum.Deleted,
        };
    }

    /// <summary>Returns the name of a selected version that the caller may read; otherwise, null.</summary>
    private ReadOnlyMemory<byte>? Select(KeyVersion version, EntryFilter filter) =>
        Match(version, filter) is { } name && MayRead(version) ? name : default(ReadOnlyMemory<byte>?);

    private ReadOnlyMemory<byte>? Match(KeyVersion version, EntryFilter filter)
    {
        if ((filter.Space is { } space && space != version.Space) || !filter.MatchesKind(version))
        {
            return null;
        }

        view.Reader.Budget?.Charge(0, version.Key.Length);
        return EntryNames.Of(version) is { } name && filter.Matches(name.Span) ? name : default(ReadOnlyMemory<byte>?);
    }

    private bool MayRead(KeyVersion version) =>
        version.Space switch
        {
            KeySpace.Znodes when _scope != ZnodeScope.All && !_scope.Contains(ZnodeKeys.GetPath(version.Key)) => false,
            KeySpace.Znodes => znodeIds is { } ids && (ids.Contains(AclId.Super) || MayReadZnode(version, ids)),
            _ when _isAdmin => true,
            KeySpace.User => view.Auth.Check(caller, Access.Read, KeyRange.SingleKey(version.Name)) == KvErrorCode.None,
            _ => false,
        };

    private bool MayReadZnode(KeyVersion version, ImmutableArray<AclId> ids) =>
        (version.IsTombstone ? version.Previous : version) is { IsTombstone: false } record
        && MayReadZnode(version.Key, record, version.ModRevision - (version.IsTombstone ? 1 : 0), ids);

    /// <summary>Requires the ACL of that time, the present one, and the parent's, which protects the name.</summary>
    private bool MayReadZnode(byte[] key, KeyVersion? record, long revision, ImmutableArray<AclId> ids)
    {
        var path = ZnodeKeys.GetPath(key);
        var parentPath = ZnodePaths.GetParent(path);
        var now = new ZnodeTree(Present);
        var then = Math.Max(view.CompactRevision, revision);
        var parent = now.Find(parentPath) ?? new ZnodeTree(view, then).Find(parentPath);

        // A rewound page lacks the parents that earlier pages have held, and those were checked there.
        return (parent is null ? ListsAllOrNothing && Present != view : Allows(parent))
            && (record is null || Allows(Znode.Decode(record.Value.Read())))
            && (now.Find(path) is not { } present || Allows(present));

        bool Allows(Znode znode)
        {
            view.Reader.ChargeVisits((long)znode.Acl.Count * ids.Length);
            return znode.Acl.Allows(ids, ZnodeRights.Read);
        }
    }

    private Stamp StampOf(KeyVersion version) => StampOf(version.ModifiedAtUnixMs, view.AuthorOf(version));

    private Stamp StampOf(long unixMs, Author? author)
    {
        var hidesAddress = author is not null && !_isAdmin && author.User != caller?.User;
        return new Stamp(unixMs, hidesAddress ? new Author(author!.Source, author.User) : author);
    }

    private StampedEvent ToEvent(KeyVersion version, ReadOnlyMemory<byte> name)
    {
        view.Reader.Budget?.Charge(MemoryFactors.ChangeBytes + name.Length, version.Value.Length);
        var znode = version is { Space: KeySpace.Znodes, IsTombstone: false }
            ? Znode.Decode(version.Value.Read())
            : null;
        var entry = znode is null
            ? new KeyValue(
                name,
                version.Value,
                version.CreateRevision,
                version.ModRevision,
                version.Version,
                version.Lease
            )
            : new KeyValue(name, znode.Data ?? default, znode.Czxid, version.ModRevision, znode.Version, znode.Owner);
        return new StampedEvent(new KvEvent(version.IsTombstone, entry, null), StampOf(version))
        {
            Flags = version.Attributes?.Flags ?? 0,
            FollowsDeletion =
                version.Previous is { IsTombstone: true } previous && previous.ModRevision > view.CompactRevision,
        };
    }

    private SelectedEntry? ToState(KeyVersion version, EntryFilter filter, long revision)
    {
        view.Reader.ChargeVisits(1);
        if (Match(version, filter) is not { } name)
        {
            return null;
        }

        if (!MayRead(version))
        {
            return ListsAllOrNothing ? throw new KvException(KvErrorCode.ZnodesProtected) : null;
        }

        view.Reader.Budget?.Charge(MemoryFactors.ChangeBytes + name.Length, version.Value.Length);
        if (version.Space == KeySpace.User)
        {
            var key = new EntryContent(Value: null) { Flags = version.Attributes?.Flags ?? 0 };
            var outline = new EntryState(name, version.ModRevision, key);
            return new SelectedEntry(TemporaryEntries.MarkKey(outline, version, Present), version.Value);
        }

        var path = Encoding.UTF8.GetString(name.Span);
        if (EntryNames.IsReserved(path))
        {
            return null;
        }

        var znode = Znode.Decode(version.Value.Read(), new ZnodeTree(view, revision).CountersOf(path));
        view.Reader.ChargeRecords(znode.Acl.Count - 1);
        var content = new EntryContent(znode.Data)
        {
            Acl = znode.Acl.Unpack(),
            IsContainer = znode.IsContainer,
            NextSequence = znode.Children.Created,
        };
        var state = new EntryState(name, version.ModRevision, content) { Children = znode.Children.Count };
        var timer = znode.TtlMs > 0 ? new ZnodeTree(view, revision).Live(ZnodeKeys.Of(ZnodeKeys.Timers, path)) : null;
        return new SelectedEntry(TemporaryEntries.MarkZnode(state, znode, timer, Present), value: null);
    }

    private struct PageCollector(ChangeReader reader, EntryFilter filter, long revision, byte[]? end, long maxBytes)
        : IKeyVisitor
    {
        private long _bytes;

        public List<ILoadable<EntryState>> Entries { get; } = [];

        public bool Visit(KeyVersion version, KeyReference reference)
        {
            if (end is not null && version.Key.AsSpan().SequenceCompareTo(end) >= 0)
            {
                return false;
            }

            if (reader.ToState(version, filter, revision) is { } entry)
            {
                Entries.Add(entry);
                _bytes += version.Size.Bytes;
            }

            return _bytes < maxBytes;
        }
    }
}
