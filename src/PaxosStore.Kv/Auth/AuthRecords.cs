using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>The kind of access that a permission grants.</summary>
[Flags]
public enum Access
{
    /// <summary>No access.</summary>
    None = 0,

    /// <summary>Allows reads and watches.</summary>
    Read = 1,

    /// <summary>Allows puts and deletes.</summary>
    Write = 2,

    /// <summary>Allows both read and write access.</summary>
    ReadWrite = 3,
}

/// <summary>Grants access to a key range.</summary>
public readonly record struct Permission(Access Access, KeyRange Range)
{
    internal static Permission Read(ref ByteReader reader) => new(reader.Enum<Access>(), reader.Range());

    internal void Write(ByteWriter writer) => writer.Byte((byte)Access).Range(Range);
}

/// <summary>A user.</summary>
/// <param name="Name">The name.</param>
/// <param name="PasswordHash">The password hash, or null if the user cannot sign in with a password.</param>
/// <param name="Roles">The roles, in order.</param>
public sealed record AuthUser(string Name, string? PasswordHash, ImmutableSortedSet<string> Roles)
{
    /// <summary>Gets whether the user has the root role.</summary>
    public bool IsRoot => Roles.Contains(AuthState.Root);

    /// <summary>
    /// Gets the auth revision at which the user was added, or 0 if this node did not apply that change itself. It
    /// distinguishes a user from a deleted user with the same name. The value can differ between nodes, so command
    /// results must not depend on it.
    /// </summary>
    internal long AddedAt { get; init; }
}

/// <summary>A role.</summary>
/// <param name="Name">The name.</param>
/// <param name="Permissions">The permissions, one per range, sorted by range.</param>
public sealed record AuthRole(string Name, ImmutableArray<Permission> Permissions);

/// <summary>An authentication token.</summary>
/// <param name="User">The user.</param>
/// <param name="TtlSeconds">The idle timeout, in seconds of log time.</param>
/// <param name="Deadline">The log time at which the token expires.</param>
public sealed record AuthToken(string User, long TtlSeconds, TimeSpan Deadline);

/// <summary>The effective permissions of a user: the union of the permissions of all its roles.</summary>
internal sealed record Grants(RangeSet Read, RangeSet Write)
{
    // The permission keys of the catalog start with their AclResource. These ranges hold all but AclResource.Acl.
    private static readonly KeyRange[] CatalogWithoutAcls =
    [
        new(new byte[] { 1 }, new byte[] { 7 }) { Space = KeySpace.Catalog },
        new(new byte[] { 8 }, new byte[] { 9 }) { Space = KeySpace.Catalog },
    ];

    public static Grants None { get; } = new(RangeSet.Empty, RangeSet.Empty);

    /// <summary>Returns the keys under Consul's root and the catalog. ACLs could create a root user.</summary>
    public static Grants OfConsulGuest(ApiSettings apis)
    {
        var own = RangeSet.Of([KeyRange.Prefix(apis.UnderRoot([])), .. CatalogWithoutAcls]);
        return new Grants(own, own);
    }

    public static Grants Of(AuthUser user, ImmutableSortedDictionary<string, AuthRole> roles)
    {
        var permissions = user
            .Roles.SelectMany(role => roles.TryGetValue(role, out var found) ? found.Permissions : [])
            .ToArray();
        return new Grants(Union(permissions, Access.Read), Union(permissions, Access.Write));
    }

    public bool Allow(Access access, in KeyRange range) =>
        (!access.HasFlag(Access.Read) || Read.Covers(range)) && (!access.HasFlag(Access.Write) || Write.Covers(range));

    private static RangeSet Union(Permission[] permissions, Access access) =>
        RangeSet.Of(permissions.Where(p => p.Access.HasFlag(access)).Select(p => p.Range));
}
