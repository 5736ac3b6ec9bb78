using System.Text;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/agent/health/service/</c>: the health of the client's services, as a status code.</summary>
internal sealed class AgentHealthEndpoint(IClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/health/service/id/", GetByIdAsync),
            new("GET", "/v1/agent/health/service/name/", GetByNameAsync),
        ];

    private async Task GetByIdAsync(ConsulCall call)
    {
        if (call.Argument.Length == 0)
        {
            throw ConsulException.ServerError("Bad request: Missing serviceID");
        }

        var node = await nodes.ReadAsync(call);
        if (node.FindService(call.Argument) is { } service)
        {
            var health = Describe(node, service, ListChecks(node, serviceId: ""));
            await WriteAsync(call, health.AggregatedStatus, health);
            return;
        }

        var reason = $"ServiceId {call.Argument} not found";
        SetReason(call, reason);
        if (PrefersText(call))
        {
            // Consul sends this one message as a JSON string.
            await call.WriteJsonAsync(reason, StatusCodes.Status404NotFound);
            return;
        }

        var missing = new AgentServiceHealth(AggregatedStatus.Critical, Service: null, Checks: null);
        await call.WriteJsonAsync(missing, StatusCodes.Status404NotFound);
    }

    private async Task GetByNameAsync(ConsulCall call)
    {
        var name = call.Argument;
        if (name.Length == 0)
        {
            throw ConsulException.ServerError("Bad request: Missing service Name");
        }

        var node = await nodes.ReadAsync(call);

        // Each instance repeats the checks of the node, so all instances share these objects.
        var nodeChecks = ListChecks(node, serviceId: "");
        var instances = node.ServicesNamed(name).Select(service => Describe(node, service, nodeChecks)).ToArray();
        await WriteAsync(call, instances.Max(instance => (AggregatedStatus?)instance.AggregatedStatus), instances);
    }

    private static List<ShownCheck> ListChecks(IClientNode node, string serviceId) =>
        [
            .. node.ChecksOf(serviceId)
                .Select(check => new ShownCheck(
                    new AgentHealthCheck(check),
                    IsMaintenance: check.Type == EnumNames.Format(CheckKind.Maintenance)
                )),
        ];

    private static AgentServiceHealth Describe(IClientNode node, CatalogService service, List<ShownCheck> nodeChecks)
    {
        var checks = nodeChecks.Concat(ListChecks(node, service.Id)).OrderByName(shown => shown.Check.CheckID).ToList();

        // The checks of the node count even if the client may not read them.
        var status = checks.Any(shown => shown.IsMaintenance)
            ? AggregatedStatus.Maintenance
            : (AggregatedStatus)node.StatusOf(service);
        return new AgentServiceHealth(status, new AgentService(service), [.. checks.Select(shown => shown.Check)]);
    }

    private static Task WriteAsync<T>(ConsulCall call, AggregatedStatus? status, T body)
    {
        var code = status switch
        {
            null => StatusCodes.Status404NotFound,
            AggregatedStatus.Passing => StatusCodes.Status200OK,
            AggregatedStatus.Warning => StatusCodes.Status429TooManyRequests,
            _ => StatusCodes.Status503ServiceUnavailable,
        };
        var reason = status is null ? $"ServiceName {call.Argument} Not Found" : EnumNames.Format(status);
        SetReason(call, reason);
        return PrefersText(call) ? call.WriteTextAsync(reason, "text/plain", code) : call.WriteJsonAsync(body, code);
    }

    // Kestrel rejects header values that are not ASCII.
    private static void SetReason(ConsulCall call, string reason) =>
        call.SetHeader("X-Consul-Reason", Encoding.ASCII.GetString(Encoding.ASCII.GetBytes(reason)));

    private static bool PrefersText(ConsulCall call) =>
        call.Parameter("format") == "text"
        || call.Headers.Accept.ToString().StartsWith("text/plain", StringComparison.Ordinal);

    private sealed record ShownCheck(AgentHealthCheck Check, bool IsMaintenance);
}
