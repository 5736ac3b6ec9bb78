using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// The HTTP facade: keys, expiry, transactions and watches over plain HTTP, on the keys and the ports of the etcd API.
/// <c>openapi.json</c> is its contract.
/// </summary>
internal static class HttpApi
{
    /// <summary>Registers the facade's services.</summary>
    public static IServiceCollection AddHttpApi(this IServiceCollection services) =>
        services
            .AddSingleton<KeyOperations>()
            .AddSingleton<Transactions>()
            .AddSingleton<EventStreams>()
            .AddSingleton<HttpRouter>();

    /// <summary>Maps the facade on the member's port.</summary>
    public static void MapHttpApi(this IEndpointRouteBuilder endpoints)
    {
        var router = endpoints.ServiceProvider.GetRequiredService<HttpRouter>();
        var refusals = new RefusalFormat((http, status, detail) => new HttpProblem(status, detail).WriteAsync(http));
        endpoints.MapFacade(prefix: "", _ => router.ServeAsync).WithMetadata(refusals);
    }

    /// <summary>Maps <c>/openapi.json</c>, and each of <see cref="HttpCall.Routes"/> to its handler.</summary>
    public static RouteGroupBuilder MapFacade(
        this IEndpointRouteBuilder endpoints,
        string prefix,
        Func<string, RequestDelegate> getHandler
    )
    {
        var group = endpoints.MapGroup(prefix);
        foreach (var route in HttpCall.Routes)
        {
            group.Map(route + "/{**key}", getHandler(route));
        }

        // An application may have a document of its own at this path.
        group.MapGet("/openapi.json", SendDocumentAsync).WithOrder(1);
        return group;
    }

    private static async Task SendDocumentAsync(HttpContext http)
    {
        await using var document = typeof(HttpApi).Assembly.GetManifestResourceStream("openapi.json")!;
        http.Response.ContentType = "application/json";
        http.Response.ContentLength = document.Length;
        await document.CopyToAsync(http.Response.Body, http.RequestAborted);
    }
}
