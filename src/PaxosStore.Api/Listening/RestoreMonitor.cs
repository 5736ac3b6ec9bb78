using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Platform;

namespace PaxosStore.Api;

/// <summary>
/// Logs a restore or a retirement, and makes it look like a restart: it closes all client connections. Clients know no
/// other restore, and some would keep their cache of the old data for as long as their stream stays open.
/// </summary>
/// <remarks>
/// It polls, because the store can only wake those who wait for a revision or for keys. Waiting for each revision would
/// add work to every write, for an event that is very rare.
/// </remarks>
internal sealed class RestoreMonitor(IKvStore store, TimeProvider time, ILogger<RestoreMonitor> logger)
    : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private readonly ConcurrentDictionary<Connection, bool> _connections = new();
    private readonly Lock _gate = new();
    private bool _hasState;
    private ClusterEvent? _last;

    /// <summary>Serves a connection with a <see cref="Connection"/> among its features.</summary>
    public async Task ServeAsync(ConnectionContext context, ConnectionDelegate next)
    {
        // Handle a pending restore before adding this connection. It has seen none of the old data, and would otherwise
        // be closed with the older ones.
        Check();
        var connection = new Connection(context);
        context.Features.Set(connection);
        _connections[connection] = true;
        try
        {
            await next(context);
        }
        finally
        {
            _connections.TryRemove(connection, out _);
        }
    }

    /// <summary>
    /// Closes the connections if the member has applied a restore or a retirement since the last call.
    /// </summary>
    public void Check()
    {
        lock (_gate)
        {
            if (!store.HasState)
            {
                return;
            }

            // The first state that the member loads may record an old restore. That closes no connection, because no
            // request has been answered yet, so no client can have cached older data.
            var isFirst = !_hasState;
            _hasState = true;
            var last = FindLast();
            if (last is null || last == _last)
            {
                return;
            }

            _last = last;
            var change =
                last.Kind == ClusterEventKind.Restored ? "a restore replaced the data" : "the cluster was retired";
            var at = Units.Time(last.UnixMs);
            logger.DataReplaced(change, at, last.Author?.User ?? "", last.Author?.Address ?? "");
            foreach (var connection in isFirst ? [] : _connections.Keys)
            {
                connection.Close();
            }
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = SharedTick.RunLightly(time, CheckIfChanged, Interval);
        await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Wakes the thread pool only for a change. Closing all connections must not delay a heartbeat.</summary>
    private void CheckIfChanged()
    {
        if (store.HasState && (!_hasState || (FindLast() is { } last && last != _last)))
        {
            ThreadPool.QueueUserWorkItem(_ => Check());
        }
    }

    private ClusterEvent? FindLast() =>
        store.View.Cluster.Timeline.LastOrDefault(happened =>
            happened.Kind is ClusterEventKind.Restored or ClusterEventKind.Retired
        );

    /// <summary>A client's connection on any port.</summary>
    internal sealed class Connection(ConnectionContext context)
    {
        private bool _isSpared;

        /// <summary>Runs a step that closes all connections. This one stays open, so that it gets the reply.</summary>
        public async Task SpareAsync(Func<ValueTask<KvResult>> step)
        {
            Volatile.Write(ref _isSpared, true);
            try
            {
                await step();
            }
            catch (KvException e) when (e.Outcome == KvOutcome.DidNotHappen)
            {
                Volatile.Write(ref _isSpared, false);
                throw;
            }
        }

        public void Close()
        {
            if (!Interlocked.Exchange(ref _isSpared, false))
            {
                context.Abort(new ConnectionAbortedException("The data that the client has seen is gone."));
            }
        }
    }
}
