using Etcdserverpb;
using Grpc.Net.Client;
using Paxosstorepb;

namespace PaxosStore.Client.Transport;

/// <summary>The gRPC services of one member.</summary>
internal sealed class Endpoint(Uri address, HttpClient http) : IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(
        address,
        new GrpcChannelOptions { HttpClient = http, MaxReceiveMessageSize = null }
    );

    private int _isFailing;

    internal Uri Address => address;

    internal KV.KVClient Kv => new(_channel);

    internal Watch.WatchClient Watch => new(_channel);

    internal Lease.LeaseClient Lease => new(_channel);

    internal Cluster.ClusterClient Cluster => new(_channel);

    internal Maintenance.MaintenanceClient Maintenance => new(_channel);

    internal Auth.AuthClient Auth => new(_channel);

    internal Apis.ApisClient Apis => new(_channel);

    internal Quotas.QuotasClient Quotas => new(_channel);

    internal Leases.LeasesClient Leases => new(_channel);

    internal Restore.RestoreClient Restore => new(_channel);

    internal Retry.RetryClient Retry => new(_channel);

    internal History.HistoryClient History => new(_channel);

    internal Load.LoadClient Load => new(_channel);

    internal Report.ReportClient Report => new(_channel);

    public void Dispose() => _channel.Dispose();

    /// <summary>Records the result of an attempt, and returns whether it differs from the last one.</summary>
    internal bool SetFailing(bool isFailing)
    {
        var value = isFailing ? 1 : 0;
        return Volatile.Read(ref _isFailing) != value && Interlocked.Exchange(ref _isFailing, value) != value;
    }
}
