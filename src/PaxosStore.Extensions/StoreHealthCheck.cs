using Microsoft.Extensions.Diagnostics.HealthChecks;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

/// <summary>Makes a linearizable read. The health check service turns an exception into the failure status.</summary>
internal sealed class StoreHealthCheck(IPaxosStoreClient store, string key) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken
    )
    {
        var result = await store
            .RangeAsync(new RangeOperation(key) { CountOnly = true }, cancellationToken)
            .ConfigureAwait(false);
        return HealthCheckResult.Healthy($"A quorum confirmed revision {result.Revision}.");
    }
}
