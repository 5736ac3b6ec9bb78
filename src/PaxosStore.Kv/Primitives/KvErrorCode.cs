namespace PaxosStore.Kv.Primitives;

/// <summary>Why a request failed; APIs map these to their protocol's codes and texts.</summary>
public enum KvErrorCode
{
    /// <summary>No error.</summary>
    None = 0,

    // The request itself or the state refused it: it did not happen.
    /// <summary>The key does not exist: a put was to keep its value or lease.</summary>
    KeyNotFound = 2,

    /// <summary>The revision has been compacted.</summary>
    Compacted = 7,

    /// <summary>The revision is in the future.</summary>
    FutureRevision = 8,

    /// <summary>The key lease does not exist.</summary>
    LeaseNotFound = 9,

    /// <summary>The key lease exists already.</summary>
    LeaseExists = 10,

    /// <summary>The encoded request is larger than allowed.</summary>
    RequestTooLarge = 12,

    /// <summary>
    /// The client session is unknown or has expired. The node opens a new one; whether an earlier attempt happened is
    /// unknown.
    /// </summary>
    ClientSessionExpired = 13,

    /// <summary>
    /// The store is full, or an operator has raised <see cref="AlarmKind.NoSpace"/>: it refuses commands that add data.
    /// </summary>
    NoSpace = 14,

    /// <summary>The operations of the request together exceed the work budget. Split the request.</summary>
    TooCostly = 15,

    // The membership of the cluster refused it: it did not happen.
    /// <summary>No member has that id.</summary>
    MemberNotFound = 30,

    /// <summary>Another member has that peer URL.</summary>
    PeerUrlExists = 31,

    /// <summary>The cluster has as many non-voting members as allowed.</summary>
    TooManyNonVoting = 32,

    /// <summary>The member has a vote already.</summary>
    MemberVotesAlready = 33,

    /// <summary>The non-voting member has not caught up with the leader's log.</summary>
    NonVotingNotReady = 34,

    /// <summary>The change would leave too few started voters.</summary>
    UnhealthyCluster = 35,

    /// <summary>This node does not lead.</summary>
    NotLeader = 36,

    /// <summary>The chosen successor is no voter of the cluster.</summary>
    BadLeaderTarget = 37,

    /// <summary>Another change of the members has not come into force yet. Try again shortly.</summary>
    ReconfigurationInProgress = 38,

    /// <summary>The peer URL is not valid.</summary>
    InvalidPeerUrl = 39,

    /// <summary>
    /// The member is known under another incarnation: the node that publishes has lost that journal and must join under
    /// a new id.
    /// </summary>
    WrongIncarnation = 40,

    // Users and roles refused it: it did not happen.
    /// <summary>Callers are checked and this one showed no credentials; or the name of a user is empty.</summary>
    UserEmpty = 60,

    /// <summary>The caller lacks the permission.</summary>
    PermissionDenied = 61,

    /// <summary>Users or roles have changed since the caller's credentials were checked. Check them again.</summary>
    AuthOldRevision = 62,

    /// <summary>There is no such user, it has no password, or the password is wrong.</summary>
    AuthFailed = 63,

    /// <summary>Callers are not checked.</summary>
    AuthNotEnabled = 64,

    /// <summary>The checking of callers needs a user <c>root</c>.</summary>
    RootUserNotExist = 65,

    /// <summary>The checking of callers needs a user <c>root</c> with the role <c>root</c>.</summary>
    RootRoleNotExist = 66,

    /// <summary>The user exists already.</summary>
    UserExists = 67,

    /// <summary>There is no such user.</summary>
    UserNotFound = 68,

    /// <summary>The name of a role is empty.</summary>
    RoleEmpty = 69,

    /// <summary>The role exists already.</summary>
    RoleExists = 70,

    /// <summary>There is no such role.</summary>
    RoleNotFound = 71,

    /// <summary>The user does not have the role.</summary>
    RoleNotGranted = 72,

    /// <summary>The role does not have the permission.</summary>
    PermissionNotGranted = 73,

    /// <summary>While callers are checked, the user <c>root</c> and its role can't be removed.</summary>
    InvalidAuthManagement = 74,

    // Refused by the catalog: did not happen.
    /// <summary>There is no such node.</summary>
    NodeNotFound = 80,

    /// <summary>There is no such service on the node.</summary>
    ServiceNotFound = 81,

    /// <summary>There is no such check on the node.</summary>
    CheckNotFound = 82,

    /// <summary>The check is critical.</summary>
    CheckCritical = 83,

    /// <summary>There is no such session.</summary>
    SessionNotFound = 84,

    // The store could not serve it.
    /// <summary>Bounded queues are full. It did not happen; try later.</summary>
    Overloaded = 50,

    /// <summary>No leader is known. It did not happen.</summary>
    NoLeader = 51,

    /// <summary>The store did not decide within the request time-out. A write may still happen.</summary>
    Timeout = 52,

    /// <summary>The leader changed, and the outcome was not known in time.</summary>
    LeaderChanged = 53,

    /// <summary>The node is stopping.</summary>
    Stopped = 54,

    /// <summary>
    /// An alarm of <see cref="AlarmKind.Corrupt"/> is up: commands that change keys or leases are refused until it is
    /// disarmed.
    /// </summary>
    Corrupt = 55,

    /// <summary>The node has not caught up with its cluster since it started. It did not happen.</summary>
    NotReady = 56,

    /// <summary>The command needs a higher feature level than the cluster has. It did not happen.</summary>
    FeatureLevelTooLow = 57,
}
