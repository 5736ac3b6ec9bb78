using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using PaxosStore.Kv.Primitives;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>An error of the HTTP facade, which the client gets as the problem details of RFC 9457.</summary>
/// <param name="status">The HTTP status.</param>
/// <param name="detail">The problem, and what to do next.</param>
[SuppressMessage("Design", "CA1064", Justification = "It never leaves the facade.")]
internal sealed class HttpProblem(int status, string detail) : Exception(detail)
{
    private const string ListAgain = "List the keys again, and continue from the revision of that list.";

    internal int Status => status;

    /// <summary>
    /// Gets the store's reason, or <see cref="KvErrorCode.None"/> if the facade has refused the request.
    /// </summary>
    internal KvErrorCode Code { get; init; }

    /// <summary>Gets whether this attempt may have changed a key, or may still do so.</summary>
    internal KvOutcome Outcome { get; init; }

    /// <summary>Gets the oldest revision that is left after a compaction, or 0.</summary>
    internal long CompactRevision { get; init; }

    /// <summary>Gets the positions of a transaction's conditions that do not hold.</summary>
    internal IReadOnlyList<int> Failed { get; init; } = [];

    internal static HttpProblem BadRequest(string detail) => new(Status400BadRequest, detail);

    internal static HttpProblem KeyNotFound(ReadOnlySpan<byte> key) =>
        new(Status404NotFound, $"The key \"{RequestMonitor.Show(key)}\" does not exist.")
        {
            Code = KvErrorCode.KeyNotFound,
        };

    internal static HttpProblem PreconditionFailed() =>
        new(
            Status412PreconditionFailed,
            "The key does not satisfy If-Match or If-None-Match. Get it again for its current value and ETag."
        );

    internal static HttpProblem TooLarge(string what, int maxBytes) =>
        new(Status413PayloadTooLarge, $"{what} may have {maxBytes} bytes. Store less, or raise --max-request-bytes.")
        {
            Code = KvErrorCode.RequestTooLarge,
        };

    internal static HttpProblem Denied(string denial, string? limits) =>
        new(
            Status403Forbidden,
            $"Permission denied: {denial}. {limits ?? "Ask for a role with that permission."} A condition or a renewal "
                + "also needs the permission to read."
        )
        {
            Code = KvErrorCode.PermissionDenied,
        };

    internal static HttpProblem Unexpected(bool hasWritten) =>
        new(Status500InternalServerError, "The member has failed unexpectedly. Its log has the reason.")
        {
            Outcome = hasWritten ? KvOutcome.Unknown : KvOutcome.DidNotHappen,
        };

    /// <summary>
    /// Converts an error of the store. Only an unknown outcome gets 504, so an attempt that gets 503 had no effect.
    /// </summary>
    /// <param name="error">The error.</param>
    /// <param name="cause">Replaces the error's own text.</param>
    internal static HttpProblem From(KvException error, string? cause = null)
    {
        cause ??= error.Message;
        var (status, detail) = error switch
        {
            { Outcome: KvOutcome.Unknown } => (
                Status504GatewayTimeout,
                $"{cause} Get the key to find out, or repeat the request with a condition."
            ),
            { Code: KvErrorCode.UserEmpty } => (
                Status401Unauthorized,
                "Authentication is enabled. Send a user and a password (curl -u), a token, or a client certificate."
            ),
            { Code: KvErrorCode.AuthFailed or KvErrorCode.AuthOldRevision } => (
                Status401Unauthorized,
                "The user or the password is wrong, or the token is no longer valid. Sign in again."
            ),
            { Code: KvErrorCode.Compacted } => (Status410Gone, $"{cause} {ListAgain}"),
            { Code: KvErrorCode.FutureRevision } => (Status400BadRequest, $"{cause} {ListAgain}"),
            { Code: KvErrorCode.RequestTooLarge or KvErrorCode.TooCostly } => (Status413PayloadTooLarge, cause),
            {
                Code: KvErrorCode.NoSpace
                    or KvErrorCode.NoMemory
                    or KvErrorCode.QuotaExceeded
                    or KvErrorCode.ShareExceeded
            } => (Status507InsufficientStorage, cause),
            _ => (Status503ServiceUnavailable, $"{cause} Try again, at another member if there is one."),
        };
        return new HttpProblem(status, detail)
        {
            Code = error.Code,
            Outcome = error.Outcome,
            CompactRevision = error.CompactRevision,
        };
    }

    /// <summary>Sends the problem as the reply. It is short, so no account can refuse its memory.</summary>
    internal async Task WriteAsync(HttpContext http)
    {
        var body = ToJsonLine(http.Request);
        var response = http.Response;
        response.StatusCode = status;
        response.ContentType = "application/problem+json";
        response.ContentLength = body.Length;
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers.ETag = default;
        if (status == Status401Unauthorized)
        {
            response.Headers.WWWAuthenticate = new(["Basic realm=\"PaxosStore\", charset=\"UTF-8\"", "Bearer"]);
        }

        if (status == Status503ServiceUnavailable)
        {
            response.Headers.RetryAfter = "1";
        }

        await response.BodyWriter.WriteAsync(body);
    }

    internal ReadOnlyMemory<byte> ToJsonLine(HttpRequest request)
    {
        var line = new ArrayBufferWriter<byte>();
        using (var json = EntryJson.CreateWriter(line))
        {
            json.WriteStartObject();
            json.WriteString("type", "about:blank");
            json.WriteString("title", ReasonPhrases.GetReasonPhrase(status));
            json.WriteNumber("status", status);
            json.WriteString("detail", Message);
            json.WriteString("outcome", DescribeOutcome(request.Method));
            if (Code != KvErrorCode.None)
            {
                json.WriteString("code", Code.ToString());
            }

            if (CompactRevision > 0)
            {
                json.WriteNumber("compactRevision", CompactRevision);
            }

            if (Failed.Count > 0)
            {
                json.WriteStartArray("failed");
                foreach (var position in Failed)
                {
                    json.WriteNumberValue(position);
                }

                json.WriteEndArray();
            }

            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }

    /// <summary>Says what the client may conclude about its request.</summary>
    /// <remarks>
    /// Proxies and libraries repeat writes unasked, and leave no trace of it. RFC 9110 allows that for a PUT and a
    /// DELETE, and Kiota's clients and Microsoft's standard resilience handler do it for a POST too:
    /// <list type="number">
    /// <item>A member stores a transaction that creates a key, but answers 504 or crashes.</item>
    /// <item>The library sends the transaction again. The member finds the key, and answers 412.</item>
    /// <item>With "did-not-happen", the client would believe that its write was not stored.</item>
    /// </list>
    /// So the member speaks only for its own attempt at a write. That holds even for a malformed one, because a library
    /// that has consumed the stream of a body may repeat the request with an empty body.
    /// </remarks>
    private string DescribeOutcome(string method)
    {
        if (Outcome == KvOutcome.Unknown)
        {
            return "unknown";
        }

        return HttpMethods.IsGet(method) || HttpMethods.IsHead(method) ? "did-not-happen" : "attempt-refused";
    }
}
