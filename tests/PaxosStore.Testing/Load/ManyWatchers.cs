using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>
/// Opens thousands of watchers on one member, over a hundred streams and ten connections, and counts their events.
/// </summary>
internal sealed class ManyWatchers : IDisposable
{
    private const int Connections = 10;
    private const int Streams = 100;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);
    private readonly MemberClient[] _clients;
    private readonly List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> _calls = [];
    private readonly List<Task> _reading = [];
    private long _created;
    private long _events;

    private ManyWatchers(MemberProcess member) =>
        _clients = [
            .. Enumerable.Range(0, Connections).Select(i => new MemberClient($"watchers{i}", member.ClientUrl)),
        ];

    /// <summary>Gets the number of events that have arrived.</summary>
    public long Events => Interlocked.Read(ref _events);

    /// <summary>Opens <paramref name="count"/> watchers and waits until the member has confirmed all.</summary>
    public static async Task<ManyWatchers> OpenAsync(MemberProcess member, int count, Func<int, ByteString> key)
    {
        var watchers = new ManyWatchers(member);
        await Task.WhenAll(Enumerable.Range(0, Streams).Select(stream => watchers.OpenStreamAsync(stream, count, key)));
        await watchers.WaitAsync(() => Interlocked.Read(ref watchers._created), count);
        return watchers;
    }

    /// <summary>
    /// Waits until <paramref name="count"/> events have arrived. Fails if a stream ends or that takes minutes.
    /// </summary>
    public Task WaitEventsAsync(long count) => WaitAsync(() => Events, count);

    public void Dispose()
    {
        _calls.ForEach(c => c.Dispose());
        Array.ForEach(_clients, c => c.Dispose());
    }

    private async Task OpenStreamAsync(int stream, int count, Func<int, ByteString> key)
    {
        var call = _clients[stream % Connections].Watch.Watch();
        lock (_calls)
        {
            _calls.Add(call);
            _reading.Add(ReadAsync(call));
        }

        for (var i = stream; i < count; i += Streams)
        {
            await call.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key(i) } }
            );
        }
    }

    private async Task ReadAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call)
    {
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            var response = call.ResponseStream.Current;
            if (response.Canceled)
            {
                throw new InvalidOperationException($"a watcher was canceled: {response}");
            }

            Interlocked.Add(ref _created, response.Created ? 1 : 0);
            Interlocked.Add(ref _events, response.Events.Count);
        }
    }

    private async Task WaitAsync(Func<long> seen, long enough)
    {
        await Poll.UntilAsync(
            $"{enough} have arrived",
            () => seen() >= enough || _reading.Any(r => r.IsCompleted),
            Timeout,
            details: () => $"{seen()} have arrived.",
            interval: TimeSpan.FromMilliseconds(1)
        );
        if (seen() < enough)
        {
            await _reading.First(r => r.IsCompleted);
            throw new InvalidOperationException("a watch stream ended unexpectedly");
        }
    }
}
