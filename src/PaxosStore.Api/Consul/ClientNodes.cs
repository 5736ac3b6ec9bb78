using System.Collections.Immutable;
using System.Net;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul;

/// <summary>Where this server is, for clients on the same host.</summary>
/// <param name="Name">Name of its node in the catalog.</param>
/// <param name="Address">The address that others reach it at.</param>
public sealed record ServerPlace(string Name, string Address);

/// <summary>
/// Finds the node of a client by its source address, since there is no agent on its host. So services with equal ids on
/// different hosts stay apart, and every server finds the same node.
/// </summary>
internal sealed class ClientNodes(ServerPlace server, ConsulReads reads)
{
    /// <summary>The client's node with the newest state. The node may have no record yet.</summary>
    internal async ValueTask<ClientNode> FindAsync(ConsulCall call)
    {
        var client = reads.For(call);
        var seen = await client.ReadAsync(ReadConsistency.Linearizable, call.Gone);
        var catalog = reads.Catalog(seen);
        return new ClientNode(Find(catalog, call), catalog, seen.View.Revision, client, call.Gone);
    }

    /// <summary>
    /// The node at the client's address: a server's, else the oldest one in the catalog, else a new one without a
    /// record.
    /// </summary>
    internal CatalogNode Find(ConsulCatalog catalog, ConsulCall call)
    {
        var address = AddressOf(call);
        if (catalog.Servers.FirstOrDefault(node => node.Address == address) is { } other)
        {
            return other;
        }

        if (address == server.Address && catalog.AnyNode(server.Name) is { } own)
        {
            return own.Record;
        }

        if (catalog.NodesAt(address).FirstOrDefault() is { } known)
        {
            return known;
        }

        var name = "host-" + address.Replace('.', '-').Replace(':', '-');
        var empty = ImmutableSortedDictionary<string, string>.Empty;
        return new CatalogNode(name, "", address, empty, empty, IsImplied: true);
    }

    private string AddressOf(ConsulCall call)
    {
        var address = call.Caller;
        if (address is null || IPAddress.IsLoopback(address))
        {
            return server.Address;
        }

        return (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).ToString();
    }
}

/// <summary>A client's node, as an agent on it would know it.</summary>
internal sealed class ClientNode(
    CatalogNode node,
    ConsulCatalog catalog,
    long revision,
    CallerStore client,
    CancellationToken gone
)
{
    internal CatalogNode Record => node;

    /// <summary>Revision of the state that it was read from.</summary>
    internal long Revision => revision;

    internal IEnumerable<Recorded<CatalogService>> Services => catalog.RegisteredOn(node.Name);

    /// <summary>The checks of the node and its services, as an agent shows them: without revisions.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> Checks =>
        catalog.RegisteredChecksOf(node.Name).Select(check => check with { CreateRevision = 0, ModRevision = 0 });

    internal IEnumerable<string> TagsOf(CatalogCheck check) => catalog.TagsOf(check);

    /// <exception cref="KvException">The client may not read it.</exception>
    internal CatalogService? Service(string id)
    {
        var service = catalog.Service(node.Name, id)?.Record;
        if (service is not null)
        {
            catalog.Demand(AclResource.Service, service.Name);
        }

        return service;
    }

    /// <summary>The status of a service. Checks of the node count even if the client may not read them.</summary>
    internal CheckStatus StatusOf(CatalogService service) => catalog.StatusOf(service);

    internal CatalogCheck? Check(string id) => catalog.Check(node.Name, id)?.Record;

    /// <summary>Enters a service and checks, and the node if it has no record yet: all in one command.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.ServiceNotFound"/>: a check names a service that is not there.
    /// </exception>
    internal ValueTask<KvResult> RegisterAsync(
        CatalogService? service,
        ImmutableArray<CatalogCheck> checks,
        bool replacesChecks
    ) =>
        client.ExecuteAsync(
            new CatalogRegisterCommand(node, KeepsNode: true, service, checks, KeepsStatus: true, replacesChecks),
            gone
        );

    /// <summary>An agent asks for the right to the service, where the catalog takes that to the node too.</summary>
    internal ValueTask<KvResult> RemoveServiceAsync(string id)
    {
        if (Service(id) is { } service)
        {
            catalog.Demand(AclResource.Service, service.Name, Access.Write);
        }

        return client.ExecuteAsync(new CatalogDeregisterCommand(node.Name, id, ""), gone);
    }

    /// <inheritdoc cref="RemoveServiceAsync"/>
    internal ValueTask<KvResult> RemoveCheckAsync(string id)
    {
        if (Check(id) is { ServiceId.Length: > 0 } check)
        {
            catalog.Demand(AclResource.Service, check.ServiceName, Access.Write);
        }

        return client.ExecuteAsync(new CatalogDeregisterCommand(node.Name, "", id), gone);
    }

    /// <summary>Writes the status of a TTL check.</summary>
    internal ValueTask<KvResult> ReportAsync(CatalogCheck check, CheckStatus status, string output) =>
        client.ExecuteAsync(new CheckStatusCommand(node.Name, check.Id, status, output, Definition: 0), gone);
}
