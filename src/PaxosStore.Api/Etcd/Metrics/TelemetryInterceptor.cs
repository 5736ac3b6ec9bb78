using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Callers;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>
/// Measures and traces calls. It is the outermost interceptor, so it sees the status that the client gets.
/// </summary>
internal sealed class TelemetryInterceptor(GrpcMetrics metrics) : CallFilter
{
    // Only existing methods reach an interceptor, so clients can't make the table grow.
    private readonly ConcurrentDictionary<string, KeyValuePair<string, object?>[]> _tags = new();

    /// <inheritdoc/>
    protected override async Task<TReply> RunAsync<TReply>(
        MethodType kind,
        object? request,
        ServerCallContext context,
        Func<Task<TReply>> next
    )
    {
        using var activity = ApiDiagnostics.StartRequest("etcd", context.Method, context.Http());
        var tags = _tags.GetOrAdd(context.Method, GetTags, kind);
        metrics.Started.Add(1, tags);
        var start = Stopwatch.GetTimestamp();
        var code = StatusCode.Unknown;
        TReply? reply = default;
        RpcException? error = null;
        try
        {
            reply = await next();
            code = StatusCode.OK;
            return reply;
        }
        catch (RpcException e)
        {
            code = e.StatusCode;
            error = e;
            activity?.SetStatus(ActivityStatusCode.Error, GetGoName(code));
            throw;
        }
        finally
        {
            metrics.Handled.Add(1, new TagList(tags) { { "grpc_code", GetGoName(code) } });

            // These methods wait for other clients, so their duration does not measure server latency.
            var waits = context.Method is "/v3lockpb.Lock/Lock" or "/v3electionpb.Election/Campaign";
            var elapsed = Stopwatch.GetElapsedTime(start);
            if (!waits)
            {
                metrics.Duration.Record(elapsed.TotalSeconds, tags);
            }

            var method = (string)tags[0].Value!;
            TimeSpan? time = kind == MethodType.Unary && !waits ? elapsed : null;
            CallRecorder.Record(context, method, request as IMessage, reply as IMessage, error, time);
        }
    }

    private static KeyValuePair<string, object?>[] GetTags(string method, MethodType kind)
    {
        var slash = method.LastIndexOf('/');
        var type = kind switch
        {
            MethodType.Unary => "unary",
            MethodType.ServerStreaming => "server_stream",
            _ => "bidi_stream",
        };
        return
        [
            new("grpc_method", method[(slash + 1)..]),
            new("grpc_service", method[1..slash]),
            new("grpc_type", type),
        ];
    }

    private static string GetGoName(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();
}
