using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>A watcher that opens its stream, but reads nothing until <see cref="ReadAsync"/>.</summary>
internal sealed class SlowWatcher : IDisposable
{
    private readonly MemberClient _client;
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;

    private SlowWatcher(MemberClient client)
    {
        _client = client;
        _call = client.Watch.Watch();
    }

    public static async Task<SlowWatcher> OpenAsync(MemberProcess member, ByteString key)
    {
        var watcher = new SlowWatcher(new MemberClient("slow", member.ClientUrl));
        await watcher._call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key } }
        );
        Assert.True(
            await watcher._call.ResponseStream.MoveNext(CancellationToken.None)
                && watcher._call.ResponseStream.Current.Created
        );
        return watcher;
    }

    /// <summary>
    /// Reads up to revision <paramref name="last"/>, or until the member reports a compaction. Fails if a change is
    /// missing or out of order.
    /// </summary>
    public async Task<(int Events, bool Compacted)> ReadAsync(long last, TimeSpan limit)
    {
        using var end = new CancellationTokenSource(limit);
        var events = 0;
        var previous = 0L;
        while (previous < last)
        {
            Assert.True(await _call.ResponseStream.MoveNext(end.Token), "the stream ended");
            var response = _call.ResponseStream.Current;
            if (response.Canceled)
            {
                Assert.True(response.CompactRevision > previous, $"canceled after revision {previous}: {response}");
                return (events, true);
            }

            foreach (var change in response.Events)
            {
                Assert.True(
                    previous == 0 || change.Kv.ModRevision == previous + 1,
                    $"revision {change.Kv.ModRevision} came after {previous}"
                );
                previous = change.Kv.ModRevision;
                events++;
            }
        }

        return (events, false);
    }

    public void Dispose()
    {
        _call.Dispose();
        _client.Dispose();
    }
}
