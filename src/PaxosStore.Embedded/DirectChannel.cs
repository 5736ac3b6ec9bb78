using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Client;
using PaxosStore.Client.Transport;

namespace PaxosStore.Embedded;

/// <summary>
/// Gives the calls of a client to a member in this process. Like a channel of gRPC, it keeps one connection, and opens
/// another after the member has closed it.
/// </summary>
/// <param name="getMember">Returns the member, which a restart may have replaced.</param>
internal sealed class DirectChannel(Func<LocalMember> getMember) : CallInvoker, IMemberChannel
{
    private const string RangeMethod = "/etcdserverpb.KV/Range";

    private readonly Lock _gate = new();
    private volatile Link? _link;
    private bool _isDisposed;

    public CallInvoker Calls => this;

    /// <summary>
    /// A linearizable read waits for its barrier before the call, which then runs to its end on one thread. A call that
    /// waits inside the member costs several times as much, and needs a second thread to leave the member again.
    /// </summary>
    public async Task<RangeResult> RangeAsync(RangeOperation operation, CallOptions options)
    {
        var cancellation = options.CancellationToken;
        var request = Serialize(ToWire.Range(operation));
        EarlyBarrier? barrier = null;
        if (!operation.Serializable && _link is { } open)
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(
                cancellation,
                open.Connection.ConnectionClosed
            );
            barrier = UnaryCall.RequestBarrier(open, end.Token);

            // A barrier completes on a thread of the pool that is free for the application. The call reports a failure.
            await (barrier?.View ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (end.IsCancellationRequested)
            {
                // The application must not continue on the thread that has cancelled the token.
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }
        }

        var link = await BeginCallAsync(cancellation).ConfigureAwait(false);
        var call = new DirectRequest(RangeMethod, options.Headers, request) { Barrier = barrier, TakesKeys = true };
        var reply = await UnaryCall.RunAsync(link, call, cancellation).ConfigureAwait(false);
        return reply.Keys is { } keys ? Copy(keys) : FromWire.Range(reply.Message.Span);
    }

    public async Task<string> GetMetricsAsync(CancellationToken cancellationToken)
    {
        var api = await getMember().GetApiAsync(cancellationToken).ConfigureAwait(false);
        return api.RenderMetrics();
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _link?.Connection.Abort();
        }
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string? host,
        CallOptions options,
        TRequest request
    ) =>
        new(
            CallAsync(method, Serialize((IMessage)request), options.Headers, options.CancellationToken),
            static _ => throw new NotSupportedException(),
            static _ => throw new NotSupportedException(),
            static _ => throw new NotSupportedException(),
            static _ => { },
            state: this
        );

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string? host,
        CallOptions options,
        TRequest request
    ) => new StreamingCall<TRequest, TResponse>(this, method, options).Start(request);

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string? host,
        CallOptions options
    ) => new StreamingCall<TRequest, TResponse>(this, method, options).Start();

    /// <summary>The client never blocks.</summary>
    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string? host,
        CallOptions options,
        TRequest request
    ) => throw new NotSupportedException();

    /// <summary>The API has no such method.</summary>
    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        string? host,
        CallOptions options
    ) => throw new NotSupportedException();

    /// <summary>Returns a connection on which a call has begun.</summary>
    /// <exception cref="RpcException">The member takes no calls.</exception>
    internal ValueTask<Link> BeginCallAsync(CancellationToken cancellation) =>
        _link is { } link && link.Connection.TryBeginCall() ? new(link) : ConnectAsync(cancellation);

    private static RangeResult Copy(RevisionKeys keys)
    {
        var (records, hasMore, count) = keys.Selection;
        var entries = new Entry[records.Count];
        for (var i = 0; i < entries.Length; i++)
        {
            var record = records[i];
            entries[i] = Entry.Of(
                record.Key.ToArray(),
                record.Value.ToArray(),
                record.CreateRevision,
                record.ModRevision,
                record.Version,
                record.Lease
            );
        }

        return new RangeResult(keys.Revision, entries, count, hasMore);
    }

    private static byte[] Serialize(IMessage message)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(message.CalculateSize());
        message.WriteTo(bytes.AsSpan());
        return bytes;
    }

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        byte[] request,
        Metadata? headers,
        CancellationToken cancellation
    )
    {
        var link = await BeginCallAsync(cancellation).ConfigureAwait(false);
        var reply = await UnaryCall
            .RunAsync(link, new DirectRequest(method.FullName, headers, request), cancellation)
            .ConfigureAwait(false);
        return method.ResponseMarshaller.ContextualDeserializer(new Payload(new(reply.Message)));
    }

    private async ValueTask<Link> ConnectAsync(CancellationToken cancellation)
    {
        try
        {
            var member = getMember();
            var api = await member.GetApiAsync(cancellation).ConfigureAwait(false);
            lock (_gate)
            {
                if (_isDisposed)
                {
                    throw new IOException("the client was disposed");
                }

                return _link is { } open && open.Connection.TryBeginCall()
                    ? open
                    : _link = new Link(api.Server, api.Connections.BeginCall(member.User));
            }
        }
        catch (IOException e)
        {
            throw Failure.NotSent(e.Message);
        }
    }

    /// <summary>A connection, and the server behind it.</summary>
    internal sealed record Link(DirectServer Server, LocalConnection Connection);
}
