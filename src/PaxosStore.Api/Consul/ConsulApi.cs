using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>Consul's HTTP API in front of the <see cref="IKvStore"/> found in the service container.</summary>
public static class ConsulApi
{
    /// <summary>Registers the API's services.</summary>
    public static IServiceCollection AddConsulApi(this IServiceCollection services, ServerPlace server)
    {
        services.AddCommon();
        services.TryAddSingleton(server);
        services.TryAddSingleton<ClientNodes>();
        services.TryAddSingleton<ConsulReads>();
        services.TryAddEnumerable([
            ServiceDescriptor.Singleton<IConsulEndpoint, KvEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, TxnEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, SessionEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, CatalogEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, HealthEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AgentServiceEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AgentCheckEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AgentEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, EventEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, OperatorEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AclPolicyEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AclTokenEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, UiEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, AbsentEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, SnapshotEndpoint>(),
            ServiceDescriptor.Singleton<IConsulEndpoint, StatusEndpoint>(),
        ]);
        services.TryAddSingleton<ConsulRoutes>();
        return services;
    }

    /// <summary>
    /// Runs this member's share of the health checks. They may connect to <paramref name="networks"/> only, unless that
    /// is empty.
    /// </summary>
    public static IServiceCollection AddConsulChecks(
        this IServiceCollection services,
        IReadOnlyList<IPNetwork> networks
    ) => services.AddSingleton(new CheckGuard(networks)).AddSingleton<CheckProbe>().AddHostedService<CheckRunner>();

    /// <summary>Serves Consul's DNS interface on an address, over UDP and TCP.</summary>
    public static IServiceCollection AddConsulDns(this IServiceCollection services, IPEndPoint address) =>
        services.AddSingleton<IHostedService>(provider => new ConsulDns(
            provider.GetRequiredService<IKvStore>(),
            address,
            provider.GetRequiredService<ILogger<ConsulDns>>()
        ));

    /// <summary>Serves the API on some ports, and nothing else there.</summary>
    public static void MapConsulApi(this IApplicationBuilder app, IReadOnlyCollection<int> ports)
    {
        ArgumentNullException.ThrowIfNull(app);
        var routes = app.ApplicationServices.GetRequiredService<ConsulRoutes>();
        app.MapWhen(http => ports.Contains(http.Connection.LocalPort), api => api.Run(routes.ServeAsync));
    }
}

/// <summary>A family of requests.</summary>
internal interface IConsulEndpoint
{
    /// <summary>The requests that it answers.</summary>
    IEnumerable<ConsulRoute> Routes { get; }
}

/// <summary>A kind of request.</summary>
/// <param name="Method">HTTP method.</param>
/// <param name="Path">The path; one that ends in a slash stands for all that begin with it.</param>
/// <param name="Handler">Answers the request.</param>
internal sealed record ConsulRoute(string Method, string Path, Func<ConsulCall, Task> Handler)
{
    /// <summary>
    /// Whether GET works too, as python-consul 0.7 sends it. A browser's does not: any web page could cause it.
    /// </summary>
    public bool TakesGet { get; init; }
}

/// <summary>Finds the handler of a request by Consul's rules.</summary>
internal sealed class ConsulRoutes
{
    // By path. A path that ends in a slash stands for all that begin with it.
    private readonly Dictionary<string, ConsulRoute[]> _routes;
    private readonly ILogger<ConsulRoutes> _logger;
    private readonly Counter<long> _requests;

    public ConsulRoutes(IEnumerable<IConsulEndpoint> endpoints, IMeterFactory meters, ILogger<ConsulRoutes> logger)
    {
        _logger = logger;
        _requests = meters
            .CreateApiMeter()
            .CreateCounter<long>(
                "paxosstore_consul_requests_total",
                description: "Completed requests of the Consul API, by route and status."
            );
        _routes = endpoints
            .SelectMany(endpoint => endpoint.Routes)
            .GroupBy(route => route.Path)
            .ToDictionary(
                path => path.Key,
                path => path.DistinctBy(route => route.Method).ToArray(),
                StringComparer.Ordinal
            );
    }

    internal async Task ServeAsync(HttpContext http)
    {
        using var activity = ApiDiagnostics.StartRequest("consul", "unknown route", http);
        ConsulCall? call = null;
        try
        {
            call = new ConsulCall(http);
            await ServeAsync(call);
        }
        catch (ConsulException e)
        {
            await AnswerAsync(http, e);
        }
        catch (KvException e)
        {
            await AnswerAsync(http, ConsulException.Of(e));
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            // Nobody waits for the answer.
        }
        catch (Exception e)
            when (e
                    is ConnectionResetException
                        or OperationCanceledException { InnerException: ConnectionAbortedException }
            )
        {
            // The client left while it sent the body. RequestAborted reports that only later.
            http.Abort();
        }
        catch (Exception e) when (e is not IOException)
        {
            _logger.ConsulRequestFailed(e, http.Request.Method, call?.Path ?? "");
            await AnswerAsync(http, ConsulException.Fault("internal error"));
        }

        // Only known routes are counted, so clients can't make the table grow.
        if (call?.Route is { } route)
        {
            var name = $"{route.Method} {route.Path}";
            var status = http.Response.StatusCode;
            _requests.Add(1, new("route", name), new("code", status));
            activity?.DisplayName = name;
            activity?.SetTag("http.response.status_code", status);
            activity?.SetStatus(status >= 500 ? ActivityStatusCode.Error : ActivityStatusCode.Unset);
        }
    }

    private async Task ServeAsync(ConsulCall call)
    {
        if (call.Path.Any(char.IsControl))
        {
            throw ConsulException.BadRequest("");
        }

        if (Clean(call.Path) is var clean && clean != call.Path)
        {
            await call.RedirectAsync(
                string.Concat(clean.Split('/').Select(part => "/" + Uri.EscapeDataString(part)))[1..]
                    + (call.Query.Length > 0 ? "?" + call.Query : "")
            );
            return;
        }

        if (Find(call) is not { } handlers)
        {
            await call.EmptyAsync(StatusCodes.Status404NotFound);
            return;
        }

        if (
            Array.Find(handlers, route =>
                route.Method == call.Method || (route.TakesGet && call.Method == "GET" && !call.IsFromBrowser)
            ) is
            { } found
        )
        {
            call.Route = found;
            DemandThisDatacenter(call);
            if (call.Namespace is not ("" or "default"))
            {
                throw ConsulException.BadRequest(
                    "Bad request: Invalid query parameter: \"ns\" - Namespaces are a Consul Enterprise feature"
                );
            }

            await found.Handler(call);
            return;
        }

        call.Header("Allow", "OPTIONS," + string.Join(',', handlers.Select(handler => handler.Method)));
        if (call.Method == HttpMethods.Options)
        {
            await call.EmptyAsync();
        }
        else
        {
            await call.TextAsync(StatusCodes.Status405MethodNotAllowed, $"method {call.Method} not allowed");
        }
    }

    /// <summary>Requests to an agent concern this datacenter, whatever they say.</summary>
    private static void DemandThisDatacenter(ConsulCall call)
    {
        if (
            call.First("dc") is null or "" or ConsulCatalog.Datacenter
            || call.Path.StartsWith("/v1/agent/", StringComparison.Ordinal)
        )
        {
            return;
        }

        throw ConsulException.Fault("No path to datacenter");
    }

    private ConsulRoute[]? Find(ConsulCall call)
    {
        if (_routes.TryGetValue(call.Path, out var exact))
        {
            return exact;
        }

        for (var slash = call.Path.LastIndexOf('/'); slash > 0; slash = call.Path.LastIndexOf('/', slash - 1))
        {
            if (!_routes.TryGetValue(call.Path[..(slash + 1)], out var found))
            {
                continue;
            }

            call.Rest = Encoding.Latin1.GetBytes(call.Path[(slash + 1)..]);
            return found;
        }

        return null;
    }

    /// <summary>The path without empty parts and dots, as Go's web server redirects to it.</summary>
    private static string Clean(string path)
    {
        if (!path.Contains("//", StringComparison.Ordinal) && !path.Contains("/.", StringComparison.Ordinal))
        {
            return path;
        }

        var parts = new List<string>();
        foreach (var part in path.Split('/'))
        {
            if (part is "" or ".")
            {
                continue;
            }

            if (part != "..")
            {
                parts.Add(part);
            }
            else if (parts.Count > 0)
            {
                parts.RemoveAt(parts.Count - 1);
            }
        }

        var clean = "/" + string.Join('/', parts);
        return path.EndsWith('/') && clean.Length > 1 ? clean + "/" : clean;
    }

    private static Task AnswerAsync(HttpContext http, ConsulException error)
    {
        if (http.Response.HasStarted)
        {
            return Task.CompletedTask;
        }

        http.Response.Clear();
        http.Response.StatusCode = error.Status;
        if (error.Message.Length == 0)
        {
            return Task.CompletedTask;
        }

        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(error.Message);
    }
}
