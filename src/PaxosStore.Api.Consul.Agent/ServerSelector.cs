using System.Collections.Concurrent;
using System.Net;
using System.Security.Authentication;
using System.Text;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Platform.Tls;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>The server that receives requests, and a token that is cancelled when the agent gives up on them.</summary>
internal sealed record SelectedServer(Uri Url, CancellationToken Abandoned);

/// <summary>Pings the selected server, and selects another when it is down or cut off from the leader.</summary>
internal sealed class ServerSelector : BackgroundService
{
    private static readonly TimeSpan PingInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);

    private readonly Uri[] _servers;
    private readonly bool _hasCertificate;
    private readonly ConcurrentDictionary<Uri, string> _advice = new();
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
        _hasCertificate = options.Tls.ClientCertificateContext is not null;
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
            RequestHeaderEncodingSelector = static (_, _) => Encoding.UTF8,
        };

    /// <summary>Returns what the last ping of a server suggests, as the end of a message; or an empty text.</summary>
    internal string GetAdvice(Uri server) => _advice.GetValueOrDefault(server, "");

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        _logger.UsingServer(_current.Url);
        using var timer = new PeriodicTimer(PingInterval, _time);
        var waitingSince = _time.GetTimestamp();
        var previous = ServerState.Down;
        do
        {
            var state = await PingAsync(_current.Url, stoppingToken);

            // Switching servers fails the writes in flight. So give a server that has just lost its leader one more
            // ping interval, in which an ordinary election can finish.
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
                // No server has been healthy for as long as the agent's lease lasts, so this host may have lost its
                // locks. Selecting the server again aborts the blocking queries, which is how the lock holders find
                // out.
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
            _advice.TryRemove(server, out _);
            return leader == "\"\"" ? ServerState.NoLeader : ServerState.Healthy;
        }
        catch (Exception e) when (ServerClient.IsFailure(e))
        {
            stopping.ThrowIfCancellationRequested();
            _advice[server] = Advise(server, e) is { } advice ? "; " + advice : "";
            if (_logThrottle.ShouldLog(server.Authority))
            {
                _logger.ServerDown(server, ServerClient.Explain(e) + GetAdvice(server));
            }

            return ServerState.Down;
        }
    }

    /// <summary>A server that dislikes the agent's TLS settings only closes the connection.</summary>
    private string? Advise(Uri server, Exception failure)
    {
        var error = (failure as HttpRequestException)?.HttpRequestError;
        var isHandshake = error == HttpRequestError.SecureConnectionError;
        var isRefusal =
            error is HttpRequestError.ResponseEnded or HttpRequestError.InvalidResponse
            || failure.InnerException is IOException
            || failure is HttpRequestException { StatusCode: HttpStatusCode.BadRequest };
        if (server.Scheme == Uri.UriSchemeHttp)
        {
            return isRefusal ? "if the server uses TLS, write https:// in --servers and set --ca-file" : null;
        }

        // Match the message text, because .NET has no error codes for these TLS failures.
        var cause = isHandshake && failure.InnerException is AuthenticationException tls ? tls.Message : "";
        if (cause.StartsWith(ChainCheck.ServerRefused, StringComparison.Ordinal))
        {
            return "--ca-file must hold the CA of the server's certificate, which must name the host in --servers";
        }

        if (cause.Contains("frame", StringComparison.Ordinal))
        {
            return "if the server does not use TLS, write http:// in --servers";
        }

        return (isRefusal || isHandshake, _hasCertificate) switch
        {
            (false, _) => null,
            (true, false) => "if the server requires a client certificate, set --cert-file and --key-file",
            (true, true) => "the server may have refused the certificate in --cert-file: see the server's log",
        };
    }
}
