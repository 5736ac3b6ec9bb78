using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/agent/</c>: the client's own node and the members of the cluster. Reads need no quorum.</summary>
internal sealed class AgentEndpoint(ConsulStore store, ClientNodes nodes, ConsulOptions options, TimeProvider time)
    : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/self", GetSelfAsync),
            new("GET", "/v1/agent/version", call => call.WriteJsonAsync(new AgentVersion(ConsulApi.Version))),
            new("GET", "/v1/agent/members", ListMembersAsync),
            new("GET", "/v1/agent/metrics", GetMetricsAsync),
            new("PUT", "/v1/agent/force-leave/", ForceLeaveAsync) { AllowsGet = true },
            new("PUT", "/v1/agent/reload", _ =>
                throw ConsulException.ServerError(
                    "A PaxosStore server reads no service files: use consul services register, or run an agent"
                )
            ),
            // An agent serves this itself. Here it would stop a server that all clients share.
            new("PUT", "/v1/agent/leave", _ =>
                throw ConsulException.Forbidden("Endpoint is blocked by agent configuration")
            ),
        ];

    private async Task GetSelfAsync(ConsulCall call)
    {
        var catalog = await store.ReadLocalCatalogAsync(call);
        var node = nodes.Find(catalog, call);
        catalog.Demand(AclResource.Agent, node.Name);
        var minSessionTtl = catalog.Records.GetMinSessionTtl(options.MinSessionTtl);
        var self = new AgentSelf(
            Config: new AgentConfig(options.Datacenter, node.Name, node.Id)
            {
                SessionTTLMin = (long)minSessionTtl.TotalNanoseconds,
            },
            DebugConfig: new AgentDebugConfig(options, minSessionTtl),
            Coord: Coordinate.Origin,
            Member: Describe(node, GossipStatus.Alive),
            Stats: GetStats(store.Status),
            Meta: node.Meta
        );
        await call.WriteJsonAsync(self);
    }

    private async Task ListMembersAsync(ConsulCall call)
    {
        var catalog = await store.ReadLocalCatalogAsync(call);
        var members = catalog
            .Servers.Values.Select(server =>
                Describe(server.Node.Record, server.IsUnreachable ? GossipStatus.Failed : GossipStatus.Alive)
            )
            .Concat(DescribeAgents(catalog))
            .Where(member => catalog.CanRead(AclResource.Node, member.Name))
            .Where(call.Filter<AgentMember>());
        await call.WriteJsonAsync(members.ToArray());
    }

    private Task GetMetricsAsync(ConsulCall call)
    {
        if (call.Parameter("format") == "prometheus")
        {
            throw new ConsulException(
                StatusCodes.Status415UnsupportedMediaType,
                "Prometheus metrics are served at /metrics of the metrics URL"
            );
        }

        return call.WriteJsonAsync(new AgentMetrics($"{time.GetUtcNow():yyyy-MM-dd HH:mm:ss} +0000 UTC"));
    }

    /// <summary>Removes the node of a dead host with its services and sessions, which releases its locks.</summary>
    private async Task ForceLeaveAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing node name");
        if (call.Boolean("wan"))
        {
            // In Consul, ?wan leaves the node's services and locks alone. Ignoring the parameter would delete them.
            throw ConsulException.BadRequest("?wan is not supported by PaxosStore: omit it to remove the whole node");
        }

        var catalog = store.OpenCatalog(await store.ReadAsync(call, ReadConsistency.Linearizable));
        catalog.Demand(AclResource.Operator, access: Access.Write);
        if (catalog.Servers.ContainsKey(name))
        {
            throw ConsulException.ServerError(
                $"Node '{name}' is a server: run paxosctl member remove first, or remove only its services "
                    + "and sessions with /v1/catalog/deregister"
            );
        }

        if (catalog.Records.Node(name) is null)
        {
            throw ConsulException.ServerError($"agent: No node found with name '{name}'");
        }

        await store.ExecuteAsync(call, new CatalogDeregisterCommand(name, ServiceId: "", CheckId: ""));
        await call.WriteEmptyAsync();
    }

    private IEnumerable<AgentMember> DescribeAgents(ConsulCatalog catalog)
    {
        var agents = catalog.Records.NodesWhere(node => AgentLease.Find(catalog.Records, node.Name) is not null);
        foreach (var node in agents.Select(node => node.Record))
        {
            if (!catalog.Servers.ContainsKey(node.Name) && AgentLease.Find(catalog.Records, node.Name) is { } lease)
            {
                var status = lease.Status == CheckStatus.Passing ? GossipStatus.Alive : GossipStatus.Failed;
                yield return Describe(node, status, role: "node");
            }
        }
    }

    private AgentMember Describe(CatalogNode node, GossipStatus status, string role = "consul")
    {
        var tags = new Dictionary<string, string>
        {
            ["acls"] = store.View.Auth.IsOpen(ClientApi.Consul) ? "0" : "1",
            ["build"] = ConsulApi.Version + ":",
            ["dc"] = options.Datacenter,
            ["id"] = node.Id,
            ["port"] = $"{ServerEntries.Port}",
            ["raft_vsn"] = "3",
            ["role"] = role,
            ["segment"] = "",
            ["vsn"] = "2",
            ["vsn_max"] = "3",
            ["vsn_min"] = "2",
        };
        return new AgentMember(node.Name, node.Address, tags, (long)status);
    }

    /// <summary>Returns the sections that <c>consul info</c> prints.</summary>
    private static Dictionary<string, Dictionary<string, string>> GetStats(StoreStatus status)
    {
        var isLeader = status.LeaderId == status.MemberId;
        return new()
        {
            ["build"] = new() { ["version"] = ConsulApi.Version },
            ["consul"] = new()
            {
                ["known_datacenters"] = "1",
                ["leader"] = isLeader ? "true" : "false",
                ["leader_addr"] = RaftServer.LeaderAddress(status),
                ["server"] = "true",
            },
            ["raft"] = new()
            {
                ["applied_index"] = $"{status.AppliedSlot}",
                ["commit_index"] = $"{status.ChosenSlot}",
                ["last_contact"] = GoSyntax.FormatDuration(status.Staleness),
                ["num_peers"] = $"{status.Members.Count(member => member.Id != status.MemberId)}",
                ["state"] = isLeader ? "Leader" : "Follower",
                ["term"] = $"{status.Term}",
            },
        };
    }
}
