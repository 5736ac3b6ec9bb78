using Grpc.Core;
using Grpc.Health.V1;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using ServingStatus = Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements the standard gRPC health service. It reports SERVING unless the member is out of service. Use
/// <c>/health</c> for a stricter check.
/// </summary>
internal sealed class HealthService(IKvStore store, StreamCancellation streams) : Health.HealthBase
{
    private ServingStatus Current => store.Outage == Outage.None ? ServingStatus.Serving : ServingStatus.NotServing;

    /// <inheritdoc/>
    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        if (request.Service.Length > 0)
        {
            throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));
        }

        return Task.FromResult(new HealthCheckResponse { Status = Current });
    }

    /// <summary>Sends the status once, and again when the server stops or goes out of service.</summary>
    public override async Task Watch(
        HealthCheckRequest request,
        IServerStreamWriter<HealthCheckResponse> responseStream,
        ServerCallContext context
    )
    {
        using var end = streams.Begin(context);
        var isKnownService = request.Service.Length == 0;
        await responseStream.WriteAsync(
            new HealthCheckResponse { Status = isKnownService ? Current : ServingStatus.ServiceUnknown }
        );
        await Task.Delay(Timeout.InfiniteTimeSpan, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (end.Reason() is null)
        {
            return;
        }

        await responseStream.WriteAsync(new HealthCheckResponse { Status = ServingStatus.NotServing });
    }
}
