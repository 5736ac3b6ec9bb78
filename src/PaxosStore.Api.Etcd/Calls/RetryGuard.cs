using Grpc.Core;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Keeps client libraries from repeating a unary call whose write may have happened.</summary>
/// <remarks>
/// The application sees one call, but the store would apply it twice, and the second copy could undo another client's
/// write. Two kinds of status make a library repeat a write:
/// <list type="bullet">
/// <item>
/// etcd's Go client repeats any call after <c>DeadlineExceeded</c> or <c>Canceled</c>, unless its own context has
/// ended. So the write gets "request timed out", as in etcd.
/// </item>
/// <item>
/// A gRPC retry policy, such as the default of dotnet-etcd, repeats any call after <c>Unavailable</c>. A negative
/// pushback forbids that (gRPC's proposal A6).
/// </item>
/// </list>
/// </remarks>
internal static class RetryGuard
{
    private const string PushbackTrailer = "grpc-retry-pushback-ms";

    /// <summary>Returns the error that the client gets in place of <paramref name="error"/>.</summary>
    public static RpcException Protect(RpcException error, EtcdMethod method, EtcdCall call)
    {
        // A repeated Lock or Campaign finds the queue entry of its lease. A suspended store has refused the command, so
        // its clients may retry until the migration ends.
        if (!call.Account.Outcome.HasWritten || method.Waits || error.HasCode(KvErrorCode.Suspended))
        {
            return error;
        }

        return error.StatusCode switch
        {
            StatusCode.DeadlineExceeded or StatusCode.Cancelled => ForbidRetry(EtcdErrors.RequestTimedOut),
            StatusCode.Unavailable => ForbidRetry(error),
            _ => error,
        };
    }

    public static bool ForbidsRetry(this RpcException error) => error.Trailers.Get(PushbackTrailer) is not null;

    private static RpcException ForbidRetry(RpcException error) =>
        new(error.Status, [.. error.Trailers, new Metadata.Entry(PushbackTrailer, "-1")]);
}
