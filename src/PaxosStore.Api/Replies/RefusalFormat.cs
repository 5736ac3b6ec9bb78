using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api;

/// <summary>
/// The metadata of an endpoint whose errors have a format of their own. The rules of a port refuse a request before its
/// endpoint runs, and use that format too.
/// </summary>
/// <param name="Write">Sends a refusal, given its status and its text.</param>
public sealed record RefusalFormat(Func<HttpContext, int, string, Task> Write)
{
    /// <summary>Refuses a request in the format of its endpoint, or else in plain text.</summary>
    public static Task RefuseAsync(HttpContext http, int status, string text) =>
        http.GetEndpoint()?.Metadata.GetMetadata<RefusalFormat>() is { } format
            ? format.Write(http, status, text)
            : PlainText.WriteAsync(http, status, text);
}
