using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// The HTTP facade: get, put, delete, list and watch over plain HTTP, on the keys and the ports of the etcd API.
/// <c>openapi.json</c> is its contract.
/// </summary>
internal static class HttpApi
{
    /// <summary>Registers the facade's services.</summary>
    /// <param name="services">The services.</param>
    /// <param name="maxWriteBytes">The most bytes that the key and the value of a write may have together.</param>
    public static IServiceCollection AddHttpApi(this IServiceCollection services, int maxWriteBytes) =>
        services.AddSingleton(new KeyOperations(maxWriteBytes)).AddSingleton<EventStreams>().AddSingleton<HttpRouter>();

    /// <summary>Maps <c>/kv</c>, <c>/watch</c> and <c>/openapi.json</c>.</summary>
    public static void MapHttpApi(this IEndpointRouteBuilder endpoints)
    {
        var router = endpoints.ServiceProvider.GetRequiredService<HttpRouter>();
        var refusals = new RefusalFormat((http, status, detail) => new HttpProblem(status, detail).WriteAsync(http));
        endpoints.Map(HttpCall.KeysPath + "/{**key}", router.ServeAsync).WithMetadata(refusals);
        endpoints.Map(HttpCall.WatchPath + "/{**rest}", router.ServeAsync).WithMetadata(refusals);
        endpoints.MapGet("/openapi.json", SendDocumentAsync);
    }

    private static async Task SendDocumentAsync(HttpContext http)
    {
        await using var document = typeof(HttpApi).Assembly.GetManifestResourceStream("openapi.json")!;
        http.Response.ContentType = "application/json";
        http.Response.ContentLength = document.Length;
        await document.CopyToAsync(http.Response.Body, http.RequestAborted);
    }
}
