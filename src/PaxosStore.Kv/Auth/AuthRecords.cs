using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>What a permission allows.</summary>
[Flags]
public enum Access
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>To read and to watch.</summary>
    Read = 1,

    /// <summary>To put and to delete.</summary>
    Write = 2,

    /// <summary>Both.</summary>
    ReadWrite = 3,
}

/// <summary>Access to some keys.</summary>
public readonly record struct Permission(Access Access, KeyRange Range)
{
    internal static Permission Read(ref ByteReader reader) => new(reader.Enum<Access>(), reader.Range());

    internal void Write(ByteWriter writer) => writer.Byte((byte)Access).Range(Range);
}

/// <summary>A user.</summary>
/// <param name="Name">Its name.</param>
/// <param name="PasswordHash">Hash of its password; null for a user that has none and can't sign in with one.</param>
/// <param name="Roles">Its roles, in order.</param>
public sealed record AuthUser(string Name, string? PasswordHash, ImmutableSortedSet<string> Roles)
{
    /// <summary>Whether the user may do everything.</summary>
    public bool IsRoot => Roles.Contains(AuthState.Root);

    /// <summary>
    /// Revision of users and roles that added the user, if this node has applied that change itself; else 0. It tells a
    /// user from an earlier one of the same name. Nodes may differ in it, so no result of a command may depend on it.
    /// </summary>
    internal long AddedAt { get; init; }
}

/// <summary>A role.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Permissions">One per range, in the order of the ranges.</param>
public sealed record AuthRole(string Name, ImmutableArray<Permission> Permissions);

/// <summary>A token that stands for a user.</summary>
/// <param name="User">The user.</param>
/// <param name="TtlSeconds">How long it lasts unused, in seconds of log time.</param>
/// <param name="Deadline">Log time at which it ends.</param>
public sealed record AuthToken(string User, long TtlSeconds, TimeSpan Deadline);

/// <summary>What a user may do: the union of the permissions of its roles.</summary>
internal sealed record Grants(RangeSet Read, RangeSet Write)
{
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
