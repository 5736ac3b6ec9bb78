using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/operator/</c> and <c>/v1/coordinate/</c>: the configuration and health of the cluster.</summary>
internal sealed class OperatorEndpoint(IKvStore store, ConsulReads reads) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/operator/raft/configuration", ConfigurationAsync),
            new("GET", "/v1/operator/autopilot/health", HealthAsync),
            new("GET", "/v1/coordinate/datacenters", DatacentersAsync),
            new("GET", "/v1/coordinate/nodes", call => CoordinatesAsync(call, _ => true)),
            new("GET", "/v1/coordinate/node/", call =>
                CoordinatesAsync(call, node => ConsulCatalog.IsSame(node.Name, call.RestText))
            ),
        ];

    private async Task ConfigurationAsync(ConsulCall call)
    {
        (await reads.LocalCatalogAsync(call)).Demand(AclResource.Operator);
        await call.JsonAsync(json => Write(json, store.Status));
    }

    private static void Write(Utf8JsonWriter json, StoreStatus status)
    {
        json.WriteStartObject();
        json.WritePropertyName("Servers");
        json.List(status.Members, member =>
        {
            json.WriteStartObject();
            json.WriteString("ID", ConsulJson.ServerId(member.Id));
            json.WriteString("Node", member.Name);
            json.WriteString("Address", StatusEndpoint.Address(member));
            json.WriteBoolean("Leader", member.Id == status.LeaderId);
            json.WriteString("ProtocolVersion", "3");
            json.WriteBoolean("Voter", !member.IsNonVoting);
            json.WriteEndObject();
        });
        json.WriteNumber("Index", 0);
        json.WriteEndObject();
    }

    /// <summary>
    /// The cluster counts as healthy while it has a quorum and no alarm, and all members are reachable and have disk
    /// space.
    /// </summary>
    private async Task HealthAsync(ConsulCall call)
    {
        (await reads.LocalCatalogAsync(call)).Demand(AclResource.Operator);
        var hasQuorum = await AnswersAsync(call);
        var status = store.Status;
        var acceptsWrites = hasQuorum && store.View.Alarms.Count == 0;
        var isHealthy = acceptsWrites && status.Members.All(member => member.IsHealthy);
        var voters = status.Members.Where(member => !member.IsNonVoting).ToList();
        var spare = ((voters.Count - 1) / 2) - voters.Count(member => !member.IsHealthy);
        await call.JsonAsync(
            json =>
            {
                json.WriteStartObject();
                json.WriteBoolean("Healthy", isHealthy);
                json.WriteNumber("FailureTolerance", hasQuorum ? Math.Max(0, spare) : 0);
                json.WritePropertyName("Servers");
                json.List(status.Members, member => Write(json, member, status, acceptsWrites));
                json.WriteEndObject();
            },
            isHealthy ? StatusCodes.Status200OK : StatusCodes.Status429TooManyRequests
        );
    }

    private async ValueTask<bool> AnswersAsync(ConsulCall call)
    {
        try
        {
            await store.ReadAsync(ReadConsistency.Linearizable, call.Gone);
            return true;
        }
        catch (KvException e) when (e.Code is KvErrorCode.Timeout or KvErrorCode.NoLeader or KvErrorCode.LeaderChanged)
        {
            return false;
        }
    }

    private static void Write(Utf8JsonWriter json, MemberInfo member, StoreStatus status, bool acceptsWrites)
    {
        json.WriteStartObject();
        json.WriteString("ID", ConsulJson.ServerId(member.Id));
        json.WriteString("Name", member.Name);
        json.WriteString("Address", StatusEndpoint.Address(member));
        json.WriteString("SerfStatus", member.IsUnreachable ? "failed" : "alive");
        json.WriteString("Version", ConsulCatalog.Version);
        json.WriteBoolean("Leader", member.Id == status.LeaderId);
        json.WriteString("LastContact", "0s");
        json.WriteNumber("LastTerm", status.Term);
        json.WriteNumber("LastIndex", status.AppliedSlot);
        json.WriteBoolean("Healthy", acceptsWrites && member.IsHealthy);
        json.WriteBoolean("Voter", !member.IsNonVoting);
        json.WriteString("StableSince", "1970-01-01T00:00:00Z");
        json.WriteEndObject();
    }

    private Task DatacentersAsync(ConsulCall call) =>
        call.JsonAsync(json => json.List([ConsulCatalog.Datacenter], name =>
            {
                json.WriteStartObject();
                json.WriteString("Datacenter", name);
                json.WriteString("AreaID", "wan");
                json.WritePropertyName("Coordinates");
                json.List(store.Status.Members.Where(member => member.Name.Length > 0), member =>
                    Write(json, member.Name)
                );
                json.WriteEndObject();
            }));

    private Task CoordinatesAsync(ConsulCall call, Predicate<CatalogNode> selects) =>
        reads.AnswerAsync(call, CatalogTopic.Nodes, catalog =>
            json => json.List(catalog.Nodes.Where(node => selects(node.Record)), node => Write(json, node.Record.Name))
        );

    private static void Write(Utf8JsonWriter json, string node)
    {
        json.WriteStartObject();
        json.WriteString("Node", node);
        json.WriteString("Segment", "");
        json.WritePropertyName("Coord");
        json.Coordinates();
        json.WriteEndObject();
    }
}
