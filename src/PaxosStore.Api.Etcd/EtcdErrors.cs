using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// The errors of the etcd API. Messages and status codes must match etcd's exactly, because clients identify an error
/// by its message and use its code to decide whether to retry.
/// </summary>
internal static class EtcdErrors
{
    /// <summary>The trailer with the <see cref="KvErrorCode"/>, so that paxosctl need not parse messages.</summary>
    private const string CodeTrailer = "paxosstore-error";

    // Request validation.
    internal static RpcException EmptyKey => CreateError(StatusCode.InvalidArgument, "key is not provided");
    internal static RpcException KeyNotFound => CreateError(StatusCode.InvalidArgument, "key not found");
    internal static RpcException ValueProvided => CreateError(StatusCode.InvalidArgument, "value is provided");
    internal static RpcException LeaseProvided => CreateError(StatusCode.InvalidArgument, "lease is provided");
    internal static RpcException TooManyOps =>
        CreateError(StatusCode.InvalidArgument, "too many operations in txn request");
    internal static RpcException DuplicateKey =>
        CreateError(StatusCode.InvalidArgument, "duplicate key given in txn request");
    internal static RpcException InvalidSort => CreateError(StatusCode.InvalidArgument, "invalid sort option");
    internal static RpcException InvalidCompare => CreateError(StatusCode.InvalidArgument, "invalid compare option");
    internal static RpcException RequestTooLarge =>
        CreateError(StatusCode.InvalidArgument, "request is too large").WithCode(KvErrorCode.RequestTooLarge);
    internal static RpcException LeaseTtlTooLarge => CreateError(StatusCode.OutOfRange, "too large lease TTL");
    internal static RpcException BadRequestNumber =>
        CreateError(StatusCode.InvalidArgument, "paxosstore-request must be <client>/<number>/<lowest pending number>");
    internal static RpcException BadMessage =>
        new(new Status(StatusCode.Internal, "grpc: error unmarshalling request"));

    // Go's gRPC library also names the format; .NET's does not reveal it.
    internal static RpcException BadFrame =>
        new(new Status(StatusCode.Internal, "grpc: received unexpected payload format"));

    internal static RpcException NotOneMessage =>
        new(new Status(StatusCode.Internal, "grpc: a unary call must have exactly one complete message"));

    internal static RpcException UnknownCompression =>
        new(
            new Status(StatusCode.Unimplemented, "grpc: the compression is unknown; use gzip or deflate"),
            new Metadata { { "grpc-accept-encoding", "identity,gzip,deflate" } }
        );

    /// <summary>Gets the error for an oversized request, with the text that the streams get from grpc-dotnet.</summary>
    internal static RpcException ReceivedTooMuch =>
        new(new Status(StatusCode.ResourceExhausted, "Received message exceeds the maximum configured message size."));

    /// <summary>Returns the error for a reply beyond protobuf's limit of 2 GiB, which no client could decode.</summary>
    internal static RpcException MessageTooLong(long bytes, bool hasWritten) =>
        hasWritten
            ? CreateError(StatusCode.Unknown, $"the write was applied, but its reply of {bytes} bytes exceeds 2 GiB")
            : CreateError(StatusCode.ResourceExhausted, $"the reply of {bytes} bytes exceeds 2 GiB; read in pages");

    internal static RpcException Unexpected => new(new Status(StatusCode.Internal, "etcdserver: internal error"));

    // Revisions and leases.
    internal static RpcException Compacted =>
        CreateError(StatusCode.OutOfRange, "mvcc: required revision has been compacted");
    internal static RpcException FutureRevision =>
        CreateError(StatusCode.OutOfRange, "mvcc: required revision is a future revision");
    internal static RpcException LeaseNotFound => CreateError(StatusCode.NotFound, "requested lease not found");
    internal static RpcException LeaseExists => CreateError(StatusCode.FailedPrecondition, "lease already exists");

    // Membership.
    internal static RpcException MemberBadUrls =>
        CreateError(StatusCode.InvalidArgument, "given member URLs are invalid").WithCode(KvErrorCode.InvalidPeerUrl);
    internal static RpcException MemberNotFound => CreateError(StatusCode.NotFound, "member not found");
    internal static RpcException PeerUrlExists =>
        CreateError(StatusCode.FailedPrecondition, "Peer URLs already exists");
    internal static RpcException TooManyLearners =>
        CreateError(StatusCode.FailedPrecondition, "too many learner members in cluster");
    internal static RpcException MemberNotLearner =>
        CreateError(StatusCode.FailedPrecondition, "can only promote a learner member");
    internal static RpcException LearnerNotReady =>
        CreateError(StatusCode.FailedPrecondition, "can only promote a learner member which is in sync with leader");
    internal static RpcException NotLeader => CreateError(StatusCode.FailedPrecondition, "not leader");
    internal static RpcException BadLeaderTransferee =>
        CreateError(StatusCode.FailedPrecondition, "bad leader transferee");

    // etcd also uses the code Unknown for this error.
    internal static RpcException MemberNotEnoughStarted =>
        CreateError(StatusCode.Unknown, "re-configuration failed due to not enough started members");

    // etcd has no error for this case.
    internal static RpcException Reconfiguring =>
        CreateError(StatusCode.Unavailable, "another membership change is in progress, try again shortly");

    // Authentication and authorization.
    internal static RpcException UserEmpty =>
        CreateError(StatusCode.InvalidArgument, "user name is empty").WithCode(KvErrorCode.UserEmpty);
    internal static RpcException RoleEmpty => CreateError(StatusCode.InvalidArgument, "role name is empty");
    internal static RpcException AuthFailed =>
        CreateError(StatusCode.InvalidArgument, "authentication failed, invalid user ID or password");
    internal static RpcException PermissionNotGiven => CreateError(StatusCode.InvalidArgument, "permission not given");
    internal static RpcException InvalidAuthManagement =>
        CreateError(StatusCode.InvalidArgument, "invalid auth management").WithCode(KvErrorCode.InvalidAuthManagement);
    internal static RpcException AuthOldRevision =>
        CreateError(StatusCode.InvalidArgument, "revision of auth store is old");
    internal static RpcException RootUserNotExist =>
        CreateError(StatusCode.FailedPrecondition, "root user does not exist");
    internal static RpcException RootRoleNotExist =>
        CreateError(StatusCode.FailedPrecondition, "root user does not have root role");
    internal static RpcException UserExists => CreateError(StatusCode.FailedPrecondition, "user name already exists");
    internal static RpcException UserNotFound =>
        CreateError(StatusCode.FailedPrecondition, "user name not found").WithCode(KvErrorCode.UserNotFound);
    internal static RpcException RoleExists => CreateError(StatusCode.FailedPrecondition, "role name already exists");
    internal static RpcException RoleNotFound =>
        CreateError(StatusCode.FailedPrecondition, "role name not found").WithCode(KvErrorCode.RoleNotFound);
    internal static RpcException RoleNotGranted =>
        CreateError(StatusCode.FailedPrecondition, "role is not granted to the user");
    internal static RpcException PermissionNotGranted =>
        CreateError(StatusCode.FailedPrecondition, "permission is not granted to the role");
    internal static RpcException AuthNotEnabled =>
        CreateError(StatusCode.FailedPrecondition, "authentication is not enabled");
    internal static RpcException PermissionDenied => CreateError(StatusCode.PermissionDenied, "permission denied");
    internal static RpcException InvalidAuthToken => CreateError(StatusCode.Unauthenticated, "invalid auth token");

    // bcrypt ignores all bytes after the first 72, so a truncated password would also be accepted.
    internal static RpcException PasswordTooLong =>
        CreateError(StatusCode.InvalidArgument, "password is longer than 72 bytes");

    internal static RpcException PasswordNotAllowed =>
        CreateError(
            StatusCode.FailedPrecondition,
            "the user was added without a password, and can't get one; add another user with a password"
        );

    // This error is missing from etcd's error table, so etcd sends it with the code Unknown and no prefix.
    internal static RpcException NoPasswordUser =>
        new(new Status(StatusCode.Unknown, "auth: authentication failed, password was given for no password user"));

    // Downgrades.
    internal static RpcException DowngradeVersionFormat =>
        CreateError(StatusCode.InvalidArgument, "wrong downgrade target version format");
    internal static RpcException DowngradeVersion =>
        CreateError(StatusCode.InvalidArgument, "invalid downgrade target version");
    internal static RpcException NoDowngrade => CreateError(StatusCode.FailedPrecondition, "no inflight downgrade job");

    // Capacity and availability.
    internal static RpcException NoSpace => CreateError(StatusCode.ResourceExhausted, "mvcc: database space exceeded");
    internal static RpcException UnknownAlarm => CreateError(StatusCode.InvalidArgument, "unknown alarm");
    internal static RpcException TooManyRequests => CreateError(StatusCode.ResourceExhausted, "too many requests");
    internal static RpcException BadConsulRoot =>
        CreateError(
            StatusCode.InvalidArgument,
            $"the root must end with a slash and have at most {Kv.Auth.ApiSettings.MaxRootLength} characters"
        );

    internal static RpcException ApisInUse(string[] apis) =>
        CreateError(
            StatusCode.FailedPrecondition,
            $"authentication would also lock out the clients of {string.Join(" and ", apis)}; run 'paxosctl auth "
                + $"enable{string.Concat(apis.Select(api => $" --keep-open {api}"))}', or omit those flags if the "
                + "clients have credentials"
        );

    internal static RpcException UnknownApi => CreateError(StatusCode.InvalidArgument, "the API is unknown");

    internal static RpcException NoLeader =>
        CreateError(StatusCode.Unavailable, "no leader").WithCode(KvErrorCode.NoLeader);
    internal static RpcException LeaderChanged => CreateError(StatusCode.Unavailable, "leader changed");
    internal static RpcException RequestTimedOut => CreateError(StatusCode.Unavailable, "request timed out");
    internal static RpcException ServerStopped => CreateError(StatusCode.Unavailable, "server stopped");
    internal static RpcException OutOfService =>
        CreateError(StatusCode.Unavailable, "this member is out of service; ask another member");
    internal static RpcException CorruptCluster => CreateError(StatusCode.DataLoss, "corrupt cluster");

    /// <summary>
    /// Gets the refusal of a call that has not begun. etcd's Go client spreads its calls over all members, and repeats
    /// a write elsewhere only after exactly this text. A call that may have had an effect must never get it.
    /// </summary>
    internal static RpcException NotStarted =>
        new RpcException(new Status(StatusCode.Unavailable, "there is no connection available")).WithCode(
            KvErrorCode.OutOfService
        );

    // Cancellation by the client.
    internal static RpcException RequestCanceled => CreateError(StatusCode.Cancelled, "request canceled");
    internal static RpcException WatchCanceled => CreateError(StatusCode.Cancelled, "watch canceled");
    internal static RpcException DeadlineExceeded =>
        new(new Status(StatusCode.DeadlineExceeded, "context deadline exceeded"));

    // Locks and elections. etcd sends these errors without the "etcdserver:" prefix.
    internal static RpcException LockExpired => Plain("mutex: session is expired");
    internal static RpcException CandidateExpired => Plain("election: session is expired");
    internal static RpcException ElectionNoLeader => Plain("election: no leader");
    internal static RpcException ElectionNotLeader => Plain("election: not leader");
    internal static RpcException MissingLeaderKey => Plain("\"leader\" field must be provided");

    // RangeStream.
    internal static RpcException StreamSort =>
        new(new Status(StatusCode.Unimplemented, "RangeStream does not support custom sort orders"));
    internal static RpcException StreamFilter =>
        new(new Status(StatusCode.Unimplemented, "RangeStream does not support revision filters"));

    // Watch cancel reasons, which are sent as text in a WatchResponse.
    internal const string WatchCompacted = "etcdserver: mvcc: required revision has been compacted";
    internal const string WatchDuplicateId = "mvcc: duplicate watch ID provided on the WatchStream";
    internal const string WatchEmptyRange = "mvcc: watcher range is empty";

    /// <summary>
    /// Formats an error as a watch cancel reason. The text uses Go's format, because clients parse it.
    /// </summary>
    internal static string WatchRefused(RpcException error) =>
        $"rpc error: code = {error.StatusCode} desc = {error.Status.Detail}";

    // Errors that a member reports in its status.
    internal const string StatusNoLeader = "etcdserver: no leader";
    internal const string StatusSuspended = "etcdserver: the store is suspended until a migration ends";

    /// <summary>
    /// Returns the error for requests that a non-voting member does not serve. Go's client tries another member only
    /// for the code that its own version of etcd uses.
    /// </summary>
    internal static RpcException NotForLearner(bool atLeast36) =>
        CreateError(atLeast36 ? StatusCode.FailedPrecondition : StatusCode.Unavailable, "rpc not supported for learner")
            .WithCode(KvErrorCode.AwaitsPromotion);

    /// <summary>
    /// Clients take most errors, such as "too many requests", "no leader" or "invalid auth token", to mean that the
    /// write did not happen. So an unknown outcome keeps its code only if the code's error leaves the outcome open.
    /// </summary>
    internal static RpcException FromStore(KvException error) =>
        error switch
        {
            // The write was applied, and only its reply is too large. Use a code that clients do not retry, or they
            // would write twice.
            { Code: KvErrorCode.ReplyTooLarge, Outcome: KvOutcome.Unknown } => CreateError(
                StatusCode.Unknown,
                "the write was applied, but its reply needs more memory than the member has; ask for fewer values"
            ),
            { Outcome: KvOutcome.Unknown } when !LeavesOutcomeOpen(error.Code) => RequestTimedOut,
            _ => FromStore(error.Code),
        };

    private static bool LeavesOutcomeOpen(KvErrorCode code) =>
        code
            is KvErrorCode.Timeout
                or KvErrorCode.LeaderChanged
                or KvErrorCode.OutOfService
                or KvErrorCode.Stopped
                or KvErrorCode.ValueDamaged
                or KvErrorCode.ChangeNotDone;

    /// <summary>
    /// The protobuf parser stops at 100 nested messages, and a level of a transaction takes two. Only its text tells
    /// that from a damaged message.
    /// </summary>
    internal static RpcException FromParser(InvalidProtocolBufferException error) =>
        error.Message.Contains("levels of nesting", StringComparison.Ordinal)
            ? CreateError(StatusCode.InvalidArgument, "transactions nest more than 49 levels deep")
            : BadMessage;

    /// <summary>
    /// Returns the error for a request that failed with <paramref name="exception"/>; null for an unexpected failure.
    /// </summary>
    internal static RpcException? Map(Exception exception, EtcdCall context) =>
        exception switch
        {
            KvException refused => FromStore(refused),
            OperationCanceledException or IOException when context.CancellationToken.IsCancellationRequested =>
                Cancelled(context),
            OperationCanceledException => context.End?.Reason() is { } reason
                ? FromStore(reason.Code)
                : RequestTimedOut,
            InvalidProtocolBufferException invalid => FromParser(invalid),

            // The gRPC library throws this when it reads a malformed frame. This store never throws it.
            InvalidDataException when IsFromGrpc(exception) => BadFrame,

            // The gRPC library throws this on a write to a call that its client has cancelled.
            InvalidOperationException when context.CancellationToken.IsCancellationRequested && IsFromGrpc(exception) =>
                Cancelled(context),

            // At the deadline, the library first completes the response and then cancels the call. A stream that writes
            // or flushes between the two gets this from the library or from the web server.
            InvalidOperationException
                when context.Deadline <= DateTime.UtcNow && (IsFromGrpc(exception) || IsFromKestrel(exception)) =>
                DeadlineExceeded,
            _ => null,
        };

    // Reads the stack trace, because Exception.Source needs reflection metadata that the Native AOT build lacks.
    private static bool IsFromGrpc(Exception exception) =>
        exception.StackTrace.AsSpan().TrimStart().StartsWith("at Grpc.", StringComparison.Ordinal);

    private static bool IsFromKestrel(Exception exception) =>
        exception.StackTrace.AsSpan().TrimStart().StartsWith("at Microsoft.AspNetCore.", StringComparison.Ordinal);

    private static RpcException Cancelled(ServerCallContext context) =>
        context.Deadline <= DateTime.UtcNow ? DeadlineExceeded : RequestCanceled;

    internal static RpcException FromStore(KvErrorCode code) => Describe(code).WithCode(code);

    internal static bool HasCode(this RpcException error, KvErrorCode code) =>
        error.Trailers.GetValue(CodeTrailer) == code.ToString();

    private static RpcException WithCode(this RpcException error, KvErrorCode code) =>
        new(error.Status, new Metadata { { CodeTrailer, code.ToString() } });

    private static RpcException Describe(KvErrorCode code) =>
        code switch
        {
            KvErrorCode.KeyNotFound => KeyNotFound,
            KvErrorCode.Compacted => Compacted,
            KvErrorCode.FutureRevision => FutureRevision,
            KvErrorCode.LeaseNotFound => LeaseNotFound,
            KvErrorCode.LeaseExists => LeaseExists,
            KvErrorCode.TooCostly => CreateError(
                StatusCode.InvalidArgument,
                "request scans or writes too much; split it"
            ),
            KvErrorCode.RequestTooLarge => RequestTooLarge,
            KvErrorCode.ClientSessionExpired => RequestTimedOut,
            KvErrorCode.RequestForgotten => CreateError(StatusCode.Aborted, "request is no longer remembered"),

            // Clients recognize this error by its exact text, so it can't name the limit.
            KvErrorCode.NoSpace or KvErrorCode.QuotaExceeded or KvErrorCode.ShareExceeded => NoSpace,
            KvErrorCode.QuotaInvalid => CreateError(
                StatusCode.InvalidArgument,
                "a quota needs a prefix, or a znode's path such as /app, outside /zookeeper; prefix and name may have "
                    + $"{PrefixQuota.MaxTextBytes} bytes each, and a store may have {PrefixQuota.MaxCount} quotas"
            ),
            KvErrorCode.QuotaOverlaps => CreateError(
                StatusCode.FailedPrecondition,
                "the prefix overlaps another one with a quota; see 'paxosctl quota list'"
            ),
            KvErrorCode.QuotaDoesNotFit => CreateError(
                StatusCode.FailedPrecondition,
                "the quota does not fit into the store; see 'paxosctl quota list'"
            ),
            KvErrorCode.QuotaNotFound => CreateError(
                StatusCode.FailedPrecondition,
                "the prefix has no quota; see 'paxosctl quota list'"
            ),
            KvErrorCode.NoMemory => CreateError(
                StatusCode.ResourceExhausted,
                "mvcc: database space exceeded: the memory holds no more keys; "
                    + "delete keys or give the members more memory"
            ),
            KvErrorCode.ValueDamaged => CreateError(
                StatusCode.Unavailable,
                "this member's copy of a value is damaged; ask another member"
            ),
            KvErrorCode.DefragmentFailed => CreateError(
                StatusCode.FailedPrecondition,
                "the member can't write a snapshot or delete its old files; run 'paxosctl doctor' for the cause"
            ),
            KvErrorCode.NotReady => NoLeader,
            KvErrorCode.FeatureLevelTooLow => CreateError(StatusCode.FailedPrecondition, "not capable"),
            KvErrorCode.MemberNotFound => MemberNotFound,
            KvErrorCode.PeerUrlExists => PeerUrlExists,
            KvErrorCode.TooManyNonVoting => TooManyLearners,
            KvErrorCode.MemberAlreadyVoting => MemberNotLearner,
            KvErrorCode.NoPeerPort => CreateError(
                StatusCode.FailedPrecondition,
                "this embedded member has no peer port: set its Members or ListenPeerUrl, and restart it"
            ),
            KvErrorCode.MemberDoesNotFit => CreateError(
                StatusCode.FailedPrecondition,
                "cannot promote a member whose quota, retention or version does not fit the cluster; see its log"
            ),
            KvErrorCode.AwaitsPromotion => NotForLearner(atLeast36: true),
            KvErrorCode.NonVotingNotReady => LearnerNotReady,
            KvErrorCode.UnhealthyCluster => MemberNotEnoughStarted,
            KvErrorCode.NotLeader => NotLeader,
            KvErrorCode.BadLeaderTarget => BadLeaderTransferee,
            KvErrorCode.LeaderTargetNotReady => CreateError(
                StatusCode.FailedPrecondition,
                "the new leader is down, lags or can't write, choose another or try again when it has caught up"
            ),
            KvErrorCode.ReconfigurationInProgress => Reconfiguring,
            KvErrorCode.InvalidPeerUrl => MemberBadUrls,
            KvErrorCode.VotersNotCaughtUp => CreateError(
                StatusCode.FailedPrecondition,
                "too few of the remaining voters have caught up, try again when they have"
            ),
            KvErrorCode.ChangeNotDone => CreateError(
                StatusCode.Unavailable,
                "the membership change is not done until the new voters have caught up; keep all members running"
            ),
            KvErrorCode.UserEmpty => UserEmpty,
            KvErrorCode.PermissionDenied => PermissionDenied,
            KvErrorCode.AuthOldRevision => AuthOldRevision,

            // Authenticate maps this code itself. In all other calls it means that the token is invalid.
            KvErrorCode.AuthFailed => InvalidAuthToken,
            KvErrorCode.AuthNotEnabled => AuthNotEnabled,
            KvErrorCode.RootUserNotExist => RootUserNotExist,
            KvErrorCode.RootRoleNotExist => RootRoleNotExist,
            KvErrorCode.UserExists => UserExists,
            KvErrorCode.UserNotFound => UserNotFound,
            KvErrorCode.RoleEmpty => RoleEmpty,
            KvErrorCode.RoleExists => RoleExists,
            KvErrorCode.RoleNotFound => RoleNotFound,
            KvErrorCode.RoleNotGranted => RoleNotGranted,
            KvErrorCode.PermissionNotGranted => PermissionNotGranted,
            KvErrorCode.InvalidAuthManagement => InvalidAuthManagement,
            KvErrorCode.LocksHeld => CreateError(StatusCode.FailedPrecondition, "Consul sessions hold locks"),
            KvErrorCode.ZnodesProtected => CreateError(
                StatusCode.PermissionDenied,
                "ACLs protect znodes, so this request needs root: use its certificate, or run 'paxosctl user add root' "
                    + "and 'paxosctl auth enable --keep-open zookeeper' through a member's loopback address"
            ),
            KvErrorCode.KeysAreShared => CreateError(StatusCode.FailedPrecondition, "the API shares etcd's keys"),
            KvErrorCode.RestoreNotFound => CreateError(
                StatusCode.FailedPrecondition,
                "the restore was cancelled, has expired, or was replaced by another one"
            ),
            KvErrorCode.RestoreInvalid => CreateError(
                StatusCode.InvalidArgument,
                "the data of the restore is damaged or incomplete"
            ),
            KvErrorCode.RestoreMovesRoot => CreateError(
                StatusCode.FailedPrecondition,
                "the backup has another root for Consul's keys"
            ),
            KvErrorCode.RestoreOpensAccess => CreateError(
                StatusCode.FailedPrecondition,
                "the restore would open data to callers without credentials"
            ),
            KvErrorCode.EntryChanged => CreateError(StatusCode.FailedPrecondition, "an entry has changed"),
            KvErrorCode.EntryInvalid => CreateError(StatusCode.InvalidArgument, "an entry has an invalid path or ACL"),
            KvErrorCode.HistoryThinned => CreateError(
                StatusCode.FailedPrecondition,
                "the full history has dropped an old value of its largest author"
            ),
            KvErrorCode.HistoryGap => CreateError(
                StatusCode.FailedPrecondition,
                "the history of this member has a gap"
            ),
            KvErrorCode.StoreInUse => CreateError(StatusCode.FailedPrecondition, "the store has been used"),
            KvErrorCode.Suspended => new RpcException(new Status(StatusCode.Unavailable, StatusSuspended)),
            KvErrorCode.Overloaded => TooManyRequests,
            KvErrorCode.ReplyTooLarge => CreateError(
                StatusCode.InvalidArgument,
                "the reply needs more memory than the member has; read fewer keys at once"
            ),
            KvErrorCode.NoLeader => NoLeader,
            KvErrorCode.Timeout => RequestTimedOut,
            KvErrorCode.LeaderChanged => LeaderChanged,
            KvErrorCode.OutOfService => OutOfService,
            KvErrorCode.Stopped => ServerStopped,
            KvErrorCode.Corrupt => CorruptCluster,
            _ => new RpcException(new Status(StatusCode.Unknown, $"etcdserver: {code}")),
        };

    /// <summary>
    /// Converts an error for the lock and election services, where etcd reports every error with the code Unknown.
    /// Unlike etcd, this method keeps the codes for retryable, cancelled and unauthorized calls.
    /// </summary>
    internal static RpcException ForLockOrElection(RpcException error) =>
        error.StatusCode
            is StatusCode.Unavailable
                or StatusCode.Cancelled
                or StatusCode.DeadlineExceeded
                or StatusCode.Unauthenticated
                or StatusCode.PermissionDenied
            ? error
            : Plain(error.Status.Detail);

    private static RpcException Plain(string text) => new(new Status(StatusCode.Unknown, text));

    private static RpcException CreateError(StatusCode code, string text) =>
        new(new Status(code, "etcdserver: " + text));
}
