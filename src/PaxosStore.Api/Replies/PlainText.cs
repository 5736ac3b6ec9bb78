using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api;

/// <summary>Writes short plain-text responses in the format of Go's HTTP server.</summary>
internal static class PlainText
{
    internal static Task WriteAsync(HttpContext http, int status, string text)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "text/plain; charset=utf-8";
        http.Response.Headers.XContentTypeOptions = "nosniff";
        return http.Response.WriteAsync(text + "\n");
    }
}
