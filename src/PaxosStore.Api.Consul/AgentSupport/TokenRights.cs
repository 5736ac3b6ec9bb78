using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.AgentSupport;

/// <summary>A caller's permissions for services, nodes and agents, in a form that an agent can apply alone.</summary>
/// <param name="Version">A hash of the other fields.</param>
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
}

/// <summary>Access to a <see cref="KeyRange"/> of the keys that <see cref="AclRule.KeyOf"/> returns.</summary>
internal sealed record TokenGrant(Access Access, byte[] Start, byte[]? End)
{
    internal bool Covers(ReadOnlySpan<byte> key) =>
        (End is null ? KeyRange.SingleKey(Start) : new KeyRange(Start, End)).Contains(key);
}
