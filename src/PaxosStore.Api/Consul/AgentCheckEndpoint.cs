using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>
/// <c>/v1/agent/check/</c>: health checks of the client's own host. The servers run them, except TTL checks, which the
/// client reports itself.
/// </summary>
internal sealed class AgentCheckEndpoint(ClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/checks", ListAsync),
            new("PUT", "/v1/agent/check/register", RegisterAsync),
            new("PUT", "/v1/agent/check/deregister/", DeregisterAsync) { TakesGet = true },
            new("PUT", "/v1/agent/check/pass/", call =>
                ReportAsync(call, CheckStatus.Passing, call.First("note") ?? "")
            )
            {
                TakesGet = true,
            },
            new("PUT", "/v1/agent/check/warn/", call =>
                ReportAsync(call, CheckStatus.Warning, call.First("note") ?? "")
            )
            {
                TakesGet = true,
            },
            new("PUT", "/v1/agent/check/fail/", call =>
                ReportAsync(call, CheckStatus.Critical, call.First("note") ?? "")
            )
            {
                TakesGet = true,
            },
            new("PUT", "/v1/agent/check/update/", UpdateAsync),
        ];

    private async Task ListAsync(ConsulCall call)
    {
        var filter = Filter.Of(call, Filter.Check);
        var node = await nodes.FindAsync(call);
        await call.JsonAsync(json =>
            filter.Map(
                json,
                node.Checks,
                check => check.Record.Id,
                json => check => json.Check(check, node.TagsOf(check.Record))
            )
        );
    }

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await CatalogBodies.ObjectAsync(call);
        if (body.Text("Name") is not { Length: > 0 } name)
        {
            throw ConsulException.BadRequest("Missing check name");
        }

        var node = await nodes.FindAsync(call);
        var service = body.Text("ServiceID");
        var check = CatalogBodies.OwnCheck(
            body,
            node.Record.Name,
            body.Text("ID") is { Length: > 0 } id ? id : name,
            name,
            service,
            "Bad check status"
        );
        try
        {
            await node.RegisterAsync(null, [check], replacesChecks: false);
        }
        catch (KvException e) when (e.Code == KvErrorCode.ServiceNotFound)
        {
            throw ConsulException.Fault($"ServiceID \"{service}\" does not exist");
        }

        await call.EmptyAsync();
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        if (call.RestText.Length == 0)
        {
            throw ConsulException.Fault("CheckID missing");
        }

        await (await nodes.FindAsync(call)).RemoveCheckAsync(call.RestText);
        await call.EmptyAsync();
    }

    private async Task UpdateAsync(ConsulCall call)
    {
        var body = await CatalogBodies.ObjectAsync(call);
        var status = CatalogJson.Status(body.Text("Status"))
            ?? throw ConsulException.BadRequest($"Invalid check status: '{body.Text("Status")}'");
        await ReportAsync(call, status, body.Text("Output"));
    }

    private async Task ReportAsync(ConsulCall call, CheckStatus status, string output)
    {
        var node = await nodes.FindAsync(call);
        if (node.Check(call.RestText) is not { Kind: "ttl" } check)
        {
            throw ConsulException.Fault($"CheckID \"{call.RestText}\" does not have associated TTL");
        }

        await node.ReportAsync(check, status, output);
        await call.EmptyAsync();
    }
}
