using System.Security.Cryptography;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/agent/service/</c>: the services of the client's own node.</summary>
internal sealed class AgentServiceEndpoint(IClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/services", ListAsync),
            new("GET", "/v1/agent/service/", GetAsync),
            new("PUT", "/v1/agent/service/register", RegisterAsync),
            new("PUT", "/v1/agent/service/deregister/", DeregisterAsync) { AllowsGet = true },
        ];

    private async Task ListAsync(ConsulCall call)
    {
        var node = await nodes.ReadAsync(call);
        var filter = call.Filter<AgentService>();
        var services = node.Services.Select(service => new AgentService(service)).Where(filter);
        await call.WriteJsonAsync(services.ToDictionary(service => service.ID));
    }

    /// <summary>Returns one service. If <c>?hash=</c> is its current hash, the request waits for a change.</summary>
    private async Task GetAsync(ConsulCall call)
    {
        var node = await nodes.ReadAsync(call);
        var record = Find(node, call.Argument);
        var service = Describe(record);
        if (
            call.Parameter("hash") == service.ContentHash
            && await node.WaitForChangeAsync(record, ConsulStore.GetWaitTime(call))
        )
        {
            service = Describe(Find(await nodes.ReadAsync(call), call.Argument));
        }

        call.SetHeader("X-Consul-Contenthash", service.ContentHash);
        await call.WriteJsonAsync(service);
    }

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await call.ReadJsonAsync<ServiceRegistration>();
        var node = await nodes.OpenAsync(call);
        var service = body.ToRecord(node.Name);
        await node.RegisterAsync(service, [.. body.ToCheckRecords(service)], call.Boolean("replace-existing-checks"));
        await call.WriteEmptyAsync();
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        if (call.Argument.Length == 0)
        {
            throw ConsulException.ServerError("ServiceID missing");
        }

        var node = await nodes.OpenAsync(call);
        await node.RemoveServiceAsync(call.Argument);
        await call.WriteEmptyAsync();
    }

    private static CatalogService Find(IClientNode node, string id) =>
        node.FindService(id) ?? throw ConsulException.NotFound($"unknown service ID: {id}");

    private static AgentService Describe(CatalogService record)
    {
        var hash = SHA256.HashData(ConsulJson.Serialize(new AgentService(record)));
        return new AgentService(record) { ContentHash = Convert.ToHexStringLower(hash.AsSpan(0, sizeof(long))) };
    }
}
