using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Gives each connection on every port, and each HTTP request, its part of the member's memory account.
/// </summary>
internal sealed class ClientAccounts(IKvStore store, TimeProvider time, RefusalLog log) : IDisposable
{
    public MemoryAccount Memory => store.Memory;

    public TimeProvider Time => time;

    public RefusalLog Log => log;

    public TimeLedger Ledger { get; } = new();

    public FairQueue SlowTurns { get; } = new(Environment.ProcessorCount);

    public DiskThreads DiskThreads { get; } = new();

    /// <inheritdoc cref="IKvStore.RequestTimeout"/>
    public TimeSpan RequestTimeout => store.RequestTimeout;

    /// <summary>Gets the turn of connections without a user that open many streams at once.</summary>
    public SemaphoreSlim AnonymousTurn { get; } = new(1);

    /// <summary>Serves a connection with a <see cref="ConnectionAccount"/> among its features.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, bool isHttp2)
    {
        using var account = new ConnectionAccount(this, connection.RemoteEndPoint, () =>
            connection.Abort(new ConnectionAbortedException("The member needs the resources of this connection."))
        )
        {
            Place = connection.Features.Get<ConnectionTable.Place>(),
        };
        if (!account.TryAdmit(isHttp2))
        {
            account.OnRefused();
            return;
        }

        var transport = connection.Transport;
        connection.Features.Set(account);
        connection.Transport = new MeteredTransport(transport, account);
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    public void Dispose() => AnonymousTurn.Dispose();

    /// <summary>Serves each HTTP request with a <see cref="RequestAccount"/> among its features.</summary>
    internal sealed class RequestFilter : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Use(FilterAsync));

        private static async Task FilterAsync(HttpContext http, RequestDelegate next)
        {
            var connection = http.Features.GetRequiredFeature<ConnectionAccount>();
            if (!HttpProtocol.IsHttp2(http.Request.Protocol))
            {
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

        private static async Task ServeAsync(HttpContext http, ConnectionAccount connection, RequestDelegate next)
        {
            using var request = connection.OpenRequest();
            request.Subject = http.Request.Path.Value ?? "";
            var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
            if (!request.TryCharge(ConnectionAccount.RequestBytes + (2 * target.Length)))
            {
                http.Abort();
                return;
            }

            using var body = request.Meter(http.Request.BodyReader, http);
            http.Features.Set<IRequestBodyPipeFeature>(body);
            http.Features.Set(request);
            await next(http);

            // gRPC leaves its reply in the web server's buffer, which must stay charged until the client has read it.
            if (request.IsSending && !http.IsPastDeadline())
            {
                await http.Response.BodyWriter.FlushAsync(CancellationToken.None);
            }
        }
    }
}
