using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/agent/</c>: the agent itself and the members of the cluster. Needs no quorum.</summary>
internal sealed class AgentEndpoint(IKvStore store, ClientNodes nodes, ConsulReads reads) : IConsulEndpoint
{
    private const int GossipPort = 8301;
    private const int Alive = 1;
    private const int Failed = 4;
    private static readonly TimeSpan ShortestSession = TimeSpan.FromSeconds(10);

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/self", SelfAsync),
            new("GET", "/v1/agent/members", MembersAsync),
            new("GET", "/v1/agent/metrics", MetricsAsync),
            // A client must not stop a server. The other three have nothing to do: the cluster forms by itself.
            new("PUT", "/v1/agent/leave", _ =>
                throw new ConsulException(StatusCodes.Status403Forbidden, "Endpoint is blocked by agent configuration")
            ),
            new("PUT", "/v1/agent/reload", call => call.EmptyAsync()),
            new("PUT", "/v1/agent/join/", call => call.EmptyAsync()) { TakesGet = true },
            new("PUT", "/v1/agent/force-leave/", call => call.EmptyAsync()) { TakesGet = true },
        ];

    private IEnumerable<MemberInfo> Members => store.Status.Members.Where(member => member.Name.Length > 0);

    private async Task MembersAsync(ConsulCall call)
    {
        var catalog = await reads.LocalCatalogAsync(call);
        await call.JsonAsync(json =>
            json.List(Members.Where(member => catalog.Shows(AclResource.Node, member.Name)), member =>
                Write(json, member)
            )
        );
    }

    private async Task SelfAsync(ConsulCall call)
    {
        var catalog = await reads.LocalCatalogAsync(call);
        var node = nodes.Find(catalog, call);
        catalog.Demand(AclResource.Agent, node.Name);
        var self = Members.FirstOrDefault(member => member.Id == store.Status.MemberId);
        await call.JsonAsync(json =>
        {
            json.WriteStartObject();
            json.WriteStartObject("Config");
            json.WriteString("Datacenter", ConsulCatalog.Datacenter);
            json.WriteString("NodeName", node.Name);
            json.WriteString("NodeID", node.Id);
            json.WriteString("Revision", "");
            json.WriteBoolean("Server", true);
            json.WriteString("Version", ConsulCatalog.Version);

            // Consul 1.8.7 does not tell this; Patroni reads it.
            json.WriteNumber("SessionTTLMin", ShortestSession.Ticks * 100);
            json.WriteEndObject();
            json.WriteStartObject("DebugConfig");
            json.WriteEndObject();
            json.WritePropertyName("Coord");
            json.Coordinates();
            json.WritePropertyName("Member");
            if (self is null)
            {
                json.WriteNullValue();
            }
            else
            {
                Write(json, self);
            }

            json.WriteStartObject("Stats");
            json.WriteEndObject();
            json.WriteStartObject("Meta");
            foreach (var (key, value) in node.Meta)
            {
                json.WriteString(key, value);
            }

            json.WriteEndObject();
            json.WriteEndObject();
        });
    }

    /// <summary>An empty set: the store serves its metrics at <c>/metrics</c> of the metrics URL.</summary>
    private static Task MetricsAsync(ConsulCall call)
    {
        if (call.First("format") == "prometheus")
        {
            throw new ConsulException(
                StatusCodes.Status415UnsupportedMediaType,
                "Prometheus metrics are served at /metrics of the metrics URL"
            );
        }

        return call.JsonAsync(json =>
        {
            json.WriteStartObject();
            json.WriteString(
                "Timestamp",
                TimeProvider
                    .System.GetUtcNow()
                    .ToString("yyyy-MM-dd HH:mm:ss '+0000 UTC'", CultureInfo.InvariantCulture)
            );
            foreach (var kind in (string[])["Gauges", "Points", "Counters", "Samples"])
            {
                json.Texts(kind, []);
            }

            json.WriteEndObject();
        });
    }

    private void Write(Utf8JsonWriter json, MemberInfo member)
    {
        var node = ConsulCatalog.Server(member);
        json.WriteStartObject();
        json.WriteString("Name", node.Name);
        json.WriteString("Addr", node.Address);
        json.WriteNumber("Port", GossipPort);
        json.WriteStartObject("Tags");
        json.WriteString("acls", store.View.Auth.Enabled ? "1" : "0");
        json.WriteString("build", ConsulCatalog.Version + ":");
        json.WriteString("dc", ConsulCatalog.Datacenter);
        json.WriteString("id", node.Id);
        json.WriteString("port", ConsulCatalog.ServerPort.ToString(CultureInfo.InvariantCulture));
        json.WriteString("raft_vsn", "3");
        json.WriteString("role", "consul");
        json.WriteString("segment", "");
        json.WriteString("vsn", "2");
        json.WriteString("vsn_max", "3");
        json.WriteString("vsn_min", "2");
        json.WriteEndObject();
        json.WriteNumber("Status", member.IsUnreachable ? Failed : Alive);
        json.WriteNumber("ProtocolMin", 1);
        json.WriteNumber("ProtocolMax", 5);
        json.WriteNumber("ProtocolCur", 2);
        json.WriteNumber("DelegateMin", 2);
        json.WriteNumber("DelegateMax", 5);
        json.WriteNumber("DelegateCur", 4);
        json.WriteEndObject();
    }
}
