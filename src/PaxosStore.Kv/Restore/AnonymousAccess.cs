using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Evaluates the access of callers without credentials in one state. The anonymous and the default token, the
/// tokens of prepared queries and the ACLs of znodes grant it. A restore replaces them all.
/// </summary>
/// <remarks>
/// Only the sender of a restore uses this class. If a command did, every correction of the comparison would change the
/// effect of old log entries, and so need a feature level.
/// </remarks>
/// <param name="view">The state.</param>
/// <param name="apis">The settings that are in force, which replace those of the state.</param>
public sealed class AnonymousAccess(KvView view, ApiSettings apis)
{
    private AuthState Auth { get; } = view.Auth.With(apis);

    private MvccReader Reader { get; } = view.Reader;

    /// <summary>
    /// Names something through which anonymous callers may do more in <paramref name="next"/> than here, or returns
    /// null if there is nothing.
    /// </summary>
    /// <param name="next">The access after the restore.</param>
    /// <param name="defaultTokenDigest">The digest of the token that a member lends to callers without one.</param>
    public string? FindGain(AnonymousAccess next, string defaultTokenDigest)
    {
        if (!Auth.Enabled)
        {
            return null;
        }

        if (!PermissionSet.OfAnonymous(Auth).Includes(PermissionSet.OfAnonymous(next.Auth)))
        {
            return "Consul's anonymous token or its default-policy";
        }

        if (defaultTokenDigest.Length > 0 && !IncludesToken(next, defaultTokenDigest))
        {
            return "the member's default token";
        }

        if (!Auth.IsOpen(ClientApi.Consul) && !IncludesQueries(next))
        {
            return "the token of a prepared query";
        }

        return next.Auth.IsOpen(ClientApi.ZooKeeper) && !IncludesZnodes(next) ? "the ACL of a znode" : null;
    }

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
        var queries = next
            .Reader.LiveUnder(CatalogKeys.Of(CatalogKeys.Queries))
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
            .SelectMany(table => Reader.LiveUnder(ZnodeKeys.Of(table, "")))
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
    private static bool Gains(PackedAcl now, PackedAcl then)
    {
        if (now == then)
        {
            return false;
        }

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
        var token = AclToken.FindByDigest(Auth, digest, accessor =>
            Find(CatalogKeys.Of(CatalogKeys.Tokens, accessor)) is { } record ? Decode(record, AclToken.Read) : null
        );
        return token is null ? null : PermissionSet.Of(Auth, token.User);
    }

    private KeyVersion? Find(byte[] key) => KeyTree.Find(Reader.Root, key) is { IsTombstone: false } live ? live : null;
}
