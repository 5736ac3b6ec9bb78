using System.Text;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Audit;

/// <summary>Says how the audit log shows the commands of all APIs.</summary>
public static class AuditedCommands
{
    /// <summary>The operation that trades a JWT for a token. Unlike the others, it needs no administrator.</summary>
    public const string LoginOperation = "acl login";

    /// <summary>Returns whether a command only keeps a lease or a session alive, so that it is no write.</summary>
    public static bool IsRenewal(KvCommand command) => command is LeaseKeepAliveCommand or SessionRenewCommand;

    /// <summary>
    /// Describes an administrator's command by names only, never by a password or a secret. Returns null for any other
    /// command.
    /// </summary>
    public static (string Operation, string Subject)? Describe(KvCommand command) =>
        command switch
        {
            UserAddCommand add => ("user add", add.Name),
            UserDeleteCommand delete => ("user delete", delete.Name),
            UserPasswordCommand change => ("user passwd", change.Name),
            UserRoleCommand role => (role.Grant ? "user grant-role" : "user revoke-role", $"{role.User} {role.Role}"),
            RoleAddCommand add => ("role add", add.Name),
            RoleDeleteCommand delete => ("role delete", delete.Name),
            RoleGrantCommand grant => (
                "role grant-permission",
                $"{grant.Role} {grant.Permission.Access} {Describe(grant.Permission.Range)}"
            ),
            RoleRevokeCommand revoke => ("role revoke-permission", $"{revoke.Role} {Describe(revoke.Range)}"),
            AuthSwitchCommand auth => (auth.Enable ? "auth enable" : "auth disable", "Etcd"),
            ApiSwitchCommand api => (api.Close ? "auth enable" : "auth disable", api.Api.ToString()),
            AclTokenCommand { Mode: AclTokenMode.Create, Token: { AuthMethod: not "" } token } => (
                LoginOperation,
                $"{token.AuthMethod} {token.Accessor}"
            ),
            AclTokenCommand token => ("acl token write", token.Token.Accessor),
            AclPolicyCommand policy => ("acl policy write", policy.Policy.Name),
            AclPolicyRulesCommand correction => ("acl policy correct", correction.Id),
            AclDeleteCommand delete => (delete.IsToken ? "acl token delete" : "acl policy delete", delete.Id),
            AclRoleCommand role => ("acl role write", role.Role.Name),
            AclRoleDeleteCommand delete => ("acl role delete", delete.Id),
            AclAuthMethodCommand method => ("acl auth-method write", method.Method.Name),
            AclAuthMethodDeleteCommand delete => ("acl auth-method delete", delete.Name),
            AclBindingRuleCommand rule => ("acl binding-rule write", rule.Rule.Id),
            AclBindingRuleDeleteCommand delete => ("acl binding-rule delete", delete.Id),
            ConsulRootCommand root => ("consul root", root.Root),
            QuotaSetCommand { Quota: var quota } => ("quota set", $"{quota.Space} {quota.Prefix} {quota.Limit.Bytes}"),
            QuotaRemoveCommand remove => ("quota remove", $"{remove.Space} {remove.Prefix}"),
            CompactCommand compact => ("compact", $"{compact.Revision}"),
            AlarmCommand alarm => (alarm.Raise ? "alarm raise" : "alarm disarm", alarm.Kind.ToString()),
            RestoreCommitCommand { TakesUsers: true } restore => ("restore with users", $"{restore.Id:x}"),
            RestoreEndCommand restore => ("restore", $"{restore.Id:x}"),
            EraseHistoryCommand => ("erase-history", ""),
            SuspendCommand suspend => (suspend.Retires ? "migrate back" : "migrate suspend", ""),
            SwitchCommand migration => ("migrate switch", $"{migration.RestoreId:x}"),
            ConsulMigrationCommand migration => ("migrate consul", $"{migration.Index}"),
            _ => null,
        };

    private static string Describe(in KeyRange range) =>
        Encoding.UTF8.GetString(range.Start.Span)
        + (range.End is { } end ? $"..{Encoding.UTF8.GetString(end.Span)}" : "");
}
