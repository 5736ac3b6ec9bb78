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

        // The same ID on another host may be this instance before a move, or its twin, as with Spring's web-8080.
        // Nothing tells them apart, so that entry stays.
        var command = new CatalogRegisterCommand(node, KeepsNode: true, service, checks, true, replacesChecks);
        await lease.CoverAsync(Name, () => store.ExecuteAsync(call, command), call.Aborted);
        await lease.NoteAliveAsync(Name, call.Aborted);
    }

    public Task RemoveServiceAsync(string id)
    {
        if (FindService(id, Access.Write) is null)
        {
            RejectIfElsewhere("service", id, other =>
                catalog.Records.Service(other, id) is { } found && catalog.CanRead(found.Record)
            );
        }

        return ExecuteAsync(new CatalogDeregisterCommand(Name, ServiceId: id, CheckId: ""));
    }

    public Task RemoveCheckAsync(string id)
    {
        RejectLease(id);
        var check = FindCheck(id);
        if (check is null)
        {
            RejectIfElsewhere("check", id, other =>
                catalog.Records.Check(other, id) is { } found && catalog.CanRead(found.Record)
            );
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
        await lease.NoteAliveAsync(Name, call.Aborted);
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

    /// <summary>
    /// The client may have registered the ID from a different address, and must not believe that it is gone. If no host
    /// has it, removing an unknown ID succeeds.
    /// </summary>
    private void RejectIfElsewhere(string kind, string id, Predicate<string> hasId)
    {
        if (catalog.Records.NodesWhere(other => catalog.IsAgentNode(other) && hasId(other.Name)).Any())
        {
            throw ConsulException.NotFound(
                $"Unknown {kind} ID \"{id}\" on node \"{Name}\". Another host registered this ID: use "
                    + "/v1/catalog/deregister, or start the servers with --consul-shared-node"
            );
        }
    }
}
