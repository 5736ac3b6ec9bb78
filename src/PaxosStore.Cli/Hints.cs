using PaxosStore.Cli.Connections;
using PaxosStore.Client;

namespace PaxosStore.Cli;

/// <summary>Adds the next step to an error from the cluster.</summary>
internal static class Hints
{
    private const string NoConnection = "can't connect to";
    private const string NoUser = "user name is empty";

    // The first match applies.
    private static readonly (string Text, string NextStep)[] KnownErrors =
    [
        ("errors in the certificate chain", "specify the members' CA with --cacert, and check the expiry dates"),
        ("RemoteCertificateNameMismatch", "use an address that the member's certificate contains"),
        (
            "Connection refused",
            "check that the members are running, or specify others with --endpoints or PAXOSCTL_ENDPOINTS"
        ),
        (
            NoConnection,
            "check --endpoints or PAXOSCTL_ENDPOINTS. A member with TLS needs https:// and --cacert, and may need "
                + "--cert and --key"
        ),
        (
            "not enough started members",
            "start the members that are down ('paxosctl doctor' shows which) or add a member before removing one"
        ),
        (
            "in sync with leader",
            "make sure that the member is running, and wait until 'paxosctl status' shows that it has caught up"
        ),
        ("remaining voters have caught up", "'paxosctl doctor' shows which members are behind"),
        ("membership change is not done", "'paxosctl doctor' shows which members are behind"),
        ("cannot promote a read replica", "remove it, and add it again without --replica and with an empty directory"),
        ("not capable", "upgrade all members, and start them without --max-feature-level"),
        ("can only promote a learner member", "the member is already a voting member; see 'paxosctl member list'"),
        (
            "too many learner members",
            "promote or remove an existing non-voting member ('paxosctl member list'), or start the members "
                + "with a higher --max-learners"
        ),
        ("Peer URLs already exists", "'paxosctl member list' shows which member uses the URL"),
        ("member not found", "'paxosctl member list' shows the members"),
        ("given member URLs are invalid", "one address of the form http://host:port or https://host:port is expected"),
        ("bad leader transferee", "only a voting member can become the leader; see 'paxosctl member list'"),
        ("not leader", "the leader has just changed: try again"),
        ("another membership change", "wait a moment and try again"),
        ("database space exceeded", "delete keys and compact ('paxosctl compact REVISION'), or raise the quota"),
        ("corrupt cluster", "'paxosctl doctor' shows which member differs: replace it, then 'paxosctl alarm disarm'"),
        ("on standby", "a migration has not ended, or has retired the cluster; 'paxosctl doctor' says what to do"),
        (
            "the store has been used",
            "etcd moves only into a new cluster: stop all members, then empty their directories"
        ),
        ("would open data", "to accept that, add --allow-open-access"),
        ("rpc not supported for learner", "this member is non-voting: specify a voting member with --endpoints"),
        (NoUser, "authentication is enabled: specify a user with --user NAME:PASSWORD or PAXOSCTL_USER"),
        (
            "invalid user ID or password",
            "check the user name and password. To reset the root password, see 'paxosctl offline auth-off --help'"
        ),
        (
            "permission denied",
            "keys need a role that covers them ('paxosctl role grant-permission'), and other requests need the "
                + "root role. Specify another user with --user"
        ),
        ("root user does not exist", "run 'paxosctl user add root' first"),
        ("root user does not have root role", "run 'paxosctl user grant-role root root' first"),
        ("authentication is not enabled", "the etcd API administers the store, so run 'paxosctl auth enable' first"),
        ("Consul sessions hold locks", "stop the programs that hold them; the dashboard's page Locks shows them"),
        ("shares etcd's keys", "give it a root of its own with 'paxosctl consul root --set consul/'"),
        ("user name already exists", "change its password with 'paxosctl user passwd'"),
        ("user name not found", "'paxosctl user list' shows the users"),
        ("role name not found", "create it with 'paxosctl role add'; 'paxosctl role list' shows the roles"),
        ("role name already exists", "'paxosctl role list' shows its permissions"),
        ("is not granted to the user", "'paxosctl user list' shows the roles of each user"),
        ("is not granted to the role", "give the range exactly as 'paxosctl role list' shows it"),
        ("invalid auth management", "the user root and its role must remain while authentication is enabled"),
        ("request is too large", "store a smaller value, or raise --max-request-bytes on every member"),
        ("maximum configured message size", "store a smaller value, or raise --max-request-bytes on every member"),
        ("no leader", "a majority of the members must be running and connected; run 'paxosctl doctor'"),
        ("no reply in time", "'paxosctl doctor' shows the state of the members; increase --timeout to wait longer"),
        ("request timed out", "'paxosctl doctor' shows the state of the members"),
        ("has been compacted", "'paxosctl status' shows the current revision"),
        ("is a future revision", "'paxosctl status' shows the current revision"),
    ];

    internal static string Explain(PaxosStoreException refused, ClusterAccess? access = null) =>
        refused.Outcome == Outcome.Unknown
            ? $"{AddNextStep(refused, access)}. The request may have been applied, so check before you retry"
            : AddNextStep(refused, access);

    /// <summary>Explains the failure of one step of a procedure, which reports the outcome itself.</summary>
    internal static string ExplainStep(Exception failure, ClusterAccess access) =>
        failure switch
        {
            PaxosStoreException refused => AddNextStep(refused, access),
            OperationCanceledException => "interrupted",
            _ => failure.Message.TrimEnd('.'),
        };

    private static string AddNextStep(PaxosStoreException refused, ClusterAccess? access)
    {
        var reason = refused.Reason;
        var known = KnownErrors.FirstOrDefault(hint => reason.Contains(hint.Text, StringComparison.Ordinal));
        var nextStep = (known.Text, access?.HasCertificate) switch
        {
            (NoConnection, false) => "the member may require a client certificate: specify --cert and --key. "
                + "Otherwise, check --endpoints or PAXOSCTL_ENDPOINTS",
            (NoUser, true) => "the member ignored the client certificate, which signs in only if it has a common name "
                + "and the member has --client-cert-auth. Otherwise, specify a user with --user or PAXOSCTL_USER",
            _ => known.NextStep,
        };
        return nextStep is null ? reason : $"{reason}: {nextStep}";
    }
}
