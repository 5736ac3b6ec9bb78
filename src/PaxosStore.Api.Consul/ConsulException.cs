using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>An error response. Clients recognize it by its status code and the start of its message.</summary>
internal sealed class ConsulException(int status, string message) : Exception(message)
{
    /// <summary>The message of a denied request. The router adds the user and the key.</summary>
    internal const string Denied = "Permission denied";

    internal const string PlainText = "text/plain; charset=utf-8";

    internal int Status => status;

    internal static ConsulException BadRequest(string message) => new(StatusCodes.Status400BadRequest, message);

    internal static ConsulException Forbidden(string message) => new(StatusCodes.Status403Forbidden, message);

    internal static ConsulException NotFound(string message) => new(StatusCodes.Status404NotFound, message);

    internal static ConsulException TooLarge(string message) => new(StatusCodes.Status413PayloadTooLarge, message);

    /// <summary>
    /// Creates a 500 response. Consul uses it for errors found after parsing, even if the client caused them.
    /// </summary>
    internal static ConsulException ServerError(string message) =>
        new(StatusCodes.Status500InternalServerError, message);

    /// <summary>Sends the error, unless the response has begun.</summary>
    internal async Task WriteAsync(HttpResponse response)
    {
        if (response.HasStarted)
        {
            return;
        }

        response.Clear();
        response.StatusCode = status;
        if (Message.Length > 0)
        {
            response.ContentType = PlainText;
            await response.WriteAsync(Message);
        }
    }

    /// <summary>Whether an error of the store means that no leader has served the request.</summary>
    internal static bool IsLeaderless(KvException error) =>
        error.Code
            is KvErrorCode.NoLeader
                or KvErrorCode.NotReady
                or KvErrorCode.Timeout
                or KvErrorCode.LeaderChanged
                or KvErrorCode.OutOfService;

    /// <summary>Translates an error of the store.</summary>
    internal static ConsulException From(KvException error) =>
        error.Code switch
        {
            _ when IsLeaderless(error) => ServerError("No cluster leader"),
            KvErrorCode.Stopped => ServerError("The server is shutting down"),

            // The errors below say that nothing has happened, or ask for another attempt.
            _ when error.Outcome == KvOutcome.Unknown => ServerError(error.Message),
            KvErrorCode.PermissionDenied or KvErrorCode.UserEmpty or KvErrorCode.AuthOldRevision => Forbidden(Denied),
            KvErrorCode.AuthNotEnabled => new(StatusCodes.Status401Unauthorized, "ACL support disabled"),
            KvErrorCode.AuthFailed => Forbidden("ACL not found"),
            KvErrorCode.RequestTooLarge => TooLarge("Request is too large: split it"),
            KvErrorCode.TooCostly => TooLarge("Request reads or writes too many records: split it"),
            KvErrorCode.ReplyTooLarge => TooLarge(error.Message),
            KvErrorCode.NoSpace => ServerError("The store is full: delete data or raise --quota-backend-bytes"),
            KvErrorCode.QuotaExceeded => ServerError(
                "The prefix has reached its quota: delete keys or raise it with 'paxosctl quota set'"
            ),
            KvErrorCode.ShareExceeded => ServerError(
                "The catalog has reached its share of the store: deregister services or run 'paxosctl doctor'"
            ),
            KvErrorCode.NoMemory => ServerError("The store is full: delete keys or give the members more memory"),
            KvErrorCode.Overloaded => ServerError("The store is overloaded: try again"),
            _ => ServerError(error.Message),
        };
}
