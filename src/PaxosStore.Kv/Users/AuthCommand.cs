using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>A command that changes users, roles or tokens.</summary>
public abstract record AuthCommand : KvCommand
{
    internal sealed override bool RunsWhenCorrupt => true;

    /// <summary>The reserve lets an operator manage the users of a full store, as in etcd.</summary>
    internal sealed override QuotaRule QuotaRule => QuotaRule.Reserve;

    internal sealed override KvResult Apply(KvState state)
    {
        var auth = state.Auth;
        var error = Change(ref auth, state.LogTime);
        while (auth.Tokens.Count > state.Quota.CacheBytes / AuthState.TokenBytes)
        {
            auth = auth.WithoutToken(auth.Tokens.Victim);
        }

        state.Auth = auth;
        return KvResult.Of(error);
    }

    /// <summary>Replaces <paramref name="auth"/> with the updated state, or returns an error.</summary>
    internal abstract KvErrorCode Change(ref AuthState auth, TimeSpan now);
}
