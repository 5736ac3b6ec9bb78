using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>Serves each HTTP request with a <see cref="RequestAccount"/> among its features.</summary>
internal sealed class RequestFilter : IStartupFilter
{
    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(FilterAsync));

    private static async Task FilterAsync(HttpContext http, RequestDelegate next)
    {
        var connection = http.Features.GetRequiredFeature<ConnectionAccount>();
        if (!HttpProtocol.IsHttp2(http.Request.Protocol))
        {
            if (http.Features.Get<RepairedTransport>()?.EndsTurn() == true)
            {
                await connection.WaitForTurnAsync(http.RequestAborted);
            }

            await ServeAsync(http, connection, next);
            return;
        }

        var startedAt = connection.Time.GetTimestamp();
        var aborted = http.RequestAborted;
        using var stream = connection.Streams.Serve(http);
        if (!aborted.IsCancellationRequested)
        {
            await ServeAsync(http, connection, next);
        }

        // A reset after the reply has begun does not count as abuse. etcd's client ends every single lease renewal
        // that way, and a busy client would otherwise be disconnected.
        if (aborted.IsCancellationRequested && http.Response.HasStarted)
        {
            return;
        }

        if (aborted.IsCancellationRequested)
        {
            connection.OnStreamReset(startedAt);
        }

        // Count the streams that the client leaves open after the reply, because Kestrel keeps them for a while.
        // Trailers become available when the client ends its half of the stream, so they show whether it has.
        if (!http.Request.CheckTrailersAvailable())
        {
            connection.OnStreamHalfClosed();
        }
    }

    /// <summary>Opens the account of a request, charges it, and runs the handler.</summary>
    public static async Task ServeAsync(HttpContext http, ConnectionAccount connection, RequestDelegate next)
    {
        using var request = connection.OpenRequest();
        var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        if (!request.Memory.TryChargeRequest(http.Request.Path.Value ?? "", target))
        {
            http.Abort();
            return;
        }

        using var body = new MeteredBody(http.Request.BodyReader, http, request);
        http.Features.Set<IRequestBodyPipeFeature>(body);
        http.Features.Set(request);
        await next(http);

        // gRPC leaves its reply in the web server's buffer, which must stay charged until the client has read it.
        if (request.Memory.IsSending && !http.IsPastDeadline())
        {
            request.Memory.BeginSending();
            await http.Response.BodyWriter.FlushAsync(CancellationToken.None);
        }
    }
}
