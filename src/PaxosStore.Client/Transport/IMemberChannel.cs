using Etcdserverpb;
using Grpc.Core;
using Grpc.Net.Client;

namespace PaxosStore.Client.Transport;

/// <summary>The way to one member: HTTP/2, or direct calls to a member in this process.</summary>
internal interface IMemberChannel : IDisposable
{
    CallInvoker Calls { get; }

    /// <summary>Calls the method <c>Range</c>, for which an embedded member has a shorter way.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    Task<RangeResult> RangeAsync(RangeOperation operation, CallOptions options);

    /// <summary>Gets the page <c>/metrics</c>, without credentials.</summary>
    /// <exception cref="HttpRequestException">The member can't be reached.</exception>
    /// <exception cref="IOException">The same.</exception>
    Task<string> GetMetricsAsync(CancellationToken cancellationToken);
}

/// <summary>Reaches a member over the network.</summary>
internal sealed class HttpChannel(Uri address, HttpClient http) : IMemberChannel
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(
        address,
        new GrpcChannelOptions { HttpClient = http, MaxReceiveMessageSize = null }
    );

    public CallInvoker Calls => field ??= _channel.CreateCallInvoker();

    private KV.KVClient Kv => field ??= new(Calls);

    public async Task<RangeResult> RangeAsync(RangeOperation operation, CallOptions options) =>
        FromWire.Range(await Kv.RangeAsync(ToWire.Range(operation), options).ResponseAsync.ConfigureAwait(false));

    public Task<string> GetMetricsAsync(CancellationToken cancellationToken) =>
        http.GetStringAsync(new Uri(address, "/metrics"), cancellationToken);

    public void Dispose() => _channel.Dispose();
}
