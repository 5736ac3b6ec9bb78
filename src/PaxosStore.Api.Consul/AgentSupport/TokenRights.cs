using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.AgentSupport;

/// <summary>A caller's permissions for services, nodes and agents, in a form that an agent can apply alone.</summary>
/// <param name="Version">Changes whenever any caller's permissions may have changed.</param>
/// <param name="IsUnlimited">Whether the caller may do everything.</param>
/// <param name="Grants">The permissions of any other caller.</param>
/// <param name="ExpiresUnixMs">The time at which the token expires by the wall clock, or 0.</param>
/// <param name="IsLasting">
/// Whether a later sync tells the agent of a change. That is false for a password, and for the token of a user.
/// </param>
internal sealed record TokenRights(
    string Version,
    bool IsUnlimited,
    TokenGrant[] Grants,
    long ExpiresUnixMs,
    bool IsLasting
)
{
    /// <summary>The rights of every caller while the API is open.</summary>
    internal static TokenRights Open { get; } = new("", IsUnlimited: true, [], ExpiresUnixMs: 0, IsLasting: false);

    internal static string VersionOf(KvView view) => $"{view.Cluster.Incarnation}-{view.Auth.Revision}";

    /// <param name="view">A state with authentication.</param>
    /// <param name="user">The name of an existing user.</param>
    /// <param name="token">The user's ACL token, or null if the caller has sent other credentials.</param>
    internal static TokenRights Of(KvView view, string user, AclToken? token)
    {
        var account = view.Auth.Users[user];
        var grants = account
            .Roles.SelectMany(role => view.Auth.Roles.GetValueOrDefault(role)?.Permissions ?? [])
            .Where(permission => IsForAgents(permission.Range))
            .Select(permission => new TokenGrant(
                permission.Access,
                permission.Range.Start.ToArray(),
                permission.Range.End?.ToArray()
            ));
        var expiry = token is { AuthMethod: "" } ? token.ExpiresUnixMs : 0;
        return new TokenRights(VersionOf(view), account.IsRoot, [.. grants], expiry, IsLasting: token is not null);
    }

    internal bool Allows(AclResource resource, string name, Access access = Access.Read)
    {
        var key = AclRule.KeyOf(resource, name).Start;
        return IsUnlimited || Array.Exists(Grants, grant => grant.Access.HasFlag(access) && grant.Covers(key.Span));
    }

    /// <exception cref="ConsulException">The caller lacks the permission.</exception>
    internal void Demand(AclResource resource, string name, Access access)
    {
        if (!Allows(resource, name, access))
        {
            var permission = $"{resource}:{access}".ToLowerInvariant();
            throw ConsulException.Forbidden($"{ConsulException.Denied}: the token lacks {permission} on \"{name}\"");
        }
    }

    private static bool IsForAgents(KeyRange range) =>
        range.Space == KeySpace.Catalog
        && range.Start.Span is [(byte)AclResource.Service or (byte)AclResource.Node or (byte)AclResource.Agent, ..];
}

/// <summary>Access to a <see cref="KeyRange"/> of the keys that <see cref="AclRule.KeyOf"/> returns.</summary>
internal sealed record TokenGrant(Access Access, byte[] Start, byte[]? End)
{
    internal bool Covers(ReadOnlySpan<byte> key) =>
        (End is null ? KeyRange.SingleKey(Start) : new KeyRange(Start, End)).Contains(key);
}
