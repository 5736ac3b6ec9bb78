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
/// <param name="Roles">The roles, in ordinal order.</param>
public sealed record AuthUser(string Name, string? PasswordHash, ImmutableArray<string> Roles)
{
    /// <summary>Gets whether the user has the root role.</summary>
    public bool IsRoot => Has(AuthState.Root);

    /// <summary>
    /// Gets the auth revision at which the user was added. It tells the user from a deleted one of the same name.
    /// </summary>
    public long AddedAt { get; internal init; }

    /// <summary>Gets the auth revision before which a sign-in is outdated, as after a new password.</summary>
    internal long ValidFrom { get; init; }

    /// <summary>Gets a hash of the secret of the user's Consul token, or 0 if the user has no such token.</summary>
    internal ulong SecretHash { get; init; }

    /// <summary>Returns whether the user has a role.</summary>
    public bool Has(string role) => Roles.BinarySearch(role, StringComparer.Ordinal) >= 0;

    internal static ImmutableArray<string> Sort(IEnumerable<string> roles) =>
        [.. roles.Distinct().Order(StringComparer.Ordinal)];

    internal AuthUser With(string role, bool isGranted) =>
        this with
        {
            Roles = isGranted ? Sort(Roles.Append(role)) : Roles.Remove(role),
        };
}

/// <summary>A role.</summary>
/// <param name="Name">The name.</param>
/// <param name="Permissions">The permissions, one per range, sorted by range.</param>
public sealed record AuthRole(string Name, ImmutableArray<Permission> Permissions)
{
    /// <summary>Gets the permissions. It has no setter, because <see cref="Grants"/> derives from it.</summary>
    public ImmutableArray<Permission> Permissions { get; } = Permissions;

    /// <summary>Gets the index that all users of the role share.</summary>
    internal Grants Grants { get; } = Grants.Of(Permissions);
}

/// <summary>An authentication token.</summary>
/// <param name="User">The user.</param>
/// <param name="TtlSeconds">The idle timeout, in seconds of log time.</param>
/// <param name="Deadline">The log time at which the token expires.</param>
public sealed record AuthToken(string User, long TtlSeconds, TimeSpan Deadline);
