using System.Collections.Immutable;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.State;

/// <summary>Finds the node of a request: in the catalog on a server, and in its own memory on an agent.</summary>
internal interface IClientNodes
{
    /// <summary>Returns the client's node for a change.</summary>
    ValueTask<IClientNode> OpenAsync(ConsulCall call);

    /// <summary>Returns the client's node for a question, which needs no leader.</summary>
    ValueTask<IClientNode> ReadAsync(ConsulCall call);
}

/// <summary>The services and checks of a client's node. Lists omit what the client may not read.</summary>
internal interface IClientNode
{
    string Name { get; }

    /// <summary>Gets the checks of the node and its services. An agent shows them without indexes.</summary>
    IEnumerable<HealthCheck> Checks { get; }

    IEnumerable<CatalogService> Services { get; }

    /// <summary>Returns those <see cref="Checks"/> that belong to a service, or to the node for an empty ID.</summary>
    IEnumerable<HealthCheck> ChecksOf(string serviceId);

    /// <summary>Returns those <see cref="Services"/> that have exactly this name.</summary>
    IEnumerable<CatalogService> ServicesNamed(string serviceName);

    /// <summary>Returns a service, or null. It throws if the client lacks the permission for that service.</summary>
    CatalogService? FindService(string id, Access access = Access.Read);

    /// <summary>Returns a check, or null, without access control.</summary>
    CatalogCheck? FindCheck(string id);

    /// <summary>Returns the worst status of the checks of a service and of the node, without access control.</summary>
    CheckStatus StatusOf(CatalogService service);

    /// <summary>Returns false if the time runs out before the service may have changed.</summary>
    Task<bool> WaitForChangeAsync(CatalogService service, TimeSpan wait);

    /// <summary>Registers a service and checks at once. A check that exists keeps its status.</summary>
    Task RegisterAsync(CatalogService? service, ImmutableArray<CatalogCheck> checks, bool replacesChecks = false);

    /// <summary>
    /// Removes a service. Requires write access to the service; the catalog API also accepts write access to the node.
    /// </summary>
    Task RemoveServiceAsync(string id);

    /// <summary>Removes a check. A service check needs write access to its service.</summary>
    Task RemoveCheckAsync(string id);

    /// <summary>Sets the status of a TTL check and restarts its timer.</summary>
    Task UpdateCheckAsync(string id, CheckStatus status, string output);
}
