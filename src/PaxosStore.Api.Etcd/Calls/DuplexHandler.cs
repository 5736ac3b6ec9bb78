using Grpc.Core;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Flushes a response stream.</summary>
internal delegate ValueTask StreamFlush(CancellationToken cancellation);

/// <summary>Serves a duplex stream, and decides itself when to flush.</summary>
internal delegate Task DuplexHandler<TRequest, TResponse>(
    IAsyncStreamReader<TRequest> requests,
    IServerStreamWriter<TResponse> replies,
    StreamFlush flush,
    EtcdCall context
);
