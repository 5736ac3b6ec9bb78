using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Answers for features that the store lacks: lists are empty, all other requests get an error that names the feature.
/// </summary>
internal sealed class AbsentEndpoint(ConsulReads reads) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/connect/intentions", ListAsync),
            new("GET", "/v1/catalog/connect/", ListAsync),
            new("GET", "/v1/catalog/gateway-services/", ListAsync),
            new("GET", "/v1/health/connect/", ListAsync),
            new("GET", "/v1/health/ingress/", ListAsync),
            new("GET", "/v1/config/", EntriesAsync),
            new("GET", "/v1/query", ListAsync),
            // Clients compare the text of this error.
            .. Refuse(
                "Connect must be enabled in order to use this endpoint",
                "/v1/connect/",
                "/v1/connect/intentions",
                "/v1/agent/connect/",
                "/v1/discovery-chain/"
            ),
            .. Refuse("Configuration entries are not supported by PaxosStore", "/v1/config", "/v1/config/"),
            .. Refuse(
                "Prepared queries are not supported by PaxosStore: use /v1/health/service/ with its parameters",
                "/v1/query",
                "/v1/query/"
            ),
            .. Refuse(
                "PaxosStore has no keyring: encrypt the traffic between members with TLS",
                "/v1/operator/keyring"
            ),
            .. Refuse("WAN federation is not supported by PaxosStore", "/v1/operator/area", "/v1/operator/area/"),
        ];

    /// <summary>An empty list. A blocking query waits until its time is up.</summary>
    private Task ListAsync(ConsulCall call) =>
        reads.AnswerAsync(call, CatalogTopic.Nothing, _ => json => json.List<int>([], json.WriteNumberValue));

    private Task EntriesAsync(ConsulCall call)
    {
        if (call.RestText.Split('/', 2) is not [var kind, var name])
        {
            return ListAsync(call);
        }

        throw new ConsulException(StatusCodes.Status404NotFound, $"Config entry not found for \"{kind}\" / \"{name}\"");
    }

    private static IEnumerable<ConsulRoute> Refuse(string reason, params string[] paths) =>
        from path in paths
        from method in (string[])["GET", "POST", "PUT", "DELETE"]
        select new ConsulRoute(method, path, _ => throw ConsulException.Fault(reason));
}
