using System.Collections.Immutable;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.State;

/// <summary>The node of a client without an agent. Its services and checks exist only in the catalog.</summary>
internal sealed class ClientNode(
    CatalogNode node,
    ConsulCatalog catalog,
    ConsulStore store,
    MemberLease lease,
    CheckOutputs outputs,
    ConsulCall call
) : IClientNode
{
    public string Name => node.Name;

    public IEnumerable<HealthCheck> Checks => catalog.Records.ChecksWhere(Name, IsShown).Select(Describe);

    public IEnumerable<CatalogService> Services =>
        catalog.Records.ServicesWhere(Name, catalog.CanRead).Select(service => service.Record);

    public IEnumerable<HealthCheck> ChecksOf(string serviceId) =>
        catalog.Records.ChecksOf(Name, serviceId).Where(check => IsShown(check.Record)).Select(Describe);

    public IEnumerable<CatalogService> ServicesNamed(string serviceName) =>
        catalog.CanRead(AclResource.Service, serviceName)
            ? catalog
                .Records.InstancesOn(Name, serviceName)
                .Select(found => found.Record)
                .Where(found => found.Name == serviceName)
            : [];

    public CatalogService? FindService(string id, Access access = Access.Read)
    {
        var service = catalog.Records.Service(Name, id)?.Record;
        if (service is not null)
        {
            catalog.Demand(AclResource.Service, service.Name, access);
        }

        return service;
    }

    public CatalogCheck? FindCheck(string id) =>
        catalog.Records.Check(Name, id)?.Record is { } check && !MemberLease.Is(check) ? check : null;

    public CheckStatus StatusOf(CatalogService service) => catalog.Records.StatusOf(service);

    public async Task<bool> WaitForChangeAsync(CatalogService service, TimeSpan wait) =>
        await store.WaitForChangeAsync(call, [CatalogTopic.Instances(service.Name).Range], catalog.Revision, wait);

    public async Task RegisterAsync(
        CatalogService? service,
        ImmutableArray<CatalogCheck> checks,
        bool replacesChecks = false
    )
    {
        RequireNoAgent();
        foreach (var check in checks)
        {
            RejectLease(check.Id);
        }

        var left = service is null ? [] : HostOwnership.FindFormerPlaces(catalog.Records, service, checks).ToList();
        var command = new CatalogRegisterCommand(node, KeepsNode: true, service, checks, true, replacesChecks);
        await lease.CoverAsync(Name, () => store.ExecuteAsync(call, command), call.Aborted);
        foreach (var former in left)
        {
            // The read fails the transaction if this instance is gone. Two that register at the same time would
            // otherwise remove each other.
            await store.ExecuteAsync(
                call,
                new CatalogTxnCommand([
                    new CatalogOp(ConsulVerb.Get, Index: 0, service!),
                    new CatalogOp(ConsulVerb.DeleteCas, former.ModRevision, former.Record),
                ])
            );
        }
    }

    public async Task RemoveServiceAsync(string id)
    {
        var service = FindService(id, Access.Write) ?? FindMovedService(id);
        var left = service is null ? [] : HostOwnership.FindFormerPlaces(catalog.Records, service, checks: []).ToList();
        await ExecuteAsync(new CatalogDeregisterCommand(service?.Node ?? Name, ServiceId: id, CheckId: ""));
        foreach (var former in left)
        {
            var removal = new CatalogOp(ConsulVerb.DeleteCas, former.ModRevision, former.Record);
            await store.ExecuteAsync(call, new CatalogTxnCommand([removal]));
        }
    }

    public Task RemoveCheckAsync(string id)
    {
        RejectLease(id);
        var check = FindCheck(id);
        if (check is null)
        {
            var others = FindOtherNodes(other =>
                catalog.Records.Check(other, id) is { } found && catalog.CanRead(found.Record)
            );
            if (others.Length > 0)
            {
                throw RegisteredElsewhere("check", id);
            }
        }
        else if (check.ServiceId.Length > 0)
        {
            catalog.Demand(AclResource.Service, check.ServiceName, Access.Write);
        }

        return ExecuteAsync(new CatalogDeregisterCommand(Name, ServiceId: "", CheckId: id));
    }

    public async Task UpdateCheckAsync(string id, CheckStatus status, string output)
    {
        var stored = catalog.Records.Check(Name, id)!;
        var written = outputs.Choose(catalog.Records, stored.Record, status, output);
        await ExecuteAsync(new CheckStatusCommand(Name, id, status, written, Definition: 0));
        outputs.Remember(stored, output);
    }

    private bool IsShown(CatalogCheck check) =>
        catalog.CanRead(check) && !check.IsAgentLease() && !MemberLease.Is(check);

    private HealthCheck Describe(Recorded<CatalogCheck> check) =>
        catalog.Describe(new Recorded<CatalogCheck>(outputs.WithLatest(check), CreateRevision: 0, ModRevision: 0));

    private async Task ExecuteAsync(KvCommand command)
    {
        RequireNoAgent();
        await store.ExecuteAsync(call, command);
    }

    private void RequireNoAgent()
    {
        // A server's node can have an agent too, which would undo the change within seconds. If that agent is
        // dead, the end of its lease will remove the node with all that clients have registered since.
        if (AgentLease.Find(catalog.Records, Name) is not null)
        {
            throw ConsulException.ServerError(
                $"Node \"{Name}\" has an agent: send this request to that agent. If it is gone for good, remove the "
                    + $"node's check \"{CatalogCheck.NodeAlive}\" with /v1/catalog/deregister"
            );
        }
    }

    /// <summary>A member's node has its lease under this ID.</summary>
    private void RejectLease(string id)
    {
        if (catalog.Servers.ContainsKey(Name))
        {
            CheckRegistration.RejectLeaseId(id);
        }
    }

    /// <summary>Returns the service that the client has registered from another address, or null.</summary>
    private CatalogService? FindMovedService(string id)
    {
        var others = FindOtherNodes(other =>
            catalog.Records.Service(other, id) is { } found && catalog.CanRead(found.Record)
        );
        if (others.Length == 0)
        {
            return null;
        }

        var service = catalog.Records.Service(others[0], id)!.Record;
        if (others.Length > 1 || !HostOwnership.IsUnclaimed(catalog.Records, service))
        {
            throw RegisteredElsewhere("service", id);
        }

        catalog.Demand(AclResource.Service, service.Name, Access.Write);
        return service;
    }

    /// <summary>
    /// Returns up to two agent nodes that have an ID, because the client may have registered it from a different
    /// address. If there is none, removing an unknown ID succeeds.
    /// </summary>
    private string[] FindOtherNodes(Predicate<string> hasId) =>
        [
            .. catalog
                .Records.NodesWhere(other => catalog.IsAgentNode(other) && hasId(other.Name))
                .Select(other => other.Record.Name)
                .Take(2),
        ];

    private ConsulException RegisteredElsewhere(string kind, string id) =>
        ConsulException.NotFound(
            $"Unknown {kind} ID \"{id}\" on node \"{Name}\". Another host registered this ID: use "
                + "/v1/catalog/deregister, or start the servers with --consul-shared-node"
        );
}
