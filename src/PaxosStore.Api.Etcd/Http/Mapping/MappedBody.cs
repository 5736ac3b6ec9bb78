using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.RequestDecompression;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>The body of a request that has passed an application's middleware.</summary>
/// <remarks>
/// <c>curl -d</c> labels a value as a form, and a middleware that looks for a token in forms consumes it. The put would
/// then store an empty value and succeed. So a body that somebody has read counts only if it is known to be whole.
/// </remarks>
internal sealed class MappedBody(HttpContext http)
{
    // A web server freezes its limit at the first read. ASP.NET Core's test server has no such limit.
    private readonly bool _wasRead =
        http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false
        && (
            http.Features.Get<IHttpMaxRequestBodySizeFeature>()?.IsReadOnly
            ?? http.Features.Get<IFormFeature>()?.Form is not null
        );

    /// <summary>Returns the reader of the body from its beginning, or null to read it from its stream.</summary>
    internal IRequestBodyPipeFeature? Rewind()
    {
        if (!http.Request.Body.CanSeek)
        {
            return http.Features.Get<IRequestBodyPipeFeature>();
        }

        // The server's reader does not notice the seek, and may hold bytes that it has read ahead.
        http.Request.Body.Position = 0;
        return null;
    }

    /// <exception cref="HttpProblem">The bytes that were left may be only a part of the body.</exception>
    internal void DemandWhole(long length)
    {
        if (!_wasRead || length == http.Request.ContentLength)
        {
            return;
        }

        // A chunked body has no length to compare with, and UseRequestDecompression leaves the compressed one.
        var lacksLength =
            http.Request.ContentLength is null
            || http.RequestServices.GetService<IRequestDecompressionProvider>() is not null;
        if (!(lacksLength && http.Request.Body.CanSeek && length > 0))
        {
            throw HttpProblem.BadRequest(
                "A middleware of the application has consumed the body. It must call Request.EnableBuffering() before "
                    + "it reads. If it reads only forms, send the header Content-Type: application/octet-stream."
            );
        }
    }
}
