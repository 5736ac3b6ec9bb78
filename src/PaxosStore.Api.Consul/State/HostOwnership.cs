using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.State;

/// <summary>
/// An entry belongs to the host that has registered it. A name proves nothing, because a new host can get the name of
/// a dead one. So the lease of a node names the data directory of its agent or member.
/// </summary>
internal static class HostOwnership
{
    private const int MaxConcurrentRemovals = 16;

    /// <summary>
    /// Removes what a node's former owner has left. Call it before the new owner renews the lease: the renewal would
    /// show the dead host's database as healthy at the new address, and would keep the dead host's locks for ever.
    /// </summary>
    internal static async Task ClearNodeAsync(CatalogView catalog, CatalogCheck lease, Func<KvCommand, Task> execute)
    {
        // The node itself stays. Its removal would also end the sessions that rely only on their TTL, and so end early
        // the lock of a former owner that is merely cut off.
        await execute(new CheckStatusCommand(lease.Node, lease.Id, CheckStatus.Critical, lease.Output, Definition: 0));
        var services = catalog
            .ScanServices(lease.Node)
            .Select(service => new CatalogDeregisterCommand(lease.Node, service.Record.Id, CheckId: ""));
        var checks = catalog
            .ChecksOf(lease.Node, service: "")
            .Where(check => check.Record.Id != lease.Id)
            .Select(check => new CatalogDeregisterCommand(lease.Node, ServiceId: "", check.Record.Id));
        foreach (var removals in services.Concat(checks).ToList().Chunk(MaxConcurrentRemovals))
        {
            await Task.WhenAll(removals.Select(execute));
        }
    }
}
