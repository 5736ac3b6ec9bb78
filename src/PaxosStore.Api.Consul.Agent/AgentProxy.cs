using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Yarp.ReverseProxy.Forwarder;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Forwards the requests of this host's programs.</summary>
internal sealed class AgentProxy(IHttpForwarder forwarder, ServerClient client) : HttpTransformer, IDisposable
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

    internal async Task ServeAsync(HttpContext http)
    {
        await forwarder.SendAsync(http, AnyServer, _invoker, Config, this);
        if (http.GetForwarderErrorFeature()?.Exception is { } failure && !http.Response.HasStarted)
        {
            var cause = (failure as AggregateException)?.InnerException ?? failure;

            // Consul's clients retry status 500, but not a proxy's 502.
            var status = (cause as BadHttpRequestException)?.StatusCode ?? StatusCodes.Status500InternalServerError;
            await new ConsulException(status, ServerClient.Explain(cause)).WriteAsync(http.Response);
        }
    }
}
