using Etcdserverpb;
using Grpc.Net.Client;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>One gRPC connection to a member. It opens with the first request.</summary>
internal sealed class EtcdConnection : IDisposable
{
    private readonly GrpcChannel _channel;

    public EtcdConnection(int port, Security? security, string user = Security.Root)
    {
        _channel = GrpcChannel.ForAddress(
            $"{(security is null ? "http" : "https")}://127.0.0.1:{port}",
            new GrpcChannelOptions
            {
                HttpHandler = security?.CreateHandler(user) ?? new SocketsHttpHandler { UseProxy = false },
                DisposeHttpClient = true,
                MaxReceiveMessageSize = null,
            }
        );
        Kv = new KV.KVClient(_channel);
    }

    public KV.KVClient Kv { get; }

    public Auth.AuthClient Auth => new(_channel);

    public Lease.LeaseClient Lease => new(_channel);

    public Watch.WatchClient Watch => new(_channel);

    public Maintenance.MaintenanceClient Maintenance => new(_channel);

    public void Dispose() => _channel.Dispose();
}
