using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Consul.AgentSupport;
using Yarp.ReverseProxy.Forwarder;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Forwards the requests of this host's programs.</summary>
internal sealed class AgentProxy(IHttpForwarder forwarder, ServerClient client, FileRegistrar files)
    : HttpTransformer,
        IDisposable
{
    // ServerClient replaces this origin for each attempt.
    private const string AnyServer = "http://server.invalid";

    // A blocking query can be silent for ten minutes plus jitter, and starts over after a failover.
    private static readonly ForwarderRequestConfig Config = new() { ActivityTimeout = TimeSpan.FromMinutes(22) };

    private readonly HttpMessageInvoker _invoker = new(client, disposeHandler: false);

    public void Dispose() => _invoker.Dispose();

    public override async ValueTask TransformRequestAsync(
        HttpContext httpContext,
        HttpRequestMessage proxyRequest,
        string destinationPrefix,
        CancellationToken cancellationToken
    )
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);

        // The agent has applied the browser policy. The server would take the agent's origin for another site.
        proxyRequest.Headers.Remove("Origin");
        var target = httpContext.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        if (target.StartsWith('/'))
        {
            proxyRequest.RequestUri = BufferedRequest.CreateUrl(destinationPrefix, target);
        }
    }

    public override async ValueTask<bool> TransformResponseAsync(
        HttpContext httpContext,
        HttpResponseMessage? proxyResponse,
        CancellationToken cancellationToken
    )
    {
        var request = httpContext.Request;
        var isReload =
            HttpMethods.IsPut(request.Method)
            && Uri.UnescapeDataString(request.Path.Value ?? "") == AgentProtocol.ReloadPath;
        if (!isReload || proxyResponse is not { IsSuccessStatusCode: true })
        {
            return await base.TransformResponseAsync(httpContext, proxyResponse, cancellationToken);
        }

        // For a reload, the server only checks the client's permission. The files are on this host, so the agent does
        // the reload itself.
        if (await files.RegisterAsync(rereads: true, cancellationToken) is { } error)
        {
            await WriteErrorAsync(httpContext, error);
        }

        return false;
    }

    internal async Task ServeAsync(HttpContext http)
    {
        await forwarder.SendAsync(http, AnyServer, _invoker, Config, this);
        if (http.GetForwarderErrorFeature()?.Exception is { } failure && !http.Response.HasStarted)
        {
            var cause = (failure as AggregateException)?.InnerException ?? failure;
            var status = (cause as BadHttpRequestException)?.StatusCode ?? StatusCodes.Status500InternalServerError;
            await WriteErrorAsync(http, ServerClient.Explain(cause), status);
        }
    }

    // Consul's clients retry status 500, but not a proxy's 502.
    private static Task WriteErrorAsync(
        HttpContext http,
        string message,
        int status = StatusCodes.Status500InternalServerError
    )
    {
        http.Response.Clear();
        http.Response.StatusCode = status;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(message, CancellationToken.None);
    }
}
