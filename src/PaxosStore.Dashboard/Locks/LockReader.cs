using System.Text;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Etcd.Recipes;
using PaxosStore.Dashboard.Access;
using PaxosStore.Dashboard.Common;
using PaxosStore.Dashboard.Trees;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Dashboard.Locks;

/// <summary>
/// Finds the locks and sessions that the caller may read. Only Consul stores locks as such. The locks of etcd and
/// ZooKeeper are recognized by the names that their recipes use.
/// </summary>
/// <remarks>
/// These count as locks: the empty keys NAME/LEASE of etcd's recipe, of which the oldest holds the lock; a leased key
/// or an ephemeral znode named leader; a key that a Consul session has acquired; a Consul semaphore; and the ephemeral
/// sequential children of a znode that have a recipe's name. Their holders are the first child, the leading read locks,
/// or the granted leases of Curator's semaphore. Other keys NAME/LEASE and other such children may be an election or a
/// list of instances, and nothing in the store tells which. Only the member that a ZooKeeper client is connected to
/// knows its address and timeout. Ending a ZooKeeper session needs the role root.
/// </remarks>
internal sealed class LockReader(Visitor visitor, IKvStore store, OptionalApis apis, TimeProvider time)
{
    private const string Etcd = "etcd";
    private const string Consul = "Consul";
    private const string ZooKeeper = "ZooKeeper";
    private const int MaxRowsPerApi = 100;
    private const int MaxEntries = 3;
    private const int MaxValueBytes = 80;
    private const int SequenceDigits = 10;

    // The names that Curator, kazoo and ZooKeeper's own recipe give to shared locks.
    private static readonly string[] ReadLockMarkers = ["__READ__", "__rlock__", "/read-"];

    // The ends of the names of their other locks, latches and semaphores, before the sequence number.
    private static readonly string[] LockMarkers = ["lock-", "__lock__", "__WRIT__", "/write-", "latch-", "lease-"];

    public LockReport Read(CallerView state, string search)
    {
        ApiLocks[] all = [ReadEtcd(state), ReadConsul(state), ReadZooKeeper(state)];
        var isPartial = false;
        List<LockRow> locks =
        [
            .. FindLeased(leaderKeys: true),
            .. all.SelectMany(api => First(api.Locks.Where(IsMatchingLock))),
        ];
        List<LockRow> leased = [.. FindLeased(leaderKeys: false)];
        List<SessionRow> sessions = [.. all.SelectMany(api => First(api.Sessions.Where(IsMatchingSession)))];
        return new LockReport(locks, leased, sessions, isPartial);

        IEnumerable<LockRow> FindLeased(bool leaderKeys) =>
            from api in all
            from entry in First(api.Leased.Where(entry => entry.IsLeaderKey == leaderKeys && IsMatchingEntry(entry)))
            orderby entry.Name
            select entry.ToRow();

        bool IsMatchingEntry(LeasedEntry entry) => IsMatch(entry.Name) || IsMatch(entry.Session);

        bool IsMatch(string text) => text.Contains(search, StringComparison.OrdinalIgnoreCase);

        bool IsMatchingLock(LockRow row) =>
            IsMatch(row.Name) || row.Claims.Any(claim => IsMatch(claim.Session) || IsMatch(claim.Client));

        bool IsMatchingSession(SessionRow row) =>
            IsMatch(row.Id) || IsMatch(row.Client) || row.Entries.Any(entry => IsMatch(entry.Name));

        IEnumerable<T> First<T>(IEnumerable<T> rows)
        {
            var first = rows.Take(MaxRowsPerApi + 1).ToList();
            isPartial |= first.Count > MaxRowsPerApi;
            return first.Take(MaxRowsPerApi);
        }
    }

    private ApiLocks ReadEtcd(CallerView state)
    {
        var view = state.View;
        var now = store.LogTimeEstimate;
        var history = new ChangeReader(view, state.Caller, znodeIds: null);

        // The Consul API has no request that reveals a lease.
        var leases = (visitor.UsesToken ? [] : view.LeaseIds()).Select(id => view.Lease(id, now)!).ToList();
        var owners = (leases is [] ? [] : LeaseOwners.List(view, state.Caller, visitor.ClientAddresses)).ToDictionary(
            lease => lease.Id,
            lease => Names.Show(lease.Owner)
        );
        var queues = leases
            .SelectMany(lease => lease.Keys.Select(key => QueueOf(key, lease.Id)))
            .OfType<byte[]>()
            .DistinctBy(Convert.ToBase64String)
            .OrderBy(name => name, Names.Order)
            .Where(name => state.Check(KeyQueue.Keys(name)) == KvErrorCode.None);
        var sessions = leases
            .Where(lease => view.CheckLease(state.Caller, lease.Id, Kv.Auth.Access.Read) == KvErrorCode.None)
            .Select(lease =>
                Session(
                    Etcd,
                    $"{lease.Id:x}",
                    owners.GetValueOrDefault(lease.Id, ""),
                    $"in {Seconds(lease.RemainingSeconds)} unless renewed (TTL {Seconds(lease.GrantedTtlSeconds)})",
                    Links.Keys,
                    lease.Keys,
                    IfAllowed(state, new LeaseRevokeCommand(lease.Id))
                )
            );
        var leased =
            from lease in leases
            from key in lease.Keys
            where QueueOf(key, lease.Id) is null && state.Check(KeyRange.SingleKey(key)) == KvErrorCode.None
            select new LeasedEntry(Etcd, Names.Show(key.Span), $"{lease.Id:x}", () =>
                ToClaim(view.Range(new RangeOp(KeyRange.SingleKey(key))).Kvs[0], isHolder: true)
            );
        return new ApiLocks(queues.Select(ReadQueue), sessions) { Leased = leased };

        Claim ToClaim(KeyValue key, bool isHolder) =>
            new(
                $"{key.Lease:x}",
                Preview(key.Stored),
                Links.ToEntry(Links.Keys, key.Key),
                Age.Of(history.CreatedAtUnixMs(key.Key), time),
                isHolder
            )
            {
                Client =
                    history.StampAt(KeySpace.User, key.Key, key.ModRevision).Author is { } author && IsClient(author)
                        ? Format.Client(author)
                        : owners.GetValueOrDefault(key.Lease, ""),
            };

        // Whoever edits the value of a lock here does not become its holder.
        static bool IsClient(Author author) => author.Source != ChangeSource.Dashboard && Format.Client(author) != "";

        LockRow ReadQueue(byte[] name)
        {
            var queue = view.Range(KeyQueue.Oldest(name) with { Limit = LockRow.MaxClaims });
            var claims = queue.Kvs.Select((key, i) => ToClaim(key, isHolder: i == 0));
            return new LockRow(Etcd, Names.Show(name), [.. claims], (int)queue.Count)
            {
                MayBeRegistry = queue.Kvs.Any(key => key.Stored.Length > 0 && QueueOf(key.Key, key.Lease) is not null),
            };
        }
    }

    private ApiLocks ReadConsul(CallerView state)
    {
        var catalog = new CatalogView(state.View);
        if (apis.Consul is null || !catalog.Sessions.Any())
        {
            return new ApiLocks([], []);
        }

        var locked = catalog
            .Keys(default)
            .Where(key => key.Session != 0)
            .Select(key => key with { Key = state.View.Auth.Apis.UnderRoot(key.Key.Span) })
            .Where(key => state.Check(KeyRange.SingleKey(key.Key)) == KvErrorCode.None)
            .ToList();
        var history = new ChangeReader(state.View, state.Caller, znodeIds: null);
        var bySession = locked.ToLookup(key => key.Session, key => key.Key);
        var locks = locked
            .GroupBy(SemaphoreOf)
            .SelectMany(group =>
                group.Key is { } prefix
                    ? [ReadSemaphore(Names.Parse(prefix), group)]
                    : group.Select(key => new LockRow(
                        Consul,
                        Names.Show(key.Key.Span),
                        [ToClaim(key, isHolder: true)],
                        1
                    )
                    {
                        Note = "Consul keeps no queue, so waiters are unknown. The time is that of the last write.",
                    })
            );
        var sessions = catalog
            .Sessions.Select(session => session.Record)
            .Where(MayRead)
            .Select(session =>
                Session(
                    Consul,
                    ConsulIds.FormatSession(session.Id),
                    ClientOf(session),
                    session.Ttl is "" ? "when a check fails" : $"unless renewed (TTL {Format.Clip(session.Ttl)})",
                    Links.Keys,
                    [.. bySession[session.Id]],
                    IfAllowed(state, new SessionDestroyCommand(session.Id))
                )
            );
        return new ApiLocks(locks, sessions);

        static string ClientOf(CatalogSession session) =>
            session.Name is "" ? session.Node : $"{session.Name} on {session.Node}";

        bool MayRead(CatalogSession session) =>
            state.Check(AclRule.KeyOf(AclResource.Session, session.Node)) == KvErrorCode.None;

        Claim ToClaim(ConsulEntry key, bool? isHolder) =>
            new(
                ConsulIds.FormatSession(key.Session),
                Preview(key.Stored.GetValueOrDefault()),
                Links.ToEntry(Links.Keys, key.Key),
                Age.Of(history.StampAt(KeySpace.User, key.Key, key.ModRevision).UnixMs, time),
                isHolder
            )
            {
                Client =
                    catalog.Session(key.Session)?.Record is { } session && MayRead(session)
                        ? Format.Clip(ClientOf(session))
                        : "",
            };

        // Returns the prefix of the semaphore for which a key contends, or null for an ordinary lock.
        string? SemaphoreOf(ConsulEntry key)
        {
            var suffix = Encoding.UTF8.GetBytes($"/{ConsulIds.FormatSession(key.Session)}");
            if (!key.Key.Span.EndsWith(suffix))
            {
                return null;
            }

            var prefix = key.Key[..^suffix.Length];
            var isContender = key.Flags == ChangeReader.SemaphoreFlags || FindHolderList(prefix.Span) is not null;
            return isContender ? Names.Escape(prefix.Span) : null;
        }

        KeyValue? FindHolderList(ReadOnlySpan<byte> prefix)
        {
            var range = KeyRange.SingleKey((byte[])[.. prefix, .. ConsulSemaphore.ListSuffix]);
            return state.Check(range) == KvErrorCode.None
                ? state.View.Range(new RangeOp(range)).Kvs.FirstOrDefault(list => list.Lease == 0)
                : null;
        }

        LockRow ReadSemaphore(byte[] prefix, IEnumerable<ConsulEntry> contenders)
        {
            List<Claim> claims =
            [
                .. contenders.OrderBy(key => key.CreateRevision).Select(key => ToClaim(key, isHolder: null)),
            ];
            return new LockRow(Consul, Names.Show(prefix), claims, claims.Count)
            {
                HolderList = FindHolderList(prefix)?.Stored is { Length: <= ConsulSemaphore.MaxListBytes } list
                    ? list
                    : default(StoredValue?),
            };
        }
    }

    private ApiLocks ReadZooKeeper(CallerView state)
    {
        if (visitor.Znodes.Refusal is not null)
        {
            return new ApiLocks([], []);
        }

        var view = state.View;
        var tree = new ZnodeTree(view);
        var isRoot = view.Auth.CheckAdmin(state.Caller) == KvErrorCode.None;
        var clients = (isRoot ? apis.ZooKeeperClients!.All() : []).ToLookup(client => client.Lease.Session.Id);
        var owners = ZnodeSession
            .All(view)
            .Select(id => (Id: id, Paths: ZnodeSession.Ephemerals(view, id).Where(IsListed).ToList()))
            .Where(owner => isRoot || owner.Paths.Count > 0)
            .ToList();
        var queues = owners
            .SelectMany(owner => owner.Paths)
            .Where(IsSequential)
            .OrderBy(path => path[^SequenceDigits..], StringComparer.Ordinal)
            .ToLookup(ZnodeSource.ParentOf);
        var locks = queues
            .OrderBy(queue => queue.Key, StringComparer.Ordinal)
            .Select(queue => ReadQueue(queue.Key, [.. queue]));
        var sessions =
            from owner in owners
            let client = clients[owner.Id].FirstOrDefault()
            select Session(
                ZooKeeper,
                $"0x{owner.Id:x}",
                client?.Address.ToString() ?? "",
                client is null
                    ? "unless renewed"
                    : $"unless renewed (timeout {Seconds(client.Lease.TimeoutMs / 1000.0)})",
                Links.Znodes,
                [.. owner.Paths.Select(Encoding.UTF8.GetBytes)],
                IfAllowed(state, new ZnodeCloseCommand(ZnodeSession.Find(view, owner.Id)!.Value))
            );
        var leased =
            from owner in owners
            from path in owner.Paths
            where !IsSequential(path)
            select new LeasedEntry(ZooKeeper, Names.Show(Encoding.UTF8.GetBytes(path)), $"0x{owner.Id:x}", () =>
                ClaimOf(tree.Find(path)!, path, isHolder: true)
            );
        return new ApiLocks(locks, sessions) { Leased = leased };

        static bool IsSequential(string path) =>
            path.Length > SequenceDigits && path[^SequenceDigits..].All(char.IsAsciiDigit);

        static bool HasRecipeName(string path) =>
            ReadLockMarkers
                .Concat(LockMarkers)
                .Any(marker => path.AsSpan()[..^SequenceDigits].EndsWith(marker, StringComparison.Ordinal));

        bool IsListed(string path) =>
            visitor.Znodes.Allows(path, tree.Find(ZnodeSource.ParentOf(path)), ZnodeRights.Read);

        LockRow ReadQueue(string name, List<string> paths)
        {
            var holders = CountHolders(name, paths);
            var claims = paths
                .Take(LockRow.MaxClaims)
                .Select((path, i) => ClaimOf(tree.Find(path)!, path, i < holders));
            return new LockRow(ZooKeeper, Names.Show(name), [.. claims], paths.Count)
            {
                MayBeRegistry = !paths.Exists(HasRecipeName),
            };
        }

        int CountHolders(string name, List<string> paths)
        {
            if (
                !name.EndsWith("/leases", StringComparison.Ordinal)
                || !paths[0].Contains("lease-", StringComparison.Ordinal)
            )
            {
                return Math.Max(1, paths.TakeWhile(path => ReadLockMarkers.Any(path.Contains)).Count());
            }

            // This is Curator's semaphore. A client takes the lock beside the leases, adds its lease, and keeps the
            // lock until there are few enough leases. So all are held, except the newest one of the lock's holder.
            var adding = queues[$"{ZnodeSource.ParentOf(name).TrimEnd('/')}/locks"].FirstOrDefault();
            var isWaiting = adding is not null && OwnerOf(adding) == OwnerOf(paths[^1]);
            return isWaiting ? Math.Max(1, paths.Count - 1) : paths.Count;
        }

        long OwnerOf(string path) => tree.Find(path)!.Stat.EphemeralOwner;

        Claim ClaimOf(Znode znode, string path, bool isHolder) =>
            new(
                $"0x{znode.Stat.EphemeralOwner:x}",
                visitor.Znodes.Allows(path, znode, ZnodeRights.Read) ? Preview(znode.Data.GetValueOrDefault()) : "",
                Links.ToEntry(Links.Znodes, Encoding.UTF8.GetBytes(path)),
                Age.Of(znode.Stat.Ctime, time),
                isHolder
            )
            {
                Client = clients[znode.Stat.EphemeralOwner].FirstOrDefault()?.Address.ToString() ?? "",
            };
    }

    /// <summary>Returns the name of the queue if the key is the lease's entry in one; otherwise, null.</summary>
    private static byte[]? QueueOf(ReadOnlyMemory<byte> key, long lease)
    {
        var suffix = KeyQueue.Key(default, lease).Span;
        return key.Span.EndsWith(suffix) ? key[..^suffix.Length].ToArray() : null;
    }

    private static SessionRow Session(
        string api,
        string id,
        string client,
        string expiry,
        string page,
        IReadOnlyList<ReadOnlyMemory<byte>> names,
        KvCommand? end
    )
    {
        var entries = names.Take(MaxEntries).Select(name => (Names.Show(name.Span), Links.ToEntry(page, name)));
        return new SessionRow(api, id, Format.Clip(client), expiry, [.. entries], names.Count, end);
    }

    private static KvCommand? IfAllowed(CallerView state, KvCommand command) =>
        state.View.Check(state.Caller, command) == KvErrorCode.None ? command : null;

    /// <summary>A large value stays on the disk: the page shows hundreds of values, and refreshes itself.</summary>
    private static string Preview(StoredValue value) =>
        value switch
        {
            { Large: not null } => Format.Count(value.Length, "byte"),
            { Length: > MaxValueBytes } => Names.Escape(value.Read().Span[..MaxValueBytes]) + "…",
            _ => Names.Escape(value.Read().Span),
        };

    private static string Seconds(double seconds) =>
        Format.ExactDuration(TimeSpan.FromMilliseconds((long)Math.Round(seconds * 1000)));

    private sealed record ApiLocks(IEnumerable<LockRow> Locks, IEnumerable<SessionRow> Sessions)
    {
        public IEnumerable<LeasedEntry> Leased { get; init; } = [];
    }
}
