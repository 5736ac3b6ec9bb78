using Etcdserverpb;
using Grpc.Core;
using Mvccpb;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Differential;

/// <summary>A watch stream to one server that records all replies.</summary>
internal sealed class WatchSession : IAsyncDisposable
{
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Lock _gate = new();
    private readonly List<WatchResponse> _control = [];
    private readonly Dictionary<long, List<Event>> _events = [];
    private readonly Task _reading;

    internal WatchSession(EtcdClient client)
    {
        _call = client.Watch.Watch();
        _reading = ReadAsync();
    }

    internal Task SendAsync(WatchRequest request) => _call.RequestStream.WriteAsync(request);

    /// <summary>Gets the replies other than events, in order.</summary>
    internal WatchResponse[] Control
    {
        get
        {
            lock (_gate)
            {
                return [.. _control];
            }
        }
    }

    /// <summary>Gets the number of periodic progress notifications.</summary>
    internal int ProgressCount { get; private set; }

    /// <summary>Returns the events of a watcher, in order.</summary>
    internal Event[] Events(long id)
    {
        lock (_gate)
        {
            return _events.TryGetValue(id, out var list) ? [.. list] : [];
        }
    }

    /// <summary>Gets the number of events of all watchers.</summary>
    internal int EventCount
    {
        get
        {
            lock (_gate)
            {
                return _events.Values.Sum(l => l.Count);
            }
        }
    }

    /// <summary>
    /// Waits until there are <paramref name="count"/> control replies. Returns false if they do not come in time.
    /// </summary>
    internal async Task<bool> ControlReachesAsync(int count, TimeSpan limit)
    {
        await Poll.TryUntilAsync(
            () => Control.Length >= count || _reading.IsCompleted,
            limit,
            TimeSpan.FromMilliseconds(1)
        );
        return Control.Length >= count;
    }

    /// <summary>Forgets the events of a watcher that has ended on both servers.</summary>
    internal void Forget(long id)
    {
        lock (_gate)
        {
            _events.Remove(id);
        }
    }

    private async Task ReadAsync()
    {
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None))
            {
                RecordReply(_call.ResponseStream.Current);
            }
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Cancelled)
        {
            // DisposeAsync has ended the stream.
        }
    }

    private void RecordReply(WatchResponse response)
    {
        lock (_gate)
        {
            if (KnownDifferences.IsProgress(response))
            {
                ProgressCount++;
                return;
            }

            if (response.Events.Count == 0)
            {
                _control.Add(response);
                return;
            }

            if (!_events.TryGetValue(response.WatchId, out var list))
            {
                _events[response.WatchId] = list = [];
            }

            list.AddRange(response.Events);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _call.Dispose();
        await _reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
