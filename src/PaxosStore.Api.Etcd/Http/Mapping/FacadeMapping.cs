using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>The arguments of <c>MapPaxosStore</c>: what an application serves at one path.</summary>
/// <param name="Path">The path in front of the routes.</param>
/// <param name="User">The user of the store whose permissions the callers get, or null.</param>
/// <param name="KeyPrefix">The beginning of all keys that the routes serve, or null.</param>
/// <param name="IsReadOnly">Whether the routes refuse all writes and renewals.</param>
internal sealed record FacadeMapping(string Path, string? User, string? KeyPrefix, bool IsReadOnly)
{
    /// <summary>Gets the user as which the application itself calls the store, or null.</summary>
    internal string? ApplicationUser { get; init; }

    /// <summary>Gets the limit that the prefix and <see cref="IsReadOnly"/> set for every caller, or null.</summary>
    internal Confinement? Keys { get; } =
        KeyPrefix is null && !IsReadOnly
            ? null
            : new(
                new Permission(
                    IsReadOnly ? Access.Read : Access.ReadWrite,
                    KeyRange.Prefix(Encoding.UTF8.GetBytes(KeyPrefix ?? ""))
                )
            );
}
