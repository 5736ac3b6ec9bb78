using System.Text;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/agent/check/</c>: the health checks of the client's own node.</summary>
internal sealed class AgentCheckEndpoint(IClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/agent/checks", ListAsync),
            new("PUT", "/v1/agent/check/register", RegisterAsync),
            new("PUT", "/v1/agent/check/deregister/", DeregisterAsync) { AllowsGet = true },
            new("PUT", "/v1/agent/check/update/", UpdateAsync),
            StatusRoute("/v1/agent/check/pass/", CheckStatus.Passing),
            StatusRoute("/v1/agent/check/warn/", CheckStatus.Warning),
            StatusRoute("/v1/agent/check/fail/", CheckStatus.Critical),
        ];

    private ConsulRoute StatusRoute(string path, CheckStatus status) =>
        new("PUT", path, call => SetStatusAsync(call, status, call.Parameter("note"))) { AllowsGet = true };

    private async Task ListAsync(ConsulCall call)
    {
        var node = await nodes.ReadAsync(call);
        var filter = call.Filter<HealthCheck>();
        await call.WriteJsonAsync(node.Checks.Where(filter).ToDictionary(check => check.CheckID));
    }

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await call.ReadJsonAsync<CheckRegistration>();
        if (body.Name.Length == 0)
        {
            throw ConsulException.BadRequest("Missing check name");
        }

        var node = await nodes.OpenAsync(call);
        try
        {
            await node.RegisterAsync(service: null, [body.ToRecord(node.Name, "Bad check status")]);
        }
        catch (KvException e) when (e.Code == KvErrorCode.ServiceNotFound)
        {
            throw ConsulException.ServerError($"ServiceID \"{body.ServiceID}\" does not exist");
        }

        await call.WriteEmptyAsync();
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        if (call.Argument.Length == 0)
        {
            throw ConsulException.ServerError("CheckID missing");
        }

        var node = await nodes.OpenAsync(call);
        await node.RemoveCheckAsync(call.Argument);
        await call.WriteEmptyAsync();
    }

    private async Task UpdateAsync(ConsulCall call)
    {
        var body = await call.ReadJsonAsync<CheckUpdate>();
        var status = EnumNames.Parse<CheckStatus>(body.Status)
            ?? throw ConsulException.BadRequest($"Invalid check status: '{body.Status}'");
        await SetStatusAsync(call, status, body.Output);
    }

    private async Task SetStatusAsync(ConsulCall call, CheckStatus status, string output)
    {
        var node = await nodes.OpenAsync(call);
        if (node.FindCheck(call.Argument) is not { Kind: CheckKind.Ttl } check)
        {
            throw ConsulException.ServerError($"CheckID \"{call.Argument}\" does not have associated TTL");
        }

        var limit = CheckDefinition.Parse(check.Definition).OutputLimit;
        var bytes = Encoding.UTF8.GetBytes(output);
        if (bytes.Length > limit)
        {
            output = $"{Encoding.UTF8.GetString(bytes, 0, limit)} ... (captured {limit} of {bytes.Length} bytes)";
        }

        await node.UpdateCheckAsync(check.Id, status, output);
        await call.WriteEmptyAsync();
    }
}
