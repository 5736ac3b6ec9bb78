using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>All that one caller of the Consul API may do, for a comparison between two states.</summary>
/// <param name="IsRoot">Whether the caller may do everything.</param>
/// <param name="ConsulRoot">The keys that the API reaches.</param>
/// <param name="Permissions">The permissions of all its roles.</param>
public sealed record PermissionSet(bool IsRoot, string ConsulRoot, ImmutableArray<Permission> Permissions)
{
    /// <summary>Returns what a client without a token may do.</summary>
    public static PermissionSet OfAnonymous(AuthState auth) =>
        auth.Enabled && auth.IsOpen(ClientApi.Consul)
            ? new PermissionSet(IsRoot: false, auth.Apis.ConsulRoot, auth.ConsulGuest.Permissions)
            : Of(auth, AuthState.Anonymous);

    /// <summary>Reads what <see cref="Encode"/> has written.</summary>
    /// <exception cref="FormatException">The bytes are malformed.</exception>
    public static PermissionSet Decode(ReadOnlyMemory<byte> bytes) =>
        ByteCodec.Decode(bytes, static (ref r) => new PermissionSet(r.Flag(), r.Text(), r.List(Permission.Read)));

    /// <summary>Returns the set as bytes.</summary>
    public byte[] Encode() =>
        ByteCodec.Encode(writer =>
            writer.Flag(IsRoot).Text(ConsulRoot).List(Permissions, static (w, permission) => permission.Write(w))
        );

    /// <summary>Returns whether this set allows everything that another allows.</summary>
    public bool Includes(PermissionSet other)
    {
        if (IsRoot || other.IsRoot)
        {
            return IsRoot;
        }

        var reachesOtherKeys = !other.ConsulRoot.StartsWith(ConsulRoot, StringComparison.Ordinal);
        var sorted = Permissions.Sort(static (x, y) => AuthState.Compare(x.Range, y.Range));
        var own = new GrantUnion(AuthState.Initial.Roles, [], Grants.Of(permissions: sorted));
        return other
            .Permissions.Where(permission => !Interval.Of(permission.Range).IsEmpty)
            .All(permission =>
                own.Allows(permission.Access, permission.Range)
                && !(reachesOtherKeys && permission.Range.Space == KeySpace.User)
            );
    }

    /// <summary>Returns what a user may do, which is nothing if it does not exist.</summary>
    internal static PermissionSet Of(AuthState auth, string name)
    {
        var roles = auth.Users.GetValueOrDefault(name)?.Roles ?? [];
        return new PermissionSet(
            IsRoot: !auth.Enabled || roles.Contains(AuthState.Root),
            auth.Apis.ConsulRoot,
            [.. roles.SelectMany(role => auth.Roles.GetValueOrDefault(role)?.Permissions ?? [])]
        );
    }
}
