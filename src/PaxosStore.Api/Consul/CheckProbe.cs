using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Net.Client;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>What a probe found.</summary>
internal readonly record struct ProbeResult(CheckStatus Status, string Output);

/// <summary>Probes services by HTTP, TCP and gRPC, where the <see cref="CheckGuard"/> allows it.</summary>
internal sealed class CheckProbe : IDisposable
{
    private const int MaxOutputBytes = 4096;
    private static readonly TimeSpan UsualTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LongestTimeout = TimeSpan.FromMinutes(1);

    private readonly IKvStore _store;
    private readonly CheckGuard _guard;
    private readonly string _member;
    private readonly HttpClient _http;
    private readonly HttpClient _unverified;

    public CheckProbe(IKvStore store, CheckGuard guard, ServerPlace server)
    {
        _store = store;
        _guard = guard;
        _member = Uri.EscapeDataString(server.Name);
        _http = new HttpClient(Handler(verifies: true)) { Timeout = Timeout.InfiniteTimeSpan };
        _unverified = new HttpClient(Handler(verifies: false)) { Timeout = Timeout.InfiniteTimeSpan };
    }

    /// <summary>
    /// How long a probe may take. It holds one of few places meanwhile, so silent targets must not keep them for ever.
    /// </summary>
    internal static TimeSpan TimeoutOf(JsonElement definition) =>
        definition.Duration("Timeout") is { Ticks: > 0 } given
            ? new TimeSpan(Math.Min(given.Ticks, LongestTimeout.Ticks))
            : UsualTimeout;

    /// <summary>Runs one probe. Whatever goes wrong is its result.</summary>
    /// <param name="kind"><c>http</c>, <c>tcp</c> or <c>grpc</c>.</param>
    /// <param name="definition">The check's definition.</param>
    /// <param name="nodeAddress">Address of the check's node: what the definition calls localhost.</param>
    /// <param name="cancellation">Fires when this member no longer runs checks.</param>
    internal async Task<ProbeResult> RunAsync(
        string kind,
        JsonElement definition,
        string nodeAddress,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            limit.CancelAfter(TimeoutOf(definition));
            return kind switch
            {
                "http" => await HttpAsync(definition, nodeAddress, limit.Token),
                "tcp" => await TcpAsync(definition.Text("TCP"), nodeAddress, limit.Token),
                _ => await GrpcAsync(definition, nodeAddress, limit.Token),
            };
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return new ProbeResult(CheckStatus.Critical, $"timeout after {Durations.Format(TimeoutOf(definition))}");
        }
        catch (Exception e)
            when (e
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or RpcException
                        or FormatException
                        or InvalidOperationException
                        or NotSupportedException
                        or ArgumentException
            )
        {
            return new ProbeResult(CheckStatus.Critical, (e.InnerException ?? e).Message);
        }
    }

    public void Dispose()
    {
        _http.Dispose();
        _unverified.Dispose();
    }

    private async Task<ProbeResult> HttpAsync(
        JsonElement definition,
        string nodeAddress,
        CancellationToken cancellation
    )
    {
        var shown = definition.Text("HTTP");
        var method = definition.Text("Method") is { Length: > 0 } given ? given : "GET";
        using var request = new HttpRequestMessage(new HttpMethod(method), Local(new Uri(shown), nodeAddress));
        request.Headers.TryAddWithoutValidation("User-Agent", "Consul Health Check");
        request.Headers.TryAddWithoutValidation("Accept", "text/plain, text/*, */*");
        request.Headers.TryAddWithoutValidation("X-PaxosStore-Member", _member);
        if (definition.Text("Body") is { Length: > 0 } body)
        {
            request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(body));
        }

        foreach (var line in definition.Field("Header")?.EnumerateObject() ?? default)
        {
            var values = ConsulJson.TextList(line.Value, line.Name);
            if (!request.Headers.TryAddWithoutValidation(line.Name, values))
            {
                request.Content?.Headers.TryAddWithoutValidation(line.Name, values);
            }
        }

        using var response = await (definition.Flag("TLSSkipVerify") ? _unverified : _http).SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead,
            cancellation
        );
        var output =
            $"HTTP {method} {shown}: {(int)response.StatusCode} {response.ReasonPhrase} Output: "
            + $"{await EndAsync(response, cancellation)}";
        var status =
            response.IsSuccessStatusCode ? CheckStatus.Passing
            : response.StatusCode == HttpStatusCode.TooManyRequests ? CheckStatus.Warning
            : CheckStatus.Critical;
        return new ProbeResult(status, output);
    }

    /// <summary>The last bytes of an answer.</summary>
    private static async Task<string> EndAsync(HttpResponseMessage response, CancellationToken cancellation)
    {
        await using var body = await response.Content.ReadAsStreamAsync(cancellation);
        var buffer = new byte[2 * MaxOutputBytes];
        var kept = 0;
        for (int read; (read = await body.ReadAsync(buffer.AsMemory(kept), cancellation)) > 0; )
        {
            kept += read;
            if (kept < buffer.Length)
            {
                continue;
            }

            buffer.AsSpan(MaxOutputBytes).CopyTo(buffer);
            kept = MaxOutputBytes;
        }

        return Encoding.UTF8.GetString(buffer, Math.Max(0, kept - MaxOutputBytes), Math.Min(kept, MaxOutputBytes));
    }

    private async Task<ProbeResult> TcpAsync(string target, string nodeAddress, CancellationToken cancellation)
    {
        var url = Local(new Uri("tcp://" + target), nodeAddress);
        using var socket = await ConnectAsync(url.IdnHost, url.Port, cancellation);
        return new ProbeResult(CheckStatus.Passing, $"TCP connect {target}: Success");
    }

    private async Task<ProbeResult> GrpcAsync(
        JsonElement definition,
        string nodeAddress,
        CancellationToken cancellation
    )
    {
        var shown = definition.Text("GRPC");
        var slash = shown.IndexOf('/', StringComparison.Ordinal);
        var (target, service) = slash < 0 ? (shown, "") : (shown[..slash], shown[(slash + 1)..]);
        var address = Local(new Uri($"{(definition.Flag("GRPCUseTLS") ? "https" : "http")}://{target}"), nodeAddress);
        using var handler = Handler(verifies: !definition.Flag("TLSSkipVerify"));
        using var channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions { HttpHandler = handler });
        var reply = await new Health.HealthClient(channel).CheckAsync(
            new HealthCheckRequest { Service = service },
            cancellationToken: cancellation
        );
        return reply.Status == HealthCheckResponse.Types.ServingStatus.Serving
            ? new ProbeResult(CheckStatus.Passing, $"gRPC check {shown}: success")
            : new ProbeResult(CheckStatus.Critical, $"gRPC check {shown}: {reply.Status}");
    }

    private SocketsHttpHandler Handler(bool verifies) =>
        new()
        {
            UseProxy = false,
            UseCookies = false,
            PooledConnectionLifetime = TimeSpan.FromMinutes(1),
            ConnectCallback = async (context, cancellation) =>
                new NetworkStream(
                    await ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, cancellation),
                    ownsSocket: true
                ),
#pragma warning disable CA5359 // The client asks for it (TLSSkipVerify): many services have certificates of their own making.
            SslOptions = new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = verifies ? null : (_, _, _, _) => true,
            },
#pragma warning restore CA5359
        };

    /// <summary>
    /// Connects to a host after its name is resolved, so that neither a name nor a redirect leads where no probe may
    /// go.
    /// </summary>
    private async Task<Socket> ConnectAsync(string host, int port, CancellationToken cancellation)
    {
        var addresses = IPAddress.TryParse(host, out var known)
            ? [known]
            : await Dns.GetHostAddressesAsync(host, cancellation);
        var refusals = addresses.ToLookup(address => _guard.Refusal(address, port, _store.Status.Members));
        var allowed = refusals[null].ToArray();
        if (allowed.Length == 0)
        {
            throw new HttpRequestException(
                $"checks may not connect to {host}:{port}: {refusals.FirstOrDefault()?.Key}"
            );
        }

        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(allowed, port, cancellation);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>The caller's own host in a target is that of its node: the check runs here.</summary>
    private static Uri Local(Uri target, string nodeAddress) =>
        target.IsLoopback ? new UriBuilder(target) { Host = nodeAddress }.Uri : target;
}
