using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>
/// One memory budget for all connections that have not signed in, on all ports. When they exceed it, the largest ones
/// are closed, so a small sign-in request always gets through. It does not apply while authentication is disabled.
/// </summary>
internal sealed class UnauthenticatedBudget(
    IKvStore store,
    IOptions<CommonOptions> options,
    TimeProvider time,
    ILogger<UnauthenticatedBudget> logger
)
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    // These connections may take at most half of the connection limit.
    private readonly long _maxBytes = Math.Min(
        options.Value.MaxUnauthenticatedBytes,
        ConnectionLimit.MaxConnections / 2L * ConnectionAccount.ConnectionBytes
    );
    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionAccount, long> _charges = [];
    private long _totalBytes;
    private long? _loggedAt;

    /// <summary>
    /// Gets whether the budget is enforced. It is always enforced until the member has loaded its state.
    /// </summary>
    public bool Applies => !store.HasState || store.View.Auth.Enabled;

    /// <summary>Serves a connection with a <see cref="ConnectionAccount"/> among its features.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        var account = new ConnectionAccount(this, connection, time.GetTimestamp());
        connection.Features.Set(account);
        connection.Transport = new MeteredTransport(transport, account);
        try
        {
            account.Received(0);
            await next(connection);
        }
        finally
        {
            account.Release();
            connection.Transport = transport;
        }
    }

    /// <summary>Records the current size of an account, and closes connections if the budget is exceeded.</summary>
    public void Update(ConnectionAccount account)
    {
        List<ConnectionAccount>? evicted = null;
        lock (_lock)
        {
            Charge(account, account.Bytes);
            if (_totalBytes > _maxBytes)
            {
                evicted = Evict();
            }
        }

        evicted?.ForEach(static account => account.Abort());
    }

    private void Charge(ConnectionAccount account, long bytes)
    {
        _charges.Remove(account, out var before);
        _totalBytes += bytes - before;
        if (bytes > 0)
        {
            _charges.Add(account, bytes);
        }
    }

    /// <summary>
    /// Frees an eighth of the budget, so that a connection flood does not cause one sort per connection.
    /// </summary>
    private List<ConnectionAccount> Evict()
    {
        // Among connections of similar size, close the oldest first: a new one may be about to sign in.
        var candidates = _charges
            .OrderByDescending(charge => charge.Value / (4 * ConnectionAccount.ConnectionBytes))
            .ThenBy(charge => charge.Key.OpenedAt)
            .Select(charge => charge.Key)
            .ToArray();
        var evicted = new List<ConnectionAccount>();
        foreach (var account in candidates.TakeWhile(_ => _totalBytes > _maxBytes / 8 * 7))
        {
            Charge(account, 0);
            evicted.Add(account);
        }

        if (_loggedAt is not { } at || time.GetElapsedTime(at) >= LogInterval)
        {
            _loggedAt = time.GetTimestamp();
            logger.UnauthenticatedBudgetExceeded(_maxBytes, evicted[0].RemoteEndPoint);
        }

        return evicted;
    }

    /// <summary>Reports the start and end of each HTTP request to the connection's account.</summary>
    internal sealed class RequestFilter : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Use(ServeAsync));

        private static Task ServeAsync(HttpContext http, RequestDelegate next) =>
            http.Features.Get<ConnectionAccount>() is { IsCharged: true } account
                ? ServeChargedAsync(http, next, account)
                : next(http);

        private static async Task ServeChargedAsync(HttpContext http, RequestDelegate next, ConnectionAccount account)
        {
            account.BeginRequest();
            try
            {
                await next(http);
            }
            finally
            {
                account.EndRequest();
            }
        }
    }
}
