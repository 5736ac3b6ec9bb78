using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.State;

/// <summary>Protects the secrets in tokens and in prepared queries.</summary>
internal static class TokenSecrets
{
    /// <summary>Whether the caller may see the secrets of tokens. A guest of an open API may not.</summary>
    internal static bool CanReadSecrets(this CallerView state) =>
        state.View.Auth.Check(state.Caller, Access.Write, AclRule.KeyOf(AclResource.Acl, "")) == KvErrorCode.None;
}
