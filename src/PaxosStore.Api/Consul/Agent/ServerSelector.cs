using System.Net;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>The server that receives requests, and a token that is cancelled when the agent gives up on them.</summary>
internal sealed record SelectedServer(Uri Url, CancellationToken Abandoned);

/// <summary>Pings the selected server, and selects another when it is down or cut off from the leader.</summary>
internal sealed class ServerSelector : BackgroundService
{
    private static readonly TimeSpan PingInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);

    private readonly Uri[] _servers;
    private readonly HttpClient _client;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LogThrottle _logThrottle;
    private CancellationTokenSource _abandon = new();
    private volatile SelectedServer _current;

    public ServerSelector(AgentOptions options, TimeProvider time, ILogger<ServerSelector> logger)
    {
        // A random order spreads the agents over the servers.
        _servers = [.. options.Servers.Shuffle()];
        _client = new HttpClient(CreateHandler(options)) { Timeout = PingTimeout };
        _time = time;
        _logger = logger;
        _logThrottle = new LogThrottle(time);
        _current = new SelectedServer(_servers[0], _abandon.Token);
    }

    private enum ServerState
    {
        Down,
        NoLeader,
        Healthy,
    }

    internal SelectedServer Current => _current;

    public override void Dispose()
    {
        base.Dispose();
        _client.Dispose();
        _abandon.Dispose();
    }

    internal static SocketsHttpHandler CreateHandler(AgentOptions options) =>
        new()
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            AutomaticDecompression = DecompressionMethods.None,
            ActivityHeadersPropagator = null,
            ConnectTimeout = 2 * PingTimeout,
            ConnectCallback = Dialer.OpenStreamAsync,
            SslOptions = options.Tls,
        };

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        _logger.UsingServer(_current.Url);
        using var timer = new PeriodicTimer(PingInterval, _time);
        var waitingSince = _time.GetTimestamp();
        var previous = ServerState.Down;
        do
        {
            var state = await PingAsync(_current.Url, stoppingToken);

            // A switch fails the writes in flight, so an ordinary election must not cause one.
            var mayBeElection = state == ServerState.NoLeader && previous == ServerState.Healthy;
            if (state != ServerState.Healthy && !mayBeElection)
            {
                state = await SelectBetterAsync(state, stoppingToken);
            }

            previous = state;
            if (state == ServerState.Healthy)
            {
                waitingSince = _time.GetTimestamp();
            }
            else if (_time.GetElapsedTime(waitingSince) >= AgentLease.Ttl)
            {
                // The host may have lost its locks. Their holders learn that when their blocking queries fail.
                await SelectAsync(_current.Url);
                waitingSince = _time.GetTimestamp();
            }
        } while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    /// <summary>Returns the state of the server that is selected afterwards.</summary>
    private async Task<ServerState> SelectBetterAsync(ServerState best, CancellationToken stopping)
    {
        var pings = _servers
            .Where(server => server != _current.Url)
            .Select(async server => (server, await PingAsync(server, stopping)));
        await foreach (var ping in Task.WhenEach(pings.ToList()))
        {
            var (server, state) = await ping;
            if (state > best)
            {
                best = state;
                await SelectAsync(server);
                _logger.UsingServer(server);
            }

            if (best == ServerState.Healthy)
            {
                break;
            }
        }

        return best;
    }

    private async Task SelectAsync(Uri server)
    {
        using var previous = _abandon;
        _abandon = new CancellationTokenSource();
        _current = new SelectedServer(server, _abandon.Token);
        await previous.CancelAsync();
    }

    private async Task<ServerState> PingAsync(Uri server, CancellationToken stopping)
    {
        try
        {
            var leader = await _client.GetStringAsync(new Uri(server, "/v1/status/leader"), stopping);
            return leader == "\"\"" ? ServerState.NoLeader : ServerState.Healthy;
        }
        catch (Exception e) when (ServerClient.IsFailure(e))
        {
            stopping.ThrowIfCancellationRequested();
            if (_logThrottle.ShouldLog(server.Authority))
            {
                _logger.ServerDown(server, ServerClient.Explain(e));
            }

            return ServerState.Down;
        }
    }
}
