using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Snapshot;

/// <summary>
/// Evaluates the access of callers without credentials in one state. The anonymous and the default token, the
/// tokens of prepared queries and the ACLs of znodes grant it. A restore replaces them all.
/// </summary>
internal sealed class AnonymousAccess(AuthState auth, MvccReader reader, WorkBudget budget)
{
    private AuthState Auth => auth;

    private MvccReader Reader => reader;

    /// <summary>
    /// Returns whether anonymous callers may do nothing in <paramref name="next"/> that they may not here.
    /// </summary>
    public bool Includes(AnonymousAccess next, string defaultTokenDigest) =>
        !auth.Enabled
        || (
            PermissionSet.OfAnonymous(auth).Includes(PermissionSet.OfAnonymous(next.Auth))
            && (defaultTokenDigest.Length == 0 || IncludesToken(next, defaultTokenDigest))
            && (auth.IsOpen(ClientApi.Consul) || IncludesQueries(next))
            && (!next.Auth.IsOpen(ClientApi.ZooKeeper) || IncludesZnodes(next))
        );

    private static T Decode<T>(KeyVersion record, ByteReader.Item<T> read)
    {
        var bytes = new ByteReader(record.Value.Read());
        return read(ref bytes);
    }

    private bool IncludesToken(AnonymousAccess next, string digest) =>
        next.FindPermissions(digest) is not { } lent || FindPermissions(digest)?.Includes(lent) == true;

    /// <summary>Anybody may run a query, and it reads with the permissions of its token.</summary>
    private bool IncludesQueries(AnonymousAccess next)
    {
        var queries = next.Scan(CatalogKeys.Of(CatalogKeys.Queries))
            .Select(record => (Record: record, Decode(record, PreparedQuery.Read).Token))
            .Where(query => query.Token.Length > 0);
        return queries
            .GroupBy(query => AclToken.DigestOf(query.Token), query => query.Record)
            .All(ofToken =>
                next.FindPermissions(ofToken.Key) is not { } lent
                || (FindPermissions(ofToken.Key)?.Includes(lent) == true && ofToken.All(IsUnchanged))
            );

        bool IsUnchanged(KeyVersion record) => Find(record.Key)?.Value.SequenceEqual(record.Value) == true;
    }

    /// <summary>Compares the znodes of both states. A built-in znode without a record has its default ACL.</summary>
    private bool IncludesZnodes(AnonymousAccess next)
    {
        var restored = new ZnodeTree(next.Reader, next.Reader.Revision);
        byte[] tables = [ZnodeKeys.Nodes, ZnodeKeys.BuiltIn];
        return tables
            .SelectMany(table => Scan(ZnodeKeys.Of(table, "")))
            .All(record =>
                Znode.Decode(record.Value.Read()).Acl is var now
                && (
                    now == default
                    || restored.Find(ZnodeKeys.GetPath(record.Key))?.Acl is not { } then
                    || !Gains(now, then)
                )
            );
    }

    /// <summary>An address is no credential, so the entries of the scheme <c>ip</c> count too.</summary>
    private bool Gains(PackedAcl now, PackedAcl then)
    {
        if (now == then)
        {
            return false;
        }

        budget.Record(now.Count + then.Count);
        var present = now.Unpack()
            .AggregateBy(entry => entry.Id, default(ZnodeRights), (sum, entry) => sum | entry.Rights)
            .ToDictionary();
        return then.Unpack()
            .Where(entry => entry.Id == AclId.Anyone || entry.Id.Scheme == "ip")
            .Any(entry =>
                (
                    entry.Rights
                    & ZnodeRights.All
                    & ~present.GetValueOrDefault(AclId.Anyone)
                    & ~present.GetValueOrDefault(entry.Id)
                ) != 0
            );
    }

    private PermissionSet? FindPermissions(string digest)
    {
        var token = AclToken.FindByDigest(auth, digest, accessor =>
            Find(CatalogKeys.Of(CatalogKeys.Tokens, accessor)) is { } record ? Decode(record, AclToken.Read) : null
        );
        var permissions = token is null ? null : PermissionSet.Of(auth, token.User);
        budget.Record(permissions?.Permissions.Length ?? 0);
        return permissions;
    }

    private KeyVersion? Find(byte[] key) => KeyTree.Find(reader.Root, key) is { IsTombstone: false } live ? live : null;

    private List<KeyVersion> Scan(byte[] prefix)
    {
        var records = reader.LiveUnder(prefix);
        budget.Record(records.Count);
        return records;
    }
}
