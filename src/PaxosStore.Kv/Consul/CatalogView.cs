using System.Buffers.Binary;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>A record of the catalog with the revisions of its creation and its last change.</summary>
public sealed record Recorded<T>(T Record, long CreateRevision, long ModRevision);

/// <summary>
/// Reads the catalog from a view. Lookups are case-insensitive. Lists are sorted by name, then by ID.
/// </summary>
/// <param name="view">The state.</param>
/// <param name="index">The member's index, or null to scan.</param>
public sealed class CatalogView(KvView view, CatalogIndex? index = null)
{
    /// <summary>All nodes.</summary>
    public IEnumerable<Recorded<CatalogNode>> Nodes => All(CatalogKeys.Of(CatalogKeys.Nodes), CatalogNode.Read);

    /// <summary>All services on all nodes.</summary>
    public IEnumerable<Recorded<CatalogService>> Services =>
        All(CatalogKeys.Of(CatalogKeys.Services), CatalogService.Read);

    /// <summary>All checks of all nodes.</summary>
    public IEnumerable<Recorded<CatalogCheck>> Checks => All(CatalogKeys.Of(CatalogKeys.Checks), CatalogCheck.Read);

    /// <summary>All sessions by ID.</summary>
    public IEnumerable<Recorded<CatalogSession>> Sessions =>
        All(CatalogKeys.Of(CatalogKeys.Sessions), CatalogSession.Read);

    /// <summary>The newest events, oldest first.</summary>
    public IEnumerable<Recorded<CatalogEvent>> Events => All(CatalogKeys.Of(CatalogKeys.Events), CatalogEvent.Read);

    /// <summary>All ACL policies: the built-in ones, and then the others by ID.</summary>
    public IEnumerable<Recorded<AclPolicy>> Policies =>
        AclPolicy.BuiltIn.Select(FromStart).Concat(All(CatalogKeys.Of(CatalogKeys.Policies), AclPolicy.Read));

    /// <summary>All ACL tokens by accessor, expired ones included.</summary>
    public IEnumerable<Recorded<AclToken>> Tokens => All(CatalogKeys.Of(CatalogKeys.Tokens), AclToken.Read);

    /// <summary>Gets all ACL roles, ordered by ID.</summary>
    public IEnumerable<Recorded<AclRole>> Roles => All(CatalogKeys.Of(CatalogKeys.Roles), AclRole.Read);

    /// <summary>Gets all auth methods, ordered by name.</summary>
    public IEnumerable<Recorded<AclAuthMethod>> AuthMethods =>
        All(CatalogKeys.Of(CatalogKeys.AuthMethods), AclAuthMethod.Read);

    /// <summary>Gets all binding rules, ordered by ID.</summary>
    public IEnumerable<Recorded<AclBindingRule>> BindingRules =>
        All(CatalogKeys.Of(CatalogKeys.BindingRules), AclBindingRule.Read);

    /// <summary>Gets all prepared queries, ordered by ID.</summary>
    public IEnumerable<Recorded<PreparedQuery>> Queries => All(CatalogKeys.Of(CatalogKeys.Queries), PreparedQuery.Read);

    /// <summary>Revision at which the bootstrap token was made, or 0.</summary>
    public long BootstrapRevision => view.Find(CatalogKeys.Of(CatalogKeys.Bootstrap))?.CreateRevision ?? 0;

    /// <summary>The live servers that run checks.</summary>
    public IEnumerable<CatalogRunner> Runners =>
        view.Under(CatalogKeys.Of(CatalogKeys.Runners))
            .Select(version => new CatalogRunner(
                BinaryPrimitives.ReadUInt64BigEndian(version.Key.AsSpan(2)),
                version.CreateRevision
            ));

    /// <summary>
    /// Gets the revision of the last change to checks, runners or suspicions, which determine probe assignments.
    /// </summary>
    public long CheckAssignmentRevision =>
        Math.Max(
            LastChange(CatalogKeys.Checks),
            Math.Max(LastChange(CatalogKeys.Runners), LastChange(CatalogKeys.Suspicions))
        );

    /// <summary>Gets whether the store has keys outside of the Consul API's root, znodes or passwords.</summary>
    public bool HasOtherApisData
    {
        get
        {
            var root = KeyRange.Prefix(view.Auth.Apis.UnderRoot([]));
            KeyRange[] otherKeys =
                view.Auth.Apis.ConsulRoot.Length == 0
                    ? []
                    : [new(ReadOnlyMemory<byte>.Empty, root.Start), new(root.End!.Value, ReadOnlyMemory<byte>.Empty)];
            return otherKeys
                    .Append(KeyRange.Prefix(default) with { Space = KeySpace.Znodes })
                    .Any(range => KeyTree.GetMaxModRevision(view.Root, range.ToInternal()) > 0)
                || view.Auth.Users.Values.Any(user => user.PasswordHash is not null);
        }
    }

    /// <summary>Returns the form in which the catalog compares and sorts a name or an ID.</summary>
    public static string Fold(string name) => CatalogKeys.Fold(name);

    /// <summary>Returns the shortest session TTL: the member's, or a shorter one of a migrated Consul.</summary>
    public TimeSpan GetMinSessionTtl(TimeSpan configured) =>
        view.Find(CatalogKeys.Of(CatalogKeys.MinSessionTtl)) is { } record
        && BinaryPrimitives.ReadInt64BigEndian(record.Value.Read().Span) is > 0 and var migratedMs
        && migratedMs < configured.TotalMilliseconds
            ? TimeSpan.FromMilliseconds(migratedMs)
            : configured;

    /// <summary>Returns the number of tokens that the logins at an auth method have created.</summary>
    public long CountTokensOf(string method)
    {
        var prefix = CatalogKeys.Link(method, CatalogKeys.Tokens);
        return KeyTree.Count(view.Root, new KeyRange(prefix, KeyRange.After(prefix)), view.Revision);
    }

    /// <summary>Returns the runner that suspects a check of being critical, or 0.</summary>
    public ulong SuspectedBy(string node, string id) =>
        view.Find(CatalogKeys.Of(CatalogKeys.Suspicions, node, id)) is { } suspicion
            ? BinaryPrimitives.ReadUInt64BigEndian(suspicion.Value.Read().Span)
            : 0;

    /// <summary>An ACL policy, or null.</summary>
    public Recorded<AclPolicy>? Policy(string id) =>
        AclPolicy.FindBuiltIn(id) is { } builtIn
            ? FromStart(builtIn)
            : Find(CatalogKeys.Of(CatalogKeys.Policies, id), AclPolicy.Read);

    /// <summary>Returns the ID and the name of an ACL policy, or null. It decodes none of the rules.</summary>
    public (string Id, string Name)? PolicyLink(string id)
    {
        if (AclPolicy.FindBuiltIn(id) is { } builtIn)
        {
            return (builtIn.Id, builtIn.Name);
        }

        if (view.Find(CatalogKeys.Of(CatalogKeys.Policies, id)) is not { } version)
        {
            return null;
        }

        var reader = new ByteReader(version.Value.Read());
        var link = AclPolicy.ReadLink(ref reader);
        Keep(link.Id);
        Keep(link.Name);
        return link;
    }

    /// <summary>Returns the ACL policy with the given name, or null.</summary>
    public Recorded<AclPolicy>? PolicyNamed(string name) =>
        AclPolicy.FindBuiltInNamed(name) is { } builtIn
            ? FromStart(builtIn)
            : FindNamed(CatalogKeys.Policies, name, AclPolicy.Read);

    /// <summary>Returns an ACL role, or null.</summary>
    public Recorded<AclRole>? Role(string id) => Find(CatalogKeys.Of(CatalogKeys.Roles, id), AclRole.Read);

    /// <summary>Returns the ACL role with the given name, or null.</summary>
    public Recorded<AclRole>? RoleNamed(string name) => FindNamed(CatalogKeys.Roles, name, AclRole.Read);

    /// <summary>Returns an auth method, or null.</summary>
    public Recorded<AclAuthMethod>? AuthMethod(string name) =>
        Find(CatalogKeys.Of(CatalogKeys.AuthMethods, name), AclAuthMethod.Read);

    /// <summary>Returns a binding rule, or null.</summary>
    public Recorded<AclBindingRule>? BindingRule(string id) =>
        Find(CatalogKeys.Of(CatalogKeys.BindingRules, id), AclBindingRule.Read);

    /// <summary>Returns the binding rules of an auth method, ordered by ID.</summary>
    public IEnumerable<Recorded<AclBindingRule>> BindingRulesOf(string method)
    {
        var prefix = CatalogKeys.Link(method, CatalogKeys.BindingRules);
        return view.Under(prefix)
            .Select(link =>
                Find(CatalogKeys.FromIndexKey(link.Key, prefix, CatalogKeys.BindingRules), AclBindingRule.Read)!
            );
    }

    /// <summary>Returns a prepared query, or null.</summary>
    public Recorded<PreparedQuery>? Query(string id) =>
        Find(CatalogKeys.Of(CatalogKeys.Queries, id), PreparedQuery.Read);

    /// <summary>Returns the query with the given name, else the template with its longest prefix, else null.</summary>
    public Recorded<PreparedQuery>? QueryNamed(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        var query = name.Length > 0 ? FindByIndex(CatalogKeys.Of(CatalogKeys.QueryNames, name)) : null;
        for (var length = name.Length; query is null && length >= 0; length--)
        {
            query = FindByIndex(CatalogKeys.Of(CatalogKeys.QueryTemplates, name[..length]));
        }

        return query;

        Recorded<PreparedQuery>? FindByIndex(byte[] prefix) =>
            view.Under(prefix) is [var entry]
                ? Find(CatalogKeys.FromIndexKey(entry.Key, prefix, CatalogKeys.Queries), PreparedQuery.Read)
                : null;
    }

    /// <summary>An ACL token, or null.</summary>
    public Recorded<AclToken>? Token(string accessor) =>
        Find(CatalogKeys.Of(CatalogKeys.Tokens, accessor), AclToken.Read);

    /// <summary>The ACL token that has a secret, or null.</summary>
    public Recorded<AclToken>? TokenOf(string secret) => TokenWithDigest(AclToken.DigestOf(secret));

    /// <summary>The ACL token whose secret has a digest, or null. See <see cref="AclToken.DigestOf"/>.</summary>
    public Recorded<AclToken>? TokenWithDigest(string digest)
    {
        Recorded<AclToken>? last = null;
        return AclToken.FindByDigest(view.Auth, digest, accessor => (last = Token(accessor))?.Record) is null
            ? null
            : last;
    }

    /// <summary>Returns the time of the log at which the timer of a check ends, or null if it has none.</summary>
    public TimeSpan? GetDeadline(CatalogCheck check)
    {
        ArgumentNullException.ThrowIfNull(check);
        var timer = view.Find(CatalogKeys.Of(CatalogKeys.Checks, check.Node, check.Id))?.Lease ?? 0;
        return timer == 0 ? null : view.Leases[timer].Deadline;
    }

    /// <summary>Returns whether the lease of a token from a login is over at a time of the log.</summary>
    public bool IsOverdue(AclToken token, TimeSpan logTime)
    {
        ArgumentNullException.ThrowIfNull(token);
        return token.Lifetime is not null
            && view.Find(CatalogKeys.Of(CatalogKeys.Tokens, token.Accessor)) is { } record
            && view.Leases[record.Lease].Deadline <= logTime;
    }

    /// <summary>A node, or null.</summary>
    public Recorded<CatalogNode>? Node(string name) => Find(CatalogKeys.Of(CatalogKeys.Nodes, name), CatalogNode.Read);

    /// <summary>Returns whether a node has the ID.</summary>
    public bool HasNodeWithId(string id) => view.Under(CatalogKeys.Of(CatalogKeys.NodeIds, id)).Count > 0;

    /// <summary>A service on a node, or null.</summary>
    public Recorded<CatalogService>? Service(string node, string id) =>
        Find(CatalogKeys.Of(CatalogKeys.Services, node, id), CatalogService.Read);

    /// <summary>A check of a node, or null.</summary>
    public Recorded<CatalogCheck>? Check(string node, string id) =>
        Find(CatalogKeys.Of(CatalogKeys.Checks, node, id), CatalogCheck.Read);

    /// <summary>A session, or null.</summary>
    public Recorded<CatalogSession>? Session(long id) => Find(CatalogKeys.Session(id), CatalogSession.Read);

    /// <summary>Returns the nodes that a reader selects.</summary>
    public IEnumerable<Recorded<CatalogNode>> NodesWhere(Func<CatalogNode, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Nodes), CatalogNode.Read, selects);

    /// <summary>Returns the services that a reader selects.</summary>
    public IEnumerable<Recorded<CatalogService>> ServicesWhere(Func<CatalogService, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Services), CatalogService.Read, selects);

    /// <summary>Returns the services of a node that a reader selects.</summary>
    public IEnumerable<Recorded<CatalogService>> ServicesWhere(string node, Func<CatalogService, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Services, node), CatalogService.Read, selects);

    /// <summary>Returns the checks of a node and of its services that a reader selects.</summary>
    public IEnumerable<Recorded<CatalogCheck>> ChecksWhere(string node, Func<CatalogCheck, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Checks, node), CatalogCheck.Read, selects);

    /// <summary>Returns the sessions that a reader selects.</summary>
    public IEnumerable<Recorded<CatalogSession>> SessionsWhere(Func<CatalogSession, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Sessions), CatalogSession.Read, selects);

    /// <summary>Returns the sessions of a node that a reader selects. Each has one binding without a check.</summary>
    public IEnumerable<Recorded<CatalogSession>> SessionsOf(string node, Func<CatalogSession, bool> selects)
    {
        foreach (var binding in view.Under(CatalogKeys.Of(CatalogKeys.Bindings, node, "")))
        {
            var version = view.Find(CatalogKeys.Session(CatalogKeys.SessionOf(binding.Key)))!;
            var found = Of(version, CatalogSession.Read, selects, out var isSelected);
            if (isSelected)
            {
                yield return found;
            }
        }
    }

    /// <summary>Returns the prepared queries that a reader selects.</summary>
    public IEnumerable<Recorded<PreparedQuery>> QueriesWhere(Func<PreparedQuery, bool> selects) =>
        Where(CatalogKeys.Of(CatalogKeys.Queries), PreparedQuery.Read, selects);

    /// <summary>Enumerates services for a reader that keeps only what it passes to <see cref="Keep"/>.</summary>
    /// <param name="node">The node whose services are wanted, or null for all nodes.</param>
    public IEnumerable<Recorded<CatalogService>> ScanServices(string? node = null) =>
        view.Under(node is null ? CatalogKeys.Of(CatalogKeys.Services) : CatalogKeys.Of(CatalogKeys.Services, node))
            .Select(version => Of(version, CatalogService.Read, keeps: static _ => false, out _));

    /// <summary>
    /// Like <see cref="ScanServices"/>, but may leave out an instance whose name and tags all occur before it. Until a
    /// service changes, further readers need no scan.
    /// </summary>
    public IEnumerable<Recorded<CatalogService>> SampleServices()
    {
        var all = CatalogKeys.Of(CatalogKeys.Services);
        if (index is null || view.Reader.CountUnder(all) < CatalogIndex.MinRecords)
        {
            return ScanServices();
        }

        var seen = new SeenTags(this);
        return index
            .Find(
                view,
                CatalogKeys.Services,
                question: "sample",
                () => view.Under(all),
                version => seen.Add(Scan(version).Record),
                isPerRecord: false
            )
            .Select(Scan);

        Recorded<CatalogService> Scan(KeyVersion version) =>
            Of(version, CatalogService.Read, keeps: static _ => false, out _);
    }

    /// <summary>Charges a string that a reader keeps of a scanned record, with its entry in a set.</summary>
    public void Keep(ReadOnlySpan<char> text) =>
        view.Reader.Budget?.Charge(MemoryFactors.KeptStringBytes + (MemoryFactors.PerDecodedByte * text.Length), 0);

    /// <summary>The services of a node.</summary>
    public IEnumerable<Recorded<CatalogService>> ServicesOf(string node) =>
        All(CatalogKeys.Of(CatalogKeys.Services, node), CatalogService.Read);

    /// <summary>The checks of a node and of its services.</summary>
    public IEnumerable<Recorded<CatalogCheck>> ChecksOf(string node) =>
        All(CatalogKeys.Of(CatalogKeys.Checks, node), CatalogCheck.Read);

    /// <summary>The checks of one service, or of the node itself when <paramref name="service"/> is empty.</summary>
    public IEnumerable<Recorded<CatalogCheck>> ChecksOf(string node, string service)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.ServiceChecks, node, service);
        return view.Under(prefix)
            .Select(version =>
                Find(CatalogKeys.FromIndexKey(version.Key, prefix, CatalogKeys.Checks, node), CatalogCheck.Read)!
            );
    }

    /// <summary>The nodes at an address.</summary>
    public IEnumerable<Recorded<CatalogNode>> NodesAt(string address)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.Addresses, address);
        return view.Under(prefix)
            .Select(version =>
                Find(CatalogKeys.FromIndexKey(version.Key, prefix, CatalogKeys.Nodes), CatalogNode.Read)!
            );
    }

    /// <summary>The instances of a service.</summary>
    public IEnumerable<Recorded<CatalogService>> Instances(string service)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.Instances, service);
        return view.Under(prefix)
            .Select(version =>
                Find(CatalogKeys.FromIndexKey(version.Key, prefix, CatalogKeys.Services), CatalogService.Read)!
            );
    }

    /// <summary>Returns the number of instances of a service, without reading them.</summary>
    public long CountInstances(string service) =>
        view.Reader.CountUnder(CatalogKeys.Of(CatalogKeys.Instances, service));

    /// <summary>Returns the instances of a service on one node.</summary>
    public IEnumerable<Recorded<CatalogService>> InstancesOn(string node, string service)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.Instances, service, node);
        return view.Under(prefix)
            .Select(version =>
                Find(CatalogKeys.FromIndexKey(version.Key, prefix, CatalogKeys.Services, node), CatalogService.Read)!
            );
    }

    /// <summary>Returns the instances of a service that have a tag, ignoring case.</summary>
    public IEnumerable<Recorded<CatalogService>> InstancesWithTag(string service, string tag)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.Instances, service);
        var name = Fold(service);
        return Search(CatalogKeys.Services, prefix, question: $"tag\0{name}\0{tag}", CatalogService.Read, found =>
            found.Tags.Contains(tag, StringComparer.OrdinalIgnoreCase) && Fold(found.Name) == name
        );
    }

    /// <summary>Returns the checks that have a status.</summary>
    public IEnumerable<Recorded<CatalogCheck>> ChecksWithStatus(CheckStatus status) =>
        Search(
            CatalogKeys.Checks,
            CatalogKeys.Of(CatalogKeys.Checks),
            question: $"status\0{status}",
            CatalogCheck.Read,
            check => check.Status == status
        );

    /// <summary>Returns the ACL tokens that name a policy, ignoring case. Expired ones are included.</summary>
    public IEnumerable<Recorded<AclToken>> TokensWithPolicy(string id) =>
        Search(
            CatalogKeys.Tokens,
            CatalogKeys.Of(CatalogKeys.Tokens),
            question: $"policy\0{id}",
            AclToken.Read,
            token => token.Policies.Contains(id, StringComparer.OrdinalIgnoreCase)
        );

    /// <summary>Returns the nodes whose metadata has a pair.</summary>
    public IEnumerable<Recorded<CatalogNode>> NodesWithMeta(string key, string value) =>
        Search(
            CatalogKeys.Nodes,
            CatalogKeys.Of(CatalogKeys.Nodes),
            question: $"meta\0{key.Length}\0{key}{value}",
            CatalogNode.Read,
            node => node.Meta.GetValueOrDefault(key) == value
        );

    /// <summary>The worst status of the checks of a service and of its node; passing when there are none.</summary>
    public CheckStatus StatusOf(CatalogService service)
    {
        ArgumentNullException.ThrowIfNull(service);
        return ChecksOf(service.Node, "")
            .Concat(ChecksOf(service.Node, service.Id))
            .Select(check => check.Record.Status)
            .DefaultIfEmpty(CheckStatus.Passing)
            .Max();
    }

    /// <summary>Returns the entry of a key that is relative to the root, or null.</summary>
    public ConsulEntry? Key(ReadOnlyMemory<byte> key) =>
        view.Find(InternalKey(key)) is { } version ? Entry(version) : null;

    /// <summary>All keys under the root that continue with <paramref name="prefix"/>. It loads no value.</summary>
    public IEnumerable<ConsulEntry> Keys(ReadOnlyMemory<byte> prefix) => view.Under(InternalKey(prefix)).Select(Entry);

    /// <summary>
    /// Like <see cref="Keys"/>, for a reply that is streamed. It charges only a reference for each key, and any thread
    /// may enumerate the result.
    /// </summary>
    /// <param name="prefix">The prefix.</param>
    /// <param name="selects">Gets each key, with Consul's root before it.</param>
    public IEnumerable<ConsulEntry> SelectKeys(ReadOnlyMemory<byte> prefix, Predicate<ReadOnlyMemory<byte>> selects)
    {
        var start = InternalKey(prefix);
        view.Reader.Budget?.Charge(view.Reader.CountUnder(start) * MemoryFactors.SelectedKeyBytes, 0);
        var versions = view.Under(start);
        versions.RemoveAll(version => !selects(version.Name));
        return versions.Select(ToEntry);
    }

    /// <summary>Like <see cref="SelectKeys"/>, but with only the first key of each subfolder.</summary>
    public IEnumerable<ConsulEntry> SelectFolder(
        ReadOnlyMemory<byte> prefix,
        byte[] separator,
        Predicate<ReadOnlyMemory<byte>> selects
    ) => FolderWalk.Find(view.Reader, InternalKey(prefix), separator, selects).Select(ToEntry);

    /// <summary>Returns the revision of the last change to a topic. The value never decreases.</summary>
    public long LastChange(CatalogTopic topic)
    {
        if (view.Find(topic.Key) is { } mark)
        {
            return mark.ModRevision;
        }

        // The marker of a service or node is deleted with its last record. Returning 0 then would hide the deletion
        // from a blocking query. Use the revision of the marker's tombstone or, after compaction, an upper bound of it.
        return topic.Subject is null ? 0 : view.LastChange(topic.Range);
    }

    private static Recorded<AclPolicy> FromStart(AclPolicy policy) => new(policy, CreateRevision: 1, ModRevision: 1);

    private Recorded<T>? FindNamed<T>(byte table, string name, ByteReader.Item<T> read)
        where T : class
    {
        var prefix = CatalogKeys.AclName(table, name);
        return view.Under(prefix) is [var entry]
            ? Find(CatalogKeys.FromIndexKey(entry.Key, prefix, table), read)
            : null;
    }

    private long LastChange(byte table) =>
        view.LastChange(KeyRange.Prefix(new[] { table }) with { Space = KeySpace.Catalog });

    private byte[] InternalKey(ReadOnlyMemory<byte> key) =>
        KeyRange.InternalKey(KeySpace.User, view.Auth.Apis.UnderRoot(key.Span));

    private ConsulEntry Entry(KeyVersion version)
    {
        view.Reader.ChargeRecords(1, version.Size.MemoryBytes - Costs.VersionBytes);
        view.Reader.Budget?.Charge(version.CopyBytes, 0);
        return ToEntry(version);
    }

    private ConsulEntry ToEntry(KeyVersion version)
    {
        var session =
            version.Lease != 0 && view.Find(CatalogKeys.Session(version.Lease)) is not null ? version.Lease : 0;
        return new ConsulEntry(
            version.Name[view.Auth.Apis.RootBytes..],
            version.Value,
            version.Attributes?.Flags ?? 0,
            version.Attributes?.LockIndex ?? 0,
            session,
            version.CreateRevision,
            version.ModRevision
        );
    }

    private Recorded<T>? Find<T>(byte[] key, ByteReader.Item<T> read)
        where T : class => view.Find(key) is { } version ? Of(version, read) : null;

    private IEnumerable<Recorded<T>> All<T>(byte[] prefix, ByteReader.Item<T> read) =>
        view.Under(prefix).Select(version => Of(version, read));

    /// <summary>Returns some records of a table, and charges memory only for those.</summary>
    /// <remarks>
    /// If all decoded records counted, one application's large services would make every list of services too large,
    /// also for the readers that may not see them.
    /// </remarks>
    private IEnumerable<Recorded<T>> Where<T>(byte[] prefix, ByteReader.Item<T> read, Func<T, bool> selects)
    {
        foreach (var version in view.Under(prefix))
        {
            var found = Of(version, read, selects, out var isSelected);
            if (isSelected)
            {
                yield return found;
            }
        }
    }

    /// <summary>Returns the records of a table that match, through the index if a scan would be long.</summary>
    /// <param name="table">The table.</param>
    /// <param name="prefix">The keys of all records that may match: the table's, or those of a stored index.</param>
    /// <param name="question">See <see cref="CatalogIndex.Find"/>.</param>
    /// <param name="read">Decodes a record.</param>
    /// <param name="matches">The condition.</param>
    private IEnumerable<Recorded<T>> Search<T>(
        byte table,
        byte[] prefix,
        string question,
        ByteReader.Item<T> read,
        Func<T, bool> matches
    )
    {
        var found =
            index is null || view.Reader.CountUnder(prefix) < CatalogIndex.MinRecords
                ? ListCandidates().Where(Matches)
                : index.Find(view, table, question, ListCandidates, Matches);
        return found.Select(version => Of(version, read));

        IEnumerable<KeyVersion> ListCandidates() =>
            prefix[1] == table
                ? view.Under(prefix)
                : view.Under(prefix).Select(entry => view.Find(CatalogKeys.FromIndexKey(entry.Key, prefix, table))!);

        bool Matches(KeyVersion version) => matches(Of(version, read, keeps: static _ => false, out _).Record);
    }

    private Recorded<T> Of<T>(KeyVersion version, ByteReader.Item<T> read) =>
        Of(version, read, static _ => true, out _);

    private Recorded<T> Of<T>(KeyVersion version, ByteReader.Item<T> read, Func<T, bool> keeps, out bool isKept)
    {
        var reader = new ByteReader(version.Value.Read());
        var record = read(ref reader);
        isKept = keeps(record);
        view.Reader.ChargeDecoding(version, reader.TextCount, isKept);
        return new Recorded<T>(record, version.CreateRevision, version.ModRevision);
    }
}

/// <summary>
/// A set of catalog changes that a blocking query can wait for. Each topic has one marker key, which every change
/// updates.
/// </summary>
public readonly struct CatalogTopic
{
    private CatalogTopic(params ReadOnlySpan<string> names) => Key = CatalogKeys.Of(CatalogKeys.Markers, names);

    /// <summary>Changes to any node.</summary>
    public static CatalogTopic Nodes { get; } = new("nodes");

    /// <summary>Changes to any service.</summary>
    public static CatalogTopic Services { get; } = new("services");

    /// <summary>Changes to any check.</summary>
    public static CatalogTopic Checks { get; } = new("checks");

    /// <summary>The creation or invalidation of any session.</summary>
    public static CatalogTopic Sessions { get; } = new("sessions");

    /// <summary>New user events.</summary>
    public static CatalogTopic Events { get; } = new("events");

    /// <summary>Changes to any ACL record.</summary>
    public static CatalogTopic Acl { get; } = new("acl");

    /// <summary>Prepared queries.</summary>
    public static CatalogTopic Queries { get; } = new("queries");

    /// <summary>Moves of the key root, which change the result of every query for keys.</summary>
    public static CatalogTopic KeyRoot { get; } = new("root");

    /// <summary>Changes that may concern the <see cref="Health"/> of any service. Only a full store marks it.</summary>
    public static CatalogTopic AllHealth { get; } = new("health");

    /// <summary>A topic that never changes, for unsupported features.</summary>
    public static CatalogTopic Nothing { get; } = new("nothing");

    /// <summary>The keys to watch.</summary>
    public KeyRange Range => KeyRange.SingleKey(Key.AsMemory(1)) with { Space = KeySpace.Catalog };

    /// <summary>Whether a query of this topic also depends on <see cref="AllHealth"/>.</summary>
    public bool IsHealth { get; private init; }

    internal byte[] Key { get; }

    /// <summary>
    /// Gets the record prefix of the topic. The marker is deleted when no such record is left. Null for a permanent
    /// marker.
    /// </summary>
    internal byte[]? Subject { get; private init; }

    /// <summary>Changes to one node or its services.</summary>
    public static CatalogTopic Node(string name) =>
        new("node", name) { Subject = CatalogKeys.Of(CatalogKeys.Nodes, name) };

    /// <summary>Changes to the instances of a service or their nodes.</summary>
    public static CatalogTopic Instances(string service) =>
        new("service", service) { Subject = CatalogKeys.Of(CatalogKeys.Instances, service) };

    /// <summary>Changes to the instances of a service, their nodes or their checks.</summary>
    public static CatalogTopic Health(string service) =>
        new("health", service) { Subject = CatalogKeys.Of(CatalogKeys.Instances, service), IsHealth = true };
}
