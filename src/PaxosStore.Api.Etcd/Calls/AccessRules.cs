using System.Collections.Frozen;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The access rules of all methods.</summary>
internal static class AccessRules
{
    private static readonly FrozenDictionary<string, AccessRule> Rules = BuildTable()
        .ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Returns the rule of a method with the full name <c>/package.Service/Method</c>.</summary>
    internal static AccessRule GetRule(string method) => Rules.GetValueOrDefault(method, AccessRule.Root);

    /// <summary>Returns how a method that sends no command could get past the ACLs of znodes.</summary>
    internal static AclBypass GetBypass(string method) =>
        method switch
        {
            "/etcdserverpb.Maintenance/Snapshot" or "/paxosstorepb.Restore/Summary" or "/paxosstorepb.Restore/Held" =>
                AclBypass.Direct,
            "/etcdserverpb.Cluster/MemberAdd" or "/etcdserverpb.Cluster/MemberUpdate" => AclBypass.Indirect,
            _ => AclBypass.None,
        };

    private static IEnumerable<KeyValuePair<string, AccessRule>> BuildTable() =>
        [
            .. Service(
                "etcdserverpb.KV",
                AccessRule.ByContent,
                "Range",
                "RangeStream",
                "Put",
                "DeleteRange",
                "Txn",
                "Compact"
            ),
            .. Service("etcdserverpb.Watch", AccessRule.ByContent, "Watch"),
            .. Service(
                "etcdserverpb.Lease",
                AccessRule.ByContent,
                "LeaseGrant",
                "LeaseRevoke",
                "LeaseKeepAlive",
                "LeaseTimeToLive",
                "LeaseLeases"
            ),
            // Clients such as Patroni list the members before they authenticate.
            .. Service("etcdserverpb.Cluster", AccessRule.Anyone, "MemberList"),
            .. Service(
                "etcdserverpb.Cluster",
                AccessRule.Root,
                "MemberAdd",
                "MemberRemove",
                "MemberUpdate",
                "MemberPromote"
            ),
            .. Service("etcdserverpb.Maintenance", AccessRule.User, "Status"),
            .. Service("etcdserverpb.Maintenance", AccessRule.ByContent, "Alarm"),
            .. Service("etcdserverpb.Maintenance", AccessRule.LocalRoot, "Defragment", "Hash", "HashKV", "Snapshot"),
            .. Service("etcdserverpb.Maintenance", AccessRule.Root, "MoveLeader", "Downgrade"),
            .. Service("etcdserverpb.Auth", AccessRule.Anyone, "Authenticate", "AuthStatus"),
            .. Service(
                "etcdserverpb.Auth",
                AccessRule.ByContent,
                "AuthEnable",
                "AuthDisable",
                "UserAdd",
                "UserGet",
                "UserList",
                "UserDelete",
                "UserChangePassword",
                "UserGrantRole",
                "UserRevokeRole",
                "RoleAdd",
                "RoleGet",
                "RoleList",
                "RoleDelete",
                "RoleGrantPermission",
                "RoleRevokePermission"
            ),
            .. Service("paxosstorepb.Retry", AccessRule.ByContent, "Register"),
            .. Service("paxosstorepb.Sequence", AccessRule.ByContent, "Write"),
            .. Service("paxosstorepb.Apis", AccessRule.Anyone, "Status"),
            .. Service("paxosstorepb.Apis", AccessRule.Root, "Switch", "SetConsulRoot"),
            .. Service("paxosstorepb.Quotas", AccessRule.Root, "List", "Set", "Remove"),
            .. Service("paxosstorepb.Leases", AccessRule.ByContent, "List", "RevokeUnused"),
            .. Service("paxosstorepb.Restore", AccessRule.Anyone, "Status"),
            .. Service("paxosstorepb.Restore", AccessRule.Root, "Summary", "Held", "Step", "RequestBackup"),
            .. Service("paxosstorepb.History", AccessRule.ByContent, "Changes", "Versions", "List", "Revert"),
            .. Service("paxosstorepb.History", AccessRule.Root, "Erase"),
            .. Service("paxosstorepb.Load", AccessRule.LocalRoot, "Top"),
            // This rule applies only to a request with WithNames. CallPath lets anybody ask for the report without
            // names.
            .. Service("paxosstorepb.Report", AccessRule.LocalRoot, "Health"),
            .. Service("v3lockpb.Lock", AccessRule.ByContent, "Lock", "Unlock"),
            .. Service(
                "v3electionpb.Election",
                AccessRule.ByContent,
                "Campaign",
                "Proclaim",
                "Leader",
                "Observe",
                "Resign"
            ),
            .. Service("grpc.health.v1.Health", AccessRule.Anyone, "Check", "Watch"),
        ];

    private static IEnumerable<KeyValuePair<string, AccessRule>> Service(
        string service,
        AccessRule rule,
        params string[] methods
    ) => methods.Select(method => KeyValuePair.Create($"/{service}/{method}", rule));
}
