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
internal sealed class ClientAccounts(IKvStore store, TimeProvider time, RefusalLog log)
{
    private readonly Lock _gate = new();

    // The connections that have not signed in, oldest first.
    private readonly LinkedList<ConnectionAccount> _anonymous = [];
    private readonly Dictionary<ConnectionAccount, LinkedListNode<ConnectionAccount>> _positions = [];
    private int _openConnections;

    public MemoryAccount Memory => store.Memory;

    public TimeProvider Time => time;

    public RefusalLog Log => log;

    public FairQueue LargeReads { get; } = new("large reads", maxThreads: Math.Max(1, Environment.ProcessorCount / 2));

    public FairQueue NewStreams { get; } = new("new streams", maxThreads: 1);

    /// <summary>Serves a connection with a <see cref="ConnectionAccount"/> among its features.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, bool isHttp2)
    {
        using var account = new ConnectionAccount(this, connection.RemoteEndPoint, () =>
            connection.Abort(new ConnectionAbortedException("The member needs the resources of this connection."))
        );
        if (!account.TryAdmit(isHttp2))
        {
            account.OnRefused();
            return;
        }

        var open = Interlocked.Increment(ref _openConnections);
        AddAnonymous(account, isCrowded: open > ConnectionLimit.MaxConnections / 4 * 3);
        var transport = connection.Transport;
        connection.Features.Set(account);
        connection.Transport = new MeteredTransport(transport, account);
        try
        {
            await next(connection);
        }
        finally
        {
            Interlocked.Decrement(ref _openConnections);
            connection.Transport = transport;
        }
    }

    public void ForgetAnonymous(ConnectionAccount account)
    {
        lock (_gate)
        {
            if (_positions.Remove(account, out var position))
            {
                _anonymous.Remove(position);
            }
        }
    }

    /// <summary>Keeps room for users while authentication is enabled, if the others hold half of the limit.</summary>
    private void AddAnonymous(ConnectionAccount account, bool isCrowded)
    {
        ConnectionAccount? oldest;
        lock (_gate)
        {
            _positions.Add(account, _anonymous.AddLast(account));
            oldest =
                isCrowded && _anonymous.Count > ConnectionLimit.MaxConnections / 2 ? _anonymous.First!.Value : null;
        }

        if (oldest is not null && (!store.HasState || store.View.Auth.Enabled))
        {
            log.AnonymousConnectionClosed(oldest.Remote, ConnectionLimit.MaxConnections / 2);
            ForgetAnonymous(oldest);
            oldest.Abort();
        }
    }

    /// <summary>Opens <see cref="RequestAccount.Current"/> for each HTTP request.</summary>
    internal sealed class RequestFilter : IStartupFilter
    {
        private const int RequestBytes = 14 << 10;

        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Use(ServeAsync));

        private static async Task ServeAsync(HttpContext http, RequestDelegate next)
        {
            if (http.Features.Get<ConnectionAccount>() is not { } connection)
            {
                await next(http);
                return;
            }

            using var request = connection.OpenRequest();
            request.Subject = http.Request.Path.Value ?? "";
            var headerLength = GetHeaderLength(http);
            if (!connection.TryChargeHeaders(headerLength) || !request.TryCharge(RequestBytes + (2 * headerLength)))
            {
                http.Abort();
                return;
            }

            using var body = request.Meter(http.Request.BodyReader, http);
            http.Features.Set<IRequestBodyPipeFeature>(body);
            RequestAccount.Current = request;
            await next(http);

            // gRPC leaves its reply in the web server's buffer, which must stay charged until the client has read it.
            if (request.IsSending)
            {
                await http.Response.BodyWriter.FlushAsync(CancellationToken.None);
            }

            await request.Scheduler.YieldIfDueAsync();
        }

        private static long GetHeaderLength(HttpContext http)
        {
            var length = (long)http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Length;
            foreach (var (name, values) in http.Request.Headers)
            {
                foreach (var value in values)
                {
                    length += name.Length + (value?.Length ?? 0);
                }
            }

            return length;
        }
    }
}
