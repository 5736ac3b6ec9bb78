using Google.Protobuf;
using Grpc.Core;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Serves the observation of the <see cref="HealthMonitor"/>. See <c>report.proto</c>.</summary>
internal sealed class ReportService(HealthMonitor monitor) : Report.ReportBase
{
    /// <inheritdoc/>
    public override Task<HealthReport> Health(HealthRequest request, ServerCallContext context) =>
        Task.FromResult(
            new HealthReport
            {
                Observation = UnsafeByteOperations.UnsafeWrap(monitor.Observe(request.WithNames).Encode()),
            }
        );
}
