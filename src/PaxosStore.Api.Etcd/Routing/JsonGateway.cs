using System.Collections.Frozen;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Json;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Routing;

/// <summary>etcd's JSON gateway: the same services as over gRPC, for clients that use HTTP/1.1 or WebSocket.</summary>
internal sealed class JsonGateway
{
    private readonly FrozenDictionary<string, (string Name, GatewayMethod Method)> _routes;
    private readonly int _maxMessageBytes;

    public JsonGateway(EtcdMethods methods, IOptions<EtcdApiOptions> options)
    {
        _maxMessageBytes = options.Value.MaxReceiveBytes;
        _routes = GatewayRoutes.All.ToFrozenDictionary(
            route => route.Key,
            route => ("/" + route.Value, methods.Gateway["/" + route.Value]),
            StringComparer.Ordinal
        );
    }

    /// <summary>Serves a request. <paramref name="path"/> excludes the version prefix.</summary>
    internal Task ServeAsync(HttpContext http, string path)
    {
        if (!_routes.TryGetValue(path, out var route))
        {
            return PlainText.WriteAsync(http, StatusCodes.Status404NotFound, "Not Found");
        }

        // The size limit applies to each JSON value, not to the body, so a request stream can run indefinitely.
        if (http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
        {
            size.MaxRequestBodySize = null;
        }

        if (http.WebSockets.IsWebSocketRequest)
        {
            return WebSocketBridge.RunAsync(http, (input, output, authorization, cancellation) =>
                CallAsync(http, route, input, output, authorization, cancellation)
            );
        }

        if (!HttpMethods.IsPost(http.Request.Method))
        {
            return PlainText.WriteAsync(http, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        }

        return CallAsync(
            http,
            route,
            http.Request.BodyReader,
            http.Response.BodyWriter,
            http.Request.Headers.Authorization.ToString(),
            http.RequestAborted
        );
    }

    private async Task CallAsync(
        HttpContext http,
        (string Name, GatewayMethod Method) route,
        PipeReader input,
        PipeWriter output,
        string authorization,
        CancellationToken cancellation
    )
    {
        var exchange = new GatewayExchange(
            http,
            input,
            output,
            new GatewayCall(route.Name, http, authorization, cancellation),
            _maxMessageBytes
        );
        try
        {
            try
            {
                await route.Method(exchange);
            }
            finally
            {
                exchange.End();
            }
        }
        catch (JsonShapeException e)
        {
            await exchange.RefuseAsync(new Status(StatusCode.InvalidArgument, e.Message));
        }
        catch (RpcException e) when (exchange.MustHangUp(e))
        {
            http.Abort();
        }
        catch (RpcException e)
        {
            await exchange.RefuseAsync(e.Status);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            // The client has disconnected, so no response is sent.
            exchange.CloseAfterResponse();
        }
    }
}
