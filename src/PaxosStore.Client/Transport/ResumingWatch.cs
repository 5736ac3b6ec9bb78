using System.Runtime.CompilerServices;
using Grpc.Core;
using Wire = Etcdserverpb;

namespace PaxosStore.Client.Transport;

/// <summary>
/// A watch that reconnects after a failure and resumes after the last revision it reported. Each watch has its own
/// stream, so HTTP/2 flow control limits the data buffered for a slow consumer.
/// </summary>
internal sealed class ResumingWatch(Connection connection, WatchRequest request) : IDisposable
{
    private const string IncarnationHeader = "paxosstore-incarnation";

    private static readonly TimeSpan ReopenDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(100);

    private AsyncDuplexStreamingCall<Wire.WatchRequest, Wire.WatchResponse>? _call;
    private long _nextRevision = request.FromRevision;

    // The highest revision that the store has reported, and its incarnation: an ID that changes when the store is
    // restored or recreated. A reconnect compares both to detect that. _nextRevision would not do, because a watch may
    // start at a future revision.
    private long _reachedRevision;
    private string? _incarnation;

    public void Dispose() => _call?.Dispose();

    internal static async IAsyncEnumerable<WatchBatch> RunAsync(
        Connection connection,
        WatchRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var watch = new ResumingWatch(connection, request);
        yield return await watch.OpenAsync(cancellationToken).ConfigureAwait(false);
        while (true)
        {
            while (await watch.TryReadAsync(cancellationToken).ConfigureAwait(false) is { } batch)
            {
                yield return batch;
            }

            await Task.Delay(ReopenDelay, cancellationToken).ConfigureAwait(false);
            await Outages.RetryAsync(() => watch.OpenAsync(cancellationToken), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Yields the changes up to and including a revision that the store has reached.</summary>
    internal static async IAsyncEnumerable<WatchEvent> ReplayAsync(
        Connection connection,
        WatchRequest request,
        long lastRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var watch = new ResumingWatch(connection, request);
        await watch.OpenAsync(cancellationToken).ConfigureAwait(false);
        while (watch._nextRevision <= lastRevision)
        {
            var batch = await watch.TryReadWithProgressAsync(cancellationToken).ConfigureAwait(false);
            if (batch is null)
            {
                await Task.Delay(ReopenDelay, cancellationToken).ConfigureAwait(false);
                batch = await watch.OpenAsync(cancellationToken).ConfigureAwait(false);
            }

            foreach (var change in batch.Events.Where(change => change.Entry.ModRevision <= lastRevision))
            {
                yield return change;
            }
        }
    }

    private static void ThrowIfCanceled(Wire.WatchResponse reply)
    {
        if (reply.CompactRevision > 0)
        {
            var message =
                $"Compaction to revision {reply.CompactRevision} removed changes that the watch has not reported. "
                + "Read the keys again and watch from the result's Revision + 1.";
            throw new PaxosStoreException(StoreError.Compacted, Outcome.DidNotHappen, message)
            {
                CompactRevision = reply.CompactRevision,
            };
        }

        if (reply.Canceled)
        {
            // The reason can have the form "rpc error: code = ... desc = ...".
            var parts = reply.CancelReason.Split(" desc = ");
            var isOutage = parts[0].EndsWith("Unavailable", StringComparison.Ordinal);
            throw new RpcException(
                new Status(isOutage ? StatusCode.Unavailable : StatusCode.InvalidArgument, parts[^1])
            );
        }
    }

    private Task<WatchBatch> OpenAsync(CancellationToken cancellationToken) =>
        connection.RunAsync("Watch", CallKind.Read, CreateAsync, cancellationToken);

    private async Task<WatchBatch> CreateAsync(Endpoint member, CallOptions options)
    {
        _call?.Dispose();
        options.Headers!.RequireLeader();
        options.Headers!.Add(IncarnationHeader, "true");

        // Pass only the headers. The attempt's cancellation token limits the wait for the first reply, and must not end
        // the long-lived stream.
        _call = member.Watch.Watch(new CallOptions(options.Headers));
        var create = ToWire.Watch(request with { FromRevision = _nextRevision });
        var reply = await _call.ExchangeAsync(create, options.CancellationToken).ConfigureAwait(false);
        ThrowIfCanceled(reply);
        var incarnation = (await _call.ResponseHeadersAsync.ConfigureAwait(false)).GetValue(IncarnationHeader);
        _incarnation ??= incarnation;
        if (
            (incarnation is not null && incarnation != _incarnation)
            || await HasGoneBackAsync(member, reply.Header.Revision, options).ConfigureAwait(false)
        )
        {
            var message =
                "The store was restored or created anew, so the watch cannot resume. "
                + "Read the keys again and watch from the result's Revision + 1.";
            throw new PaxosStoreException(StoreError.Compacted, Outcome.DidNotHappen, message);
        }

        _reachedRevision = Math.Max(_reachedRevision, reply.Header.Revision);
        if (_nextRevision == 0)
        {
            _nextRevision = reply.Header.Revision + 1;
        }

        return new WatchBatch(_nextRevision - 1, []) { Incarnation = incarnation };
    }

    // etcd sends no incarnation header, so the only sign of a restored or recreated store is a revision that has gone
    // back. A lagging member reports a lower revision too, so confirm it with a linearizable read.
    private async Task<bool> HasGoneBackAsync(Endpoint member, long memberRevision, CallOptions options)
    {
        if (memberRevision >= _reachedRevision)
        {
            return false;
        }

        var count = ToWire.Range(new RangeOperation(request.Range) { CountOnly = true });
        var current = await member.Kv.RangeAsync(count, options).ResponseAsync.ConfigureAwait(false);
        return current.Header.Revision < _reachedRevision;
    }

    // A member may drop a progress request while the watch catches up, so the request is repeated.
    private async Task<WatchBatch?> TryReadWithProgressAsync(CancellationToken cancellationToken)
    {
        var read = TryReadAsync(cancellationToken);
        while (!read.IsCompleted)
        {
            // If the write fails, the read reports the reason.
            await _call!
                .RequestStream.WriteAsync(new Wire.WatchRequest { ProgressRequest = new() }, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.WhenAny(read, Task.Delay(ProgressInterval, CancellationToken.None)).ConfigureAwait(false);
        }

        return await read.ConfigureAwait(false);
    }

    /// <summary>
    /// Reads the next batch, or returns null if the stream failed. A permanent error is thrown when the caller reopens
    /// the stream.
    /// </summary>
    private async Task<WatchBatch?> TryReadAsync(CancellationToken cancellationToken)
    {
        Wire.WatchResponse reply;
        try
        {
            reply = await _call!.ResponseStream.ReadAsync(cancellationToken).ConfigureAwait(false);
            ThrowIfCanceled(reply);
        }
        catch (RpcException)
        {
            return null;
        }

        // While a watch on etcd catches up, the header's revision is ahead of the events. Resuming from the header
        // would skip the events in between, so use it only for a reply without events.
        var revision = reply.Events.Count > 0 ? reply.Events[^1].Kv.ModRevision : reply.Header.Revision;
        _nextRevision = Math.Max(_nextRevision, revision + 1);
        _reachedRevision = Math.Max(_reachedRevision, revision);
        return new WatchBatch(_nextRevision - 1, [.. reply.Events.Select(FromWire.Event)]);
    }
}
