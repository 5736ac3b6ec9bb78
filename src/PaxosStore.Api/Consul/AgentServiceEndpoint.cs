using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>
/// <c>/v1/agent/service/</c> and maintenance: a client registers the services of its own host. There is no agent on it,
/// so the service belongs to the client's node in the catalog.
/// </summary>
internal sealed class AgentServiceEndpoint(ConsulReads reads, ClientNodes nodes) : IConsulEndpoint
{
    // Best first.
    private static readonly string[] Words = ["passing", "warning", "critical", "maintenance"];

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/services", ListAsync),
            new("GET", "/v1/agent/service/", GetAsync),
            new("PUT", "/v1/agent/service/register", RegisterAsync),
            new("PUT", "/v1/agent/service/deregister/", DeregisterAsync) { TakesGet = true },
            new("PUT", "/v1/agent/service/maintenance/", MaintainServiceAsync),
            new("PUT", "/v1/agent/maintenance", MaintainNodeAsync),
            new("GET", "/v1/agent/health/service/id/", HealthByIdAsync),
            new("GET", "/v1/agent/health/service/name/", HealthByNameAsync),
        ];

    private async Task ListAsync(ConsulCall call)
    {
        var filter = Filter.Of(call, Filter.Service);
        var node = await nodes.FindAsync(call);
        await call.JsonAsync(json =>
            filter.Map(
                json,
                node.Services,
                service => service.Record.Id,
                json => service => json.OwnService(service.Record)
            )
        );
    }

    /// <summary>One service. With <c>?hash=</c> the client waits until the service has another hash.</summary>
    private async Task GetAsync(ConsulCall call)
    {
        var node = await nodes.FindAsync(call);
        var (service, hash) = Find(node, call.RestText);
        if (
            call.First("hash") == hash
            && await reads.HasChangedAsync(
                call,
                CatalogTopic.Instances(service.Name).Range,
                node.Revision + 1,
                ConsulReads.Wait(call)
            )
        )
        {
            (service, hash) = Find(await nodes.FindAsync(call), call.RestText);
        }

        call.Header("X-Consul-ContentHash", hash);
        await call.JsonAsync(json => json.OwnService(service, hash));
    }

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await CatalogBodies.ObjectAsync(call);
        var node = await nodes.FindAsync(call);
        var service = CatalogBodies.OwnService(body, node.Record.Name);
        var checks = CatalogBodies.OwnChecks(body, service);
        await node.RegisterAsync(service, [.. checks], replacesChecks: call.Has("replace-existing-checks"));
        await call.EmptyAsync();
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        if (call.RestText.Length == 0)
        {
            throw ConsulException.Fault("ServiceID missing");
        }

        var node = await nodes.FindAsync(call);
        await node.RemoveServiceAsync(call.RestText);
        await call.EmptyAsync();
    }

    private async Task MaintainServiceAsync(ConsulCall call)
    {
        if (call.RestText.Length == 0)
        {
            throw ConsulException.BadRequest("Missing service ID");
        }

        var enables = Enables(call);
        var node = await nodes.FindAsync(call);
        if (node.Service(call.RestText) is not { } service)
        {
            throw new ConsulException(
                StatusCodes.Status404NotFound,
                $"No service registered with ID \"{call.RestText}\""
            );
        }

        await MaintainAsync(
            call,
            node,
            enables,
            "_service_maintenance:" + service.Id,
            "Service Maintenance Mode",
            service.Id
        );
    }

    private async Task MaintainNodeAsync(ConsulCall call)
    {
        var enables = Enables(call);
        await MaintainAsync(
            call,
            await nodes.FindAsync(call),
            enables,
            CatalogCheck.NodeMaintenance,
            "Node Maintenance Mode",
            ""
        );
    }

    /// <summary>Adds or removes a check that is always critical. A second call keeps the first reason.</summary>
    private static async Task MaintainAsync(
        ConsulCall call,
        ClientNode node,
        bool enables,
        string id,
        string name,
        string service
    )
    {
        if (!enables)
        {
            await node.RemoveCheckAsync(id);
        }
        else if (node.Check(id) is null)
        {
            var what = service.Length > 0 ? "service" : "node";
            var reason = call.First("reason") is { Length: > 0 } given
                ? given
                : $"Maintenance mode is enabled for this {what}, but no reason was provided. This is a default "
                    + "message.";
            var check = new CatalogCheck(
                node.Record.Name,
                id,
                name,
                service,
                "",
                CheckStatus.Critical,
                reason,
                "",
                "maintenance",
                "",
                TimeSpan.Zero,
                TimeSpan.Zero
            );
            await node.RegisterAsync(null, [check], replacesChecks: false);
        }

        await call.EmptyAsync();
    }

    private static bool Enables(ConsulCall call)
    {
        if (call.First("enable") is not { Length: > 0 } text)
        {
            throw ConsulException.BadRequest("Missing value for enable");
        }

        return GoText.Flag(text) ?? throw ConsulException.BadRequest($"Invalid value for enable: \"{text}\"");
    }

    private async Task HealthByIdAsync(ConsulCall call)
    {
        if (call.RestText.Length == 0)
        {
            throw ConsulException.Fault("Bad request: Missing serviceID");
        }

        var node = await nodes.FindAsync(call);
        if (node.Service(call.RestText) is { } service)
        {
            await AnswerAsync(call, Health(node, service), json => Write(json, node, service));
            return;
        }

        // Consul sends this text as JSON, though not that of an unknown name.
        var reason = $"ServiceId {call.RestText} not found";
        call.Header("X-Consul-Reason", reason);
        var body = call.WantsText
            ? JsonSerializer.Serialize(reason)
            : """{"AggregatedStatus":"critical","Service":null,"Checks":null}""";
        await call.JsonAsync(json => json.WriteRawValue(body), StatusCodes.Status404NotFound);
    }

    private async Task HealthByNameAsync(ConsulCall call)
    {
        if (call.RestText.Length == 0)
        {
            throw ConsulException.Fault("Bad request: Missing service Name");
        }

        var node = await nodes.FindAsync(call);
        var services = node
            .Services.Select(service => service.Record)
            .Where(service => service.Name == call.RestText)
            .ToList();

        // The worst one counts.
        var health = services.Select(service => Health(node, service)).MaxBy(health => Array.IndexOf(Words, health));
        await AnswerAsync(call, health ?? $"ServiceName {call.RestText} Not Found", json =>
            json.List(services, service => Write(json, node, service))
        );
    }

    private static string Health(ClientNode node, CatalogService service)
    {
        var checks = ChecksOf(node, service).ToList();
        if (checks.Exists(check => check.Record.Kind == "maintenance"))
        {
            return "maintenance";
        }

        return CatalogJson.Word(node.StatusOf(service));
    }

    /// <summary>The checks of a service and of its node.</summary>
    private static IEnumerable<Recorded<CatalogCheck>> ChecksOf(ClientNode node, CatalogService service) =>
        node.Checks.Where(check =>
            check.Record.ServiceId.Length == 0 || ConsulCatalog.IsSame(check.Record.ServiceId, service.Id)
        );

    private static async Task AnswerAsync(ConsulCall call, string health, Action<Utf8JsonWriter> write)
    {
        var status = health switch
        {
            "passing" => StatusCodes.Status200OK,
            "warning" => StatusCodes.Status429TooManyRequests,
            "critical" or "maintenance" => StatusCodes.Status503ServiceUnavailable,
            _ => StatusCodes.Status404NotFound,
        };
        call.Header("X-Consul-Reason", health);
        if (call.WantsText)
        {
            await call.BytesAsync(Encoding.UTF8.GetBytes(health), "text/plain", status);
        }
        else
        {
            await call.JsonAsync(write, status);
        }
    }

    private static void Write(Utf8JsonWriter json, ClientNode node, CatalogService service)
    {
        json.WriteStartObject();
        json.WriteString("AggregatedStatus", Health(node, service));
        json.WritePropertyName("Service");
        json.OwnService(service);
        json.WritePropertyName("Checks");
        json.List(ChecksOf(node, service), check =>
            json.PlainCheck(check, check.Record.ServiceId.Length > 0 ? service.Tags : [])
        );
        json.WriteEndObject();
    }

    private static (CatalogService Service, string Hash) Find(ClientNode node, string id)
    {
        if (node.Service(id) is not { } service)
        {
            throw new ConsulException(StatusCodes.Status404NotFound, $"unknown service ID: {id}");
        }

        using var bytes = new MemoryStream();
        using (var json = new Utf8JsonWriter(bytes))
        {
            json.OwnService(service);
        }

        return (service, Convert.ToHexStringLower(SHA256.HashData(bytes.ToArray()).AsSpan(0, sizeof(long))));
    }
}
