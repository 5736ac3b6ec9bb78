using System.Collections.Immutable;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.State;

/// <summary>The node of a client without an agent. Its services and checks exist only in the catalog.</summary>
internal sealed class ClientNode(CatalogNode node, ConsulCatalog catalog, ConsulStore store, ConsulCall call)
    : IClientNode
{
    public string Name => node.Name;

    public IEnumerable<HealthCheck> Checks =>
        catalog
            .Records.ChecksWhere(Name, check => catalog.CanRead(check) && !check.IsAgentLease())
            .Select(check => catalog.Describe(check with { CreateRevision = 0, ModRevision = 0 }));

    public IEnumerable<CatalogService> ServicesWhere(Func<CatalogService, bool> selects) =>
        catalog
            .Records.ServicesWhere(Name, service => selects(service) && catalog.CanRead(service))
            .Select(service => service.Record);

    public CatalogService? FindService(string id, Access access = Access.Read)
    {
        var service = catalog.Records.Service(Name, id)?.Record;
        if (service is not null)
        {
            catalog.Demand(AclResource.Service, service.Name, access);
        }

        return service;
    }

    public CatalogCheck? FindCheck(string id) => catalog.Records.Check(Name, id)?.Record;

    public CheckStatus StatusOf(CatalogService service) => catalog.Records.StatusOf(service);

    public async Task<bool> WaitForChangeAsync(CatalogService service, TimeSpan wait) =>
        await store.WaitForChangeAsync(call, [CatalogTopic.Instances(service.Name).Range], catalog.Revision, wait);

    public Task RegisterAsync(
        CatalogService? service,
        ImmutableArray<CatalogCheck> checks,
        bool replacesChecks = false
    ) =>
        ExecuteAsync(
            new CatalogRegisterCommand(node, KeepsNode: true, service, checks, KeepsStatus: true, replacesChecks)
        );

    public Task RemoveServiceAsync(string id)
    {
        if (FindService(id, Access.Write) is null)
        {
            RejectIfOnOtherNode("service", id, other =>
                catalog.Records.Service(other, id) is { } found && catalog.CanRead(found.Record)
            );
        }

        return ExecuteAsync(new CatalogDeregisterCommand(Name, ServiceId: id, CheckId: ""));
    }

    public Task RemoveCheckAsync(string id)
    {
        var check = FindCheck(id);
        if (check is null)
        {
            RejectIfOnOtherNode("check", id, other =>
                catalog.Records.Check(other, id) is { } found && catalog.CanRead(found.Record)
            );
        }
        else if (check.ServiceId.Length > 0)
        {
            catalog.Demand(AclResource.Service, check.ServiceName, Access.Write);
        }

        return ExecuteAsync(new CatalogDeregisterCommand(Name, ServiceId: "", CheckId: id));
    }

    public Task UpdateCheckAsync(string id, CheckStatus status, string output) =>
        ExecuteAsync(new CheckStatusCommand(Name, id, status, output, Definition: 0));

    private async Task ExecuteAsync(KvCommand command)
    {
        // A server's node can have an agent too, which would undo the change within seconds.
        if (AgentLease.Find(catalog.Records, Name) is { Status: CheckStatus.Passing })
        {
            throw ConsulException.ServerError($"Node \"{Name}\" has an agent: send this request to that agent");
        }

        await store.ExecuteAsync(call, command);
    }

    /// <summary>
    /// Throws if another agent node has the ID, because the client may have registered it from a different address.
    /// Otherwise, removing an unknown ID succeeds.
    /// </summary>
    private void RejectIfOnOtherNode(string kind, string id, Predicate<string> hasId)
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
