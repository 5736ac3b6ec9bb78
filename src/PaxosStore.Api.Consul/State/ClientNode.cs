using System.Collections.Immutable;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.State;

/// <summary>A client's node, with the services and checks that an agent on it would manage.</summary>
internal sealed class ClientNode(CatalogNode node, ConsulCatalog catalog, Func<KvCommand, ValueTask<KvResult>> execute)
{
    internal string Name => node.Name;

    internal ConsulCatalog Catalog => catalog;

    internal IEnumerable<CatalogService> Services =>
        catalog.Records.ServicesWhere(Name, catalog.CanRead).Select(service => service.Record);

    internal IEnumerable<CatalogService> ServicesNamed(string name) =>
        catalog
            .Records.ServicesWhere(Name, service => service.Name == name && catalog.CanRead(service))
            .Select(service => service.Record);

    /// <summary>The checks of the node and its services. An agent shows them without indexes.</summary>
    internal IEnumerable<HealthCheck> Checks =>
        catalog
            .Records.ChecksWhere(Name, check => catalog.CanRead(check) && !AgentLease.IsLease(check))
            .Select(check => catalog.Describe(check with { CreateRevision = 0, ModRevision = 0 }));

    /// <exception cref="KvException">The client lacks the permission for the service.</exception>
    internal CatalogService? FindService(string id, Access access = Access.Read)
    {
        var service = catalog.Records.Service(Name, id)?.Record;
        if (service is not null)
        {
            catalog.Demand(AclResource.Service, service.Name, access);
        }

        return service;
    }

    internal CatalogCheck? FindCheck(string id) => catalog.Records.Check(Name, id)?.Record;

    /// <summary>Registers a service and checks in one command, together with the node if it is new.</summary>
    internal ValueTask<KvResult> RegisterAsync(
        CatalogService? service,
        ImmutableArray<CatalogCheck> checks,
        bool replacesChecks = false
    ) => execute(new CatalogRegisterCommand(node, KeepsNode: true, service, checks, KeepsStatus: true, replacesChecks));

    /// <summary>
    /// Removes a service. Requires write access to the service; the catalog API also accepts write access to the node.
    /// </summary>
    internal ValueTask<KvResult> RemoveServiceAsync(string id)
    {
        if (FindService(id, Access.Write) is null)
        {
            RejectIfOnOtherNode("service", id, other =>
                catalog.Records.Service(other, id) is { } found && catalog.CanRead(found.Record)
            );
        }

        return execute(new CatalogDeregisterCommand(Name, ServiceId: id, CheckId: ""));
    }

    /// <summary>Removes a check. A service check needs write access to its service.</summary>
    internal ValueTask<KvResult> RemoveCheckAsync(string id)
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

        return execute(new CatalogDeregisterCommand(Name, ServiceId: "", CheckId: id));
    }

    /// <summary>Sets the status of a TTL check and restarts its timer.</summary>
    internal ValueTask<KvResult> UpdateCheckAsync(string id, CheckStatus status, string output) =>
        execute(new CheckStatusCommand(Name, id, status, output, Definition: 0));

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
