using PaxosStore.Api.Consul.Acl;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary>
/// Handles requests for unsupported Consul features. List requests return an empty list; other requests return an error
/// that names the feature.
/// </summary>
internal sealed class UnsupportedEndpoint(ConsulStore store, AclStore acl) : IConsulEndpoint
{
    private static readonly string[] EmptyLists =
    [
        "/v1/connect/intentions",
        "/v1/catalog/connect/",
        "/v1/catalog/gateway-services/",
        "/v1/health/connect/",
        "/v1/health/ingress/",
    ];

    private static readonly (string Message, string[] Paths)[] Refusals =
    [
        // Clients compare the text of this error.
        (
            "Connect must be enabled in order to use this endpoint",
            ["connect/", "connect/intentions", "agent/connect/", "discovery-chain/"]
        ),
        ("Configuration entries are not supported by PaxosStore", ["config", "config/"]),
        ("PaxosStore has no keyring: encrypt the traffic between members with TLS", ["operator/keyring"]),
        ("WAN federation is not supported by PaxosStore", ["operator/area", "operator/area/"]),
        (
            "Licenses, network segments and audit logs are Consul Enterprise features",
            ["operator/license", "operator/utilization", "operator/segment", "operator/audit-hash"]
        ),
        ("PaxosStore has no autopilot: manage the servers with paxosctl member", ["operator/autopilot/"]),
        ("PaxosStore does not change its servers through this API: use paxosctl member", ["operator/raft/"]),
        ("PaxosStore has no gossip to join: add a server with paxosctl member add", ["agent/join/"]),
        ("A PaxosStore server needs no agent tokens: send a token with each request", ["agent/token/"]),
        ("PaxosStore does not stream its log: read the server's output", ["agent/monitor"]),
        ("PaxosStore does not serve this report: see /metrics", ["agent/host", "agent/metrics/", "operator/usage"]),
        ("PaxosStore measures no network distances, so coordinates cannot be updated", ["coordinate/update"]),
    ];

    public IEnumerable<ConsulRoute> Routes =>
        [
            .. EmptyLists.Select(path => new ConsulRoute("GET", path, ListNothingAsync)),
            new("GET", "/v1/config/", GetConfigEntryAsync),
            .. ConsulRoute.ForAllMethods("/v1/acl/", RefuseAclAsync),
            .. Refusals.SelectMany(refusal => refusal.Paths.SelectMany(path => Refuse(path, refusal.Message))),
        ];

    private static IEnumerable<ConsulRoute> Refuse(string path, string message) =>
        ConsulRoute.ForAllMethods("/v1/" + path, _ => throw ConsulException.ServerError(message));

    private Task ListNothingAsync(ConsulCall call) => store.QueryAsync<string[]>(call, CatalogTopic.Nothing, _ => []);

    private Task GetConfigEntryAsync(ConsulCall call) =>
        call.Argument.Split('/', 2) is [var kind, var name]
            ? throw ConsulException.NotFound($"Config entry not found for \"{kind}\" / \"{name}\"")
            : ListNothingAsync(call);

    private async Task RefuseAclAsync(ConsulCall call)
    {
        await acl.ReadAsync(call, Access.None);
        throw ConsulException.ServerError(
            "Templated policies, OIDC, replication and legacy ACLs are not supported by PaxosStore: use tokens, "
                + "policies, roles and auth methods of the type jwt"
        );
    }
}
