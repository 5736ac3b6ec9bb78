using System.Collections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Endpoints;
using PaxosStore.Api.Consul.Filtering;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Serves the requests about this host with the endpoints that the servers use for a client without an agent. It leaves
/// all other requests to the proxy, also those with a wrong method or an unclean path, which a server rejects.
/// </summary>
internal sealed class LocalRouter(HostEndpoint host, AgentProxy proxy, BodyBudget bodies, ConsulOptions options)
    : IDisposable
{
    private readonly RouteTable _routes = new([
        host,
        new AgentServiceEndpoint(host),
        new AgentCheckEndpoint(host),
        new AgentHealthEndpoint(host),
        new MaintenanceEndpoint(host),
    ]);

    // The patterns of one filter can take many megabytes, and the agent has no account that would pay for a crowd.
    private readonly SemaphoreSlim _patternTurn = new(1);

    public void Dispose() => _patternTurn.Dispose();

    internal async Task ServeAsync(HttpContext http)
    {
        try
        {
            await using var body = bodies.CreateBuffer();
            var call = new LocalCall(http, options, body);
            var isClean = RequestTarget.IsPrintable(call.Path) && RequestTarget.CleanPath(call.Path) == call.Path;
            call.Route = isClean ? _routes.Find(call.Path)?.FirstOrDefault(route => route.Accepts(call)) : null;
            await (call.Route is null ? proxy.ServeAsync(http) : RunAsync(call, call.Route));
        }
        catch (ConsulException e)
        {
            await e.WriteAsync(http.Response);
        }
        catch (KvException e)
        {
            await ConsulException.From(e).WriteAsync(http.Response);
        }
        catch (BadHttpRequestException e)
        {
            await new ConsulException(e.StatusCode, e.Message).WriteAsync(http.Response);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            // The client has disconnected.
            http.Abort();
        }
    }

    private async Task RunAsync(ConsulCall call, ConsulRoute route)
    {
        call.RequireDefaultScope();
        var hasPatterns = call.Parameter("filter").Contains("matches", StringComparison.Ordinal);
        if (!hasPatterns || route.Path is not ("/v1/agent/services" or "/v1/agent/checks"))
        {
            await route.Handler(call);
            return;
        }

        await _patternTurn.WaitAsync(call.Aborted);
        try
        {
            await route.Handler(call);
        }
        finally
        {
            _patternTurn.Release();
        }
    }

    /// <summary>A request without an account. The agent's budget for bodies pays for its input.</summary>
    private sealed class LocalCall(HttpContext http, ConsulOptions options, BodyBudget.Buffer body)
        : ConsulCall(http, options)
    {
        internal override Func<T, bool> Filter<T>() =>
            FilterParser.Parse(Parameter("filter"), ConsulJson.Contract<T>(), account: null);

        internal override async ValueTask<byte[]> ReadJsonBodyAsync()
        {
            await CopyBodyAsync(body, MaxRequestBytes, onGrowth: null);
            return body.BeginDecoding();
        }

        /// <summary>A reply keeps the objects of its entries until the client has read it.</summary>
        internal override async Task WriteJsonAsync<T>(T value, int status = StatusCodes.Status200OK)
        {
            var memory = Http.Features.GetRequiredFeature<MemoryHolder>();
            var bytes = CountEntries(value) * MemoryFactors.AgentListEntryBytes;
            if (!memory.ChargeOrClose(bytes))
            {
                throw new OperationCanceledException();
            }

            try
            {
                Http.Response.StatusCode = status;
                Http.Response.ContentType = "application/json";
                await ConsulJson.WriteAsync(Http.Response.BodyWriter, value, Has("pretty"), Aborted);
            }
            finally
            {
                memory.Release(bytes);
            }
        }

        internal override async Task WriteAsync(
            StoredValue content,
            string? contentType,
            int status = StatusCodes.Status200OK
        )
        {
            Http.Response.StatusCode = status;
            Http.Response.ContentType = contentType;
            Http.Response.ContentLength = content.Length;
            await Http.Response.Body.WriteAsync(content.Read(), Aborted);
        }

        private static long CountEntries(object? reply) =>
            reply switch
            {
                AgentServiceHealth health => 1 + (health.Checks?.Length ?? 0),
                AgentServiceHealth[] instances => instances.Sum(CountEntries),
                ICollection entries => entries.Count,
                _ => 0,
            };
    }
}
