using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Hosting;

namespace PaxosStore.Api;

/// <summary>Is the port of the callers in this process: it admits their connections, and ends them at a stop.</summary>
internal sealed class LocalConnections : IHostedService
{
    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<LocalConnection, Task> _open = [];
    private readonly ConnectionDelegate _serve;
    private bool _isStopping;

    public LocalConnections(IServiceProvider services)
    {
        var port = new ConnectionBuilder(services);
        port.TrackConnections(isHttp2: () => false);
        _serve = port.Run(connection => ((LocalConnection)connection).RunAsync()).Build();
    }

    /// <summary>Opens a connection, and begins its first call.</summary>
    /// <param name="user">The user whose permissions the calls get; null or empty for none.</param>
    /// <param name="remote">The address of the web caller whom the connection serves, or null.</param>
    /// <exception cref="IOException">The member stops, or has no memory for the connection.</exception>
    public LocalConnection BeginCall(string? user, EndPoint? remote = null)
    {
        var connection = new LocalConnection(user) { RemoteEndPoint = remote };
        connection.TryBeginCall();
        lock (_gate)
        {
            if (_isStopping)
            {
                throw new IOException("the member stopped");
            }

            var serving = _serve(connection);
            if (!connection.IsAdmitted)
            {
                throw new IOException("the member has no memory for another client");
            }

            _open.Add(connection, ForgetAsync(connection, serving));
            return connection;
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Lets the open calls finish until the token is cancelled, and then aborts them.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        LocalConnection[] open;
        Task ended;
        lock (_gate)
        {
            _isStopping = true;
            open = [.. _open.Keys];
            ended = Task.WhenAll(_open.Values);
        }

        Array.ForEach(open, connection => connection.Close());
        await ended.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Array.ForEach(open, connection => connection.Abort());
        await ended
            .WaitAsync(AbortTimeout, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task ForgetAsync(LocalConnection connection, Task serving)
    {
        await serving;
        lock (_gate)
        {
            _open.Remove(connection);
        }
    }
}
