using System.Text;
using Grpc.Core;

namespace PaxosStore.Client.Transport;

/// <summary>Classifies the error of a failed attempt. etcd's errors are identified by their message text.</summary>
internal sealed class Failure(RpcException cause, Uri address)
{
    private const string ClosedByMember = "the member closed the connection";

    private string Text => cause.Status.Detail.Replace("etcdserver: ", "", StringComparison.Ordinal);

    internal Uri Address => address;

    /// <summary>Whether the connection failed, as opposed to a refusal or a missing reply.</summary>
    internal bool IsConnectionFailure => WasNotSent || (cause.Status.DebugException is not null && !TimedOut);

    private bool TimedOut => cause.StatusCode is StatusCode.Cancelled or StatusCode.DeadlineExceeded;

    internal string Reason =>
        cause.Status.DebugException?.GetBaseException() switch
        {
            _ when TimedOut => "no reply in time",

            // A member that refuses the client's certificate, or expects TLS, closes the connection without a reason.
            ObjectDisposedException or HttpIOException { HttpRequestError: HttpRequestError.ResponseEnded } =>
                ClosedByMember,
            null when Denied is { } denied => $"{Text} ({denied})",
            var error => (error?.Message ?? Text).TrimEnd('.'),
        };

    /// <summary>The user and the key of a denied request. The error's text must stay that of etcd.</summary>
    private string? Denied =>
        cause.Trailers.GetValueBytes("paxosstore-denied-bin") is { } bytes ? Encoding.UTF8.GetString(bytes) : null;

    /// <summary>Whether signing in again can help.</summary>
    internal bool NeedsNewToken =>
        Text is "invalid auth token" or "revision of auth store is old" or "user name is empty";

    /// <summary>Whether the store no longer knows the client's ID or the result of the request.</summary>
    internal bool IsDeduplicationStateLost => Text == "request is no longer remembered";

    /// <summary>
    /// Whether the error comes from executing the request. All attempts of a deduplicated write share one result, so
    /// such an error proves that no earlier attempt succeeded.
    /// </summary>
    internal bool IsExecutionError =>
        Error is StoreError.LeaseNotFound or StoreError.Compacted or StoreError.FutureRevision;

    internal StoreError Error =>
        Text switch
        {
            "requested lease not found" => StoreError.LeaseNotFound,
            "mvcc: required revision has been compacted" => StoreError.Compacted,
            "mvcc: required revision is a future revision" => StoreError.FutureRevision,
            "mvcc: database space exceeded" => StoreError.NoSpace,
            "permission denied" => StoreError.PermissionDenied,
            "unhealthy cluster" or "re-configuration failed due to not enough started members" =>
                StoreError.FailedPrecondition,
            "context deadline exceeded" or "raft proposal dropped" => StoreError.Unavailable,
            _ when NeedsNewToken || Text.Contains("authentication failed", StringComparison.Ordinal) =>
                StoreError.Unauthenticated,
            _ when WasRejected || cause.Status.DebugException is not null => StoreError.Unavailable,
            _ => FromStatusCode(cause.StatusCode),
        };

    private bool WasRejected =>
        IsDeduplicationStateLost
        || Text
            is "no leader"
                or "there is no connection available"
                or "not capable"
                or "not leader"
                or "too many requests"
                or "another membership change is in progress, try again shortly"
                or "the store is suspended until a migration ends"
                or "rpc not supported for learner";

    private bool WasNotSent =>
        cause.Status.DebugException switch
        {
            HttpRequestException http => http.HttpRequestError
                is HttpRequestError.ConnectionError
                    or HttpRequestError.NameResolutionError
                    or HttpRequestError.SecureConnectionError,

            // The handler's ConnectTimeout has elapsed.
            OperationCanceledException { InnerException: TimeoutException } => true,
            _ => false,
        };

    private string Advice =>
        Error switch
        {
            StoreError.Unavailable => " Check the endpoints, their TLS settings, and that a majority of members runs.",
            StoreError.Unauthenticated => " Check the options User and Password.",
            StoreError.PermissionDenied => " Grant the user a role that allows the request.",
            StoreError.NoSpace => " Delete keys and compact, or raise the quota.",
            StoreError.Compacted => " Read again at the current revision.",
            StoreError.LeaseNotFound => " Create a new lease.",
            _ => "",
        };

    /// <summary>Returns the error of a call that has not reached its member in this process.</summary>
    internal static RpcException NotSent(string reason) =>
        new(
            new Status(
                StatusCode.Unavailable,
                reason,
                new HttpRequestException(HttpRequestError.ConnectionError, reason)
            )
        );

    /// <summary>Returns the error of a call that its member in this process has broken off.</summary>
    internal static RpcException BrokenOff() =>
        new(new Status(StatusCode.Unavailable, ClosedByMember, new IOException(ClosedByMember)));

    /// <summary>Whether the attempt may have changed the store.</summary>
    internal bool IsAmbiguous(bool writesKeysOnEtcd) =>
        Error switch
        {
            StoreError.Unavailable => !WasRejected && !WasNotSent,
            StoreError.ServerError => Text != "corrupt cluster",

            // etcd can apply the write that exceeds its quota and still report the error.
            StoreError.NoSpace => writesKeysOnEtcd,
            _ => false,
        };

    internal PaxosStoreException ToException(string operation, Outcome outcome) =>
        new(Error, outcome, $"{operation} failed at {address.Authority}: {Reason}.{Advice}", cause) { Reason = Reason };

    /// <summary>Creates one exception for the failed connections to all endpoints.</summary>
    internal PaxosStoreException ToException(string operation, Outcome outcome, IEnumerable<Failure> all)
    {
        var reason = "can't connect to " + string.Join(", ", all.Select(f => $"{f.Address.Authority} ({f.Reason})"));
        return new PaxosStoreException(Error, outcome, $"{operation} failed: {reason}.{Advice}", cause)
        {
            Reason = reason,
        };
    }

    private static StoreError FromStatusCode(StatusCode code) =>
        code switch
        {
            StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled => StoreError.Unavailable,
            StatusCode.InvalidArgument or StatusCode.OutOfRange or StatusCode.ResourceExhausted =>
                StoreError.InvalidRequest,
            StatusCode.Unauthenticated => StoreError.Unauthenticated,
            StatusCode.PermissionDenied => StoreError.PermissionDenied,
            StatusCode.FailedPrecondition or StatusCode.NotFound or StatusCode.Unimplemented =>
                StoreError.FailedPrecondition,
            _ => StoreError.ServerError,
        };
}
