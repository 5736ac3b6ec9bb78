using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Opens the agent's node for its callers, and serves <c>consul reload</c> and <c>consul leave</c>.</summary>
internal sealed class HostEndpoint(
    HostStore host,
    HostWriter writer,
    SyncLoop sync,
    KnownRights rights,
    AgentOptions options,
    IHostApplicationLifetime lifetime,
    ILogger<HostEndpoint> logger
) : IConsulEndpoint, IClientNodes
{
    public IEnumerable<ConsulRoute> Routes =>
        [new("PUT", "/v1/agent/reload", ReloadAsync), new("PUT", "/v1/agent/leave", LeaveAsync)];

    public async ValueTask<IClientNode> OpenAsync(ConsulCall call)
    {
        // An agent that knows nothing yet must not answer that its host has no services.
        if (!host.IsKnown && await sync.RequestAsync().WaitAsync(call.Aborted) is { } failure && !host.IsKnown)
        {
            throw ConsulException.ServerError($"The agent has not yet learned the services of its node: {failure}");
        }

        var caller = GetCaller(call);
        var granted = await rights.GetAsync(caller, call.Aborted);
        return new HostNode(options.NodeName, host, writer, caller, granted, call.Aborted);
    }

    public ValueTask<IClientNode> ReadAsync(ConsulCall call) => OpenAsync(call);

    private async Task ReloadAsync(ConsulCall call)
    {
        await AuthorizeAsync(call);
        if (host.Reload() is { } error)
        {
            throw ConsulException.ServerError(error);
        }

        await writer.FlushAsync(call.Aborted);
        if (string.Join("; ", sync.RefusedFiles) is { Length: > 0 } refusals)
        {
            throw ConsulException.ServerError(refusals);
        }

        await call.WriteEmptyAsync();
    }

    private async Task LeaveAsync(ConsulCall call)
    {
        await AuthorizeAsync(call);
        try
        {
            await sync.LeaveAsync(CancellationToken.None);
        }
        catch (Exception e) when (ServerClient.IsFailure(e))
        {
            throw ConsulException.ServerError($"The agent could not leave, and goes on: {ServerClient.Explain(e)}");
        }

        logger.Left(options.NodeName);
        lifetime.StopApplication();
        await call.WriteEmptyAsync();
    }

    private async Task AuthorizeAsync(ConsulCall call) =>
        (await rights.GetAsync(GetCaller(call), call.Aborted)).Demand(
            AclResource.Agent,
            options.NodeName,
            Access.Write
        );

    private static Registrant GetCaller(ConsulCall call)
    {
        // The token goes into a header, which takes only printable ASCII and loses outer spaces. Without the trim, each
        // padding of one token would get its own place among the known rights, and evict those of another token.
        var token = call.OwnToken.All(c => char.IsBetween(c, ' ', '~')) ? call.OwnToken.Trim() : "invalid";
        var header = call.Headers.Authorization.ToString();
        return new Registrant(token, File: "")
        {
            Login = token.Length == 0 && Login.FromBasicHeader(header) is not null ? header : null,
        };
    }
}
