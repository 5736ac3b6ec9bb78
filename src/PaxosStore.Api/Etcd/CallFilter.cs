using Grpc.Core;
using Grpc.Core.Interceptors;

namespace PaxosStore.Api.Etcd;

/// <summary>An interceptor that handles all kinds of calls in one method.</summary>
internal abstract class CallFilter : Interceptor
{
    /// <inheritdoc/>
    public sealed override Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request,
        ServerCallContext context,
        UnaryServerMethod<TRequest, TResponse> continuation
    ) => RunAsync(MethodType.Unary, request, context, () => continuation(request, context));

    /// <inheritdoc/>
    public sealed override Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation
    ) =>
        RunAsync(MethodType.ServerStreaming, request, context, () =>
            WithoutReply(continuation(request, responseStream, context))
        );

    /// <inheritdoc/>
    public sealed override Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        DuplexStreamingServerMethod<TRequest, TResponse> continuation
    ) =>
        RunAsync(MethodType.DuplexStreaming, null, context, () =>
            WithoutReply(continuation(requestStream, responseStream, context))
        );

    /// <summary>Handles one call.</summary>
    /// <param name="kind">Kind of the call.</param>
    /// <param name="request">The request; null when the client sends a stream of them.</param>
    /// <param name="context">Context of the call.</param>
    /// <param name="next">
    /// Runs the call. The result is the reply of a unary call, and has no meaning for streams.
    /// </param>
    protected abstract Task<TReply> RunAsync<TReply>(
        MethodType kind,
        object? request,
        ServerCallContext context,
        Func<Task<TReply>> next
    );

    private static async Task<bool> WithoutReply(Task stream)
    {
        await stream;
        return true;
    }
}
