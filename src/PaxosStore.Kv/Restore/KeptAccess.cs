using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using static PaxosStore.Kv.Consul.CatalogKeys;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Carries users, roles, tokens, applications and Consul's ACL records over a restore; see <see cref="RestoreMerge"/>.
/// </summary>
internal sealed class KeptAccess(KvState present, KvState next, bool takesUsers, bool mayOpenAccess)
{
    private static readonly byte[] AclTables =
    [
        Policies,
        Tokens,
        Expiries,
        Profiles,
        Links,
        AclNames,
        Bootstrap,
        Roles,
        AuthMethods,
        BindingRules,
    ];

    public bool KeepsUsers { get; } = !takesUsers && RestoredAccess.Of(present.Auth).KeepsUsers(next.Auth);

    private ApiSettings? Settings =>
        KeepsUsers ? RestoredAccess.Of(present.Auth).GetKeptSettings(next.Auth, mayOpenAccess)
        : mayOpenAccess ? next.Auth.Apis
        : present.Auth.Apis.KeepClosed(present.Auth.Enabled, next.Auth);

    /// <summary>Returns why the restore must not take effect, or <see cref="KvErrorCode.None"/>.</summary>
    public KvErrorCode Validate()
    {
        if (Settings is null)
        {
            return KvErrorCode.RestoreOpensAccess;
        }

        // Under the backup's root, a Consul lock that is held now would be free.
        var needsOtherRoot = KeepsUsers
            ? RestoredAccess.Of(present.Auth).HidesConsulKeys(next.Store.Reader, next.Auth.Apis)
            : present.Auth.Apis.ConsulRoot != next.Auth.Apis.ConsulRoot
                && present.Store.Leases.Table.Values.Any(ConsulRootCommand.HoldsLock);
        return needsOtherRoot ? KvErrorCode.RestoreMovesRoot : KvErrorCode.None;
    }

    /// <summary>Gives the restored state the users that it will have.</summary>
    public void KeepUsers()
    {
        var auth =
            !KeepsUsers ? next.Auth.Succeed(present.Auth)
            : next.Auth.Enabled ? present.Auth.Switch(on: true)
            : present.Auth;
        next.Auth = auth.With(Settings!);
    }

    /// <summary>
    /// Keeps the present quotas that name an application, and takes the name from the backup's others. Such a name
    /// decides which znodes a user reaches. With the backup's, a user who was confined since would reach all again.
    /// </summary>
    public void KeepApplications()
    {
        if (!KeepsUsers)
        {
            return;
        }

        var kept = present.Store.Quotas.All.RemoveAll(quota => quota.Application.Length == 0);
        var saved = next
            .Store.Quotas.All.Where(quota => !kept.Any(quota.Overlaps))
            .Select(quota => quota with { Application = "" });
        var table = QuotaTable.Create(kept.Concat(saved).Take(PrefixQuota.MaxCount));
        next.Budget.Record(table.Work + ((long)kept.Length * next.Store.Quotas.All.Length));
        next.Store.Prefixes = next.Store.Measure(table, next.Budget);
    }

    /// <summary>Replaces the backup's ACL records, from which Consul's API derives users and roles.</summary>
    public void KeepAclRecords()
    {
        if (!KeepsUsers)
        {
            return;
        }

        var store = next.Store;
        store.Begin();
        foreach (var record in AclTables.SelectMany(table => store.Reader.LiveUnder(Of(table))))
        {
            store.Delete(record);
        }

        store.Commit();
        foreach (var record in AclTables.SelectMany(table => present.Store.Reader.LiveUnder(Of(table))))
        {
            store.Adopt(record);
        }
    }
}
