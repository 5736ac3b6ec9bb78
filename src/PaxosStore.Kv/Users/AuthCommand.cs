using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Users;

/// <summary>A command that changes users, roles or tokens.</summary>
public abstract record AuthCommand : KvCommand
{
    internal sealed override bool RunsWhenCorrupt => true;

    /// <summary>The reserve lets an operator manage the users of a full store, as in etcd.</summary>
    internal sealed override QuotaRule QuotaRule => QuotaRule.Reserve;

    /// <summary>
    /// Gets whether the command may run in a <see cref="MigrationPhase.Retired"/> store. Its users have been copied to
    /// etcd, so an operator who deleted a user here would see a success, while that user could still use etcd. Signing
    /// in must work, because only <c>root</c> can save the last backup again, or end the retirement.
    /// </summary>
    internal virtual bool RunsWhenRetired => false;

    internal sealed override KvErrorCode Validate(KvState state) =>
        state.Cluster.Migration == MigrationPhase.Retired && !RunsWhenRetired
            ? KvErrorCode.Suspended
            : base.Validate(state);

    internal sealed override KvResult Apply(KvState state)
    {
        var auth = state.Auth;
        var error = Change(ref auth, state.LogTime);
        if (error == KvErrorCode.None && state.Rules.RecordsOpenedApis)
        {
            auth = RecordOpenedApi(auth);
        }

        while (auth.Tokens.Count > state.Quota.CacheBytes / Costs.TokenBytes)
        {
            auth = auth.WithoutToken(auth.Tokens.Victim);
        }

        state.Auth = auth;
        return KvResult.Of(error);
    }

    /// <summary>Replaces <paramref name="auth"/> with the updated state, or returns an error.</summary>
    internal abstract KvErrorCode Change(ref AuthState auth, TimeSpan now);

    /// <summary>Records which API a successful change has opened or closed by name.</summary>
    internal virtual AuthState RecordOpenedApi(AuthState auth) => auth;
}
