using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary>Maintenance mode, which adds a critical check to the client's node or to one of its services.</summary>
internal sealed class MaintenanceEndpoint(IClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/agent/service/maintenance/", SetServiceModeAsync),
            new("PUT", "/v1/agent/maintenance", SetNodeModeAsync),
        ];

    private async Task SetServiceModeAsync(ConsulCall call)
    {
        var id = call.RequireArgument("Missing service ID");
        var enable = GetEnable(call);
        var node = await nodes.OpenAsync(call);
        var service = node.FindService(id) ?? throw ConsulException.NotFound($"No service registered with ID \"{id}\"");
        var check = new CatalogCheck(node.Name, "_service_maintenance:" + service.Id, "Service Maintenance Mode");
        await SetModeAsync(call, node, check with { ServiceId = service.Id }, enable);
    }

    private async Task SetNodeModeAsync(ConsulCall call)
    {
        var enable = GetEnable(call);
        var node = await nodes.OpenAsync(call);
        var check = new CatalogCheck(node.Name, CatalogCheck.NodeMaintenance, "Node Maintenance Mode");
        await SetModeAsync(call, node, check, enable);
    }

    private static async Task SetModeAsync(ConsulCall call, IClientNode node, CatalogCheck check, bool enable)
    {
        // Enabling twice keeps the first reason.
        var isEnabled = node.FindCheck(check.Id) is not null;
        if (enable && !isEnabled)
        {
            var subject = check.ServiceId.Length > 0 ? "service" : "node";
            var defaultReason =
                $"Maintenance mode is enabled for this {subject}, but no reason was provided. This is a "
                + "default message.";
            var reason = call.Parameter("reason").IfEmpty(defaultReason);
            await node.RegisterAsync(service: null, [check with { Kind = CheckKind.Maintenance, Notes = reason }]);
        }
        else if (!enable && isEnabled)
        {
            await node.RemoveCheckAsync(check.Id);
        }

        await call.WriteEmptyAsync();
    }

    private static bool GetEnable(ConsulCall call)
    {
        var text = call.Parameter("enable");
        var error = text.Length == 0 ? "Missing value for enable" : $"Invalid value for enable: \"{text}\"";
        return GoSyntax.ParseBool(text) ?? throw ConsulException.BadRequest(error);
    }
}
