using Grpc.Core;
using Grpc.Health.V1;
using PaxosStore.Api.Etcd.Calls;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements the standard gRPC health service. As in etcd, a running process always reports SERVING. Use
/// <c>/health</c> for a stricter check.
/// </summary>
internal sealed class HealthService(StreamCancellation streams) : Health.HealthBase
{
    /// <inheritdoc/>
    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        if (request.Service.Length > 0)
        {
            throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));
        }

        return Task.FromResult(new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.Serving });
    }

    /// <summary>Sends the status once, and again when the server stops.</summary>
    public override async Task Watch(
        HealthCheckRequest request,
        IServerStreamWriter<HealthCheckResponse> responseStream,
        ServerCallContext context
    )
    {
        using var end = streams.Begin(context);
        var isKnownService = request.Service.Length == 0;
        await responseStream.WriteAsync(
            new HealthCheckResponse
            {
                Status = isKnownService
                    ? HealthCheckResponse.Types.ServingStatus.Serving
                    : HealthCheckResponse.Types.ServingStatus.ServiceUnknown,
            }
        );
        await Task.Delay(Timeout.InfiniteTimeSpan, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (end.Reason() is null)
        {
            return;
        }

        await responseStream.WriteAsync(
            new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.NotServing }
        );
    }
}
