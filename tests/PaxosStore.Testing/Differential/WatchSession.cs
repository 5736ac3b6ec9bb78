using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;
using Mvccpb;

namespace PaxosStore.Testing.Differential;

/// <summary>A watch stream to one server that records all replies.</summary>
internal sealed class WatchSession : IAsyncDisposable
{
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call;
    private readonly Lock gate = new();
    private readonly List<WatchResponse> control = [];
    private readonly Dictionary<long, List<Event>> events = [];
    private readonly Task reading;

    internal WatchSession(EtcdClient client)
    {
        call = client.Watch.Watch();
        reading = ReadAsync();
    }

    internal Task SendAsync(WatchRequest request) => call.RequestStream.WriteAsync(request);

    /// <summary>Gets the replies other than events, in order.</summary>
    internal WatchResponse[] Control
    {
        get
        {
            lock (gate)
            {
                return [.. control];
            }
        }
    }

    /// <summary>Gets the number of periodic progress notifications.</summary>
    internal int Progresses { get; private set; }

    /// <summary>Returns the events of a watcher, in order.</summary>
    internal Event[] Events(long id)
    {
        lock (gate)
        {
            return events.TryGetValue(id, out var list) ? [.. list] : [];
        }
    }

    /// <summary>Gets the number of events of all watchers.</summary>
    internal int EventCount
    {
        get
        {
            lock (gate)
            {
                return events.Values.Sum(l => l.Count);
            }
        }
    }

    /// <summary>
    /// Waits until there are <paramref name="count"/> control replies. Returns false if they do not come in time.
    /// </summary>
    internal async Task<bool> ControlReachesAsync(int count, TimeSpan limit)
    {
        var since = Stopwatch.StartNew();
        while (Control.Length < count)
        {
            if (since.Elapsed > limit || reading.IsCompleted)
            {
                return false;
            }

            await Task.Delay(1);
        }

        return true;
    }

    /// <summary>Forgets the events of a watcher that has ended on both servers.</summary>
    internal void Forget(long id)
    {
        lock (gate)
        {
            events.Remove(id);
        }
    }

    private async Task ReadAsync()
    {
        try
        {
            while (await call.ResponseStream.MoveNext(CancellationToken.None))
            {
                Take(call.ResponseStream.Current);
            }
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Cancelled)
        {
            // DisposeAsync has ended the stream.
        }
    }

    private void Take(WatchResponse response)
    {
        lock (gate)
        {
            if (NamedExceptions.IsProgress(response))
            {
                Progresses++;
                return;
            }

            if (response.Events.Count == 0)
            {
                control.Add(response);
                return;
            }

            if (!events.TryGetValue(response.WatchId, out var list))
            {
                events[response.WatchId] = list = [];
            }

            list.AddRange(response.Events);
        }
    }

    public async ValueTask DisposeAsync()
    {
        call.Dispose();
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
