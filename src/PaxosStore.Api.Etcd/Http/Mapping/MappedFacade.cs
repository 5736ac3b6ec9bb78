using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Http.Timeouts;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Primitives;
using static Microsoft.AspNetCore.Http.StatusCodes;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>
/// The application's side of mapped routes. Its middleware may have changed the request and may change the reply, so
/// each request first passes the checks for what the member's own port guarantees.
/// </summary>
/// <param name="mapping">What the routes serve.</param>
/// <param name="getPort">
/// Returns the member's side. It throws an <see cref="IOException"/> after a stop, and an <see cref="HttpProblem"/> if
/// the application runs no member.
/// </param>
/// <param name="host">The application's lifetime.</param>
internal sealed class MappedFacade(
    FacadeMapping mapping,
    Func<CancellationToken, Task<FacadePort>> getPort,
    IHostApplicationLifetime host
)
{
    /// <summary>Maps the routes. Once the application has started, it logs if they serve nobody.</summary>
    internal RouteGroupBuilder Map(IEndpointRouteBuilder endpoints)
    {
        var services = endpoints.ServiceProvider;
        host.ApplicationStarted.Register(() => _ = WarnAsync(services));
        return endpoints
            .MapFacade(mapping.Path, route => http => ServeAsync(http, route))
            // The output cache ignores Cache-Control.
            .WithMetadata(this, new OutputCacheAttribute { NoStore = true })
            // A middleware that reads the value of "curl -d" as a form must leave it for the put.
            .WithFormOptions(bufferBody: true)
            // A client that follows a redirect to the sign-in page would take its status 200 for a success.
            .DisableCookieRedirect();
    }

    private async Task WarnAsync(IServiceProvider services)
    {
        // Only now do the routes have all their conventions, and those of their groups.
        var routes = services.GetRequiredService<EndpointDataSource>().Endpoints;
        if (routes.FirstOrDefault(route => route.Metadata.Contains(this)) is not { } own)
        {
            return;
        }

        var logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Embedded");
        var access = new MappedAccess(mapping, own.Metadata);
        try
        {
            var stopping = host.ApplicationStopping;
            var obstacle = access.FindObstacle(hasUsers: null)
                ?? access.FindObstacle(await (await getPort(stopping)).GetUsersAsync(stopping));
            if (obstacle is not null)
            {
                logger.MappingServesNobody(obstacle);
            }
        }
        catch (HttpProblem e)
        {
            logger.MappingServesNobody(e.Message);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or KvException)
        {
            // The member has stopped before it had its state, and reports the reason itself.
        }
    }

    private async Task ServeAsync(HttpContext http, string route)
    {
        var isWatch = route == HttpCall.WatchPath;
        var timeout = http.Features.Get<IHttpRequestTimeoutFeature>();
        if (isWatch)
        {
            // A watch has no end, and each of its events must leave at once.
            timeout?.DisableTimeout();
            http.Features.GetRequiredFeature<IHttpResponseBodyFeature>().DisableBuffering();
        }

        HttpProblem? problem = null;
        var isAnswered = false;
        try
        {
            isAnswered = await RunAsync(http, route);
        }
        catch (HttpProblem e)
        {
            problem = e;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has left, or the application's time is up.
        }

        if (
            !isAnswered
            && !http.Response.HasStarted
            && timeout is { RequestTimeoutToken.IsCancellationRequested: true }
        )
        {
            problem ??= DescribeTimeout(http.Request);
        }

        if (problem is not null)
        {
            await HttpRouter.AnswerAsync(http, problem, isWatch);
        }
        else if (!isAnswered)
        {
            // A write may have happened, which is what a broken connection tells every client.
            http.Abort();
        }
    }

    private async Task<bool> RunAsync(HttpContext http, string route)
    {
        RefuseCache(http);
        await MappedBrowserPolicy.DemandAsync(http);
        var access = new MappedAccess(mapping, http.GetEndpoint()!.Metadata);
        if (access.FindObstacle(hasUsers: null) is { } obstacle)
        {
            throw new HttpProblem(Status403Forbidden, obstacle);
        }

        var target = MappedTarget.Find(http);
        var caller = access.Describe(http.User);
        var request = new MappedRequest(route, access, caller, new MappedBody(http), host.ApplicationStopping);
        FacadePort port;
        LocalConnection connection;
        try
        {
            port = await getPort(http.RequestAborted);
            connection = port.Connect(http, access);
        }
        catch (IOException)
        {
            // The reason may name files and hosts, so only the application's log has it.
            throw new HttpProblem(Status503ServiceUnavailable, "The member has stopped or is overloaded. Try another.");
        }

        return await port.ServeAsync(http, connection, target, request);
    }

    /// <summary>
    /// A cache that runs before routing has not seen the routes' metadata. It would answer with old values, and make a
    /// second watcher of a URL wait for the end of the first watch.
    /// </summary>
    private static void RefuseCache(HttpContext http)
    {
        if (
            http.Features.Get<IOutputCacheFeature>()?.Context is
            { EnableOutputCaching: true, AllowCacheStorage: true } cache
        )
        {
            cache.AllowCacheStorage = false;
            throw new HttpProblem(
                Status500InternalServerError,
                "The application's output cache covers these routes, and would answer with old values. Call "
                    + "UseOutputCache after UseRouting, and give these routes no OutputCache attribute."
            );
        }
    }

    private static HttpProblem DescribeTimeout(HttpRequest request)
    {
        var outcome =
            HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method)
                ? KvOutcome.DidNotHappen
                : KvOutcome.Unknown;
        return HttpProblem.From(
            new KvException(KvErrorCode.Timeout, outcome),
            "The application's request timeout has passed."
        );
    }
}
