using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>
/// Watches all keys at each member. When a stream breaks, its watcher resumes after the last revision it saw, at
/// another member if its own has been removed. At the end each watcher must have seen every change exactly once and in
/// order.
/// </summary>
internal sealed class WatchRecorders : IAsyncDisposable
{
    private static readonly ByteString FromFirstKey = ByteString.CopyFrom(0);
    private readonly CancellationTokenSource _stop = new();
    private readonly Recording[] _recordings;

    /// <summary>Starts watching every member from the first revision.</summary>
    public WatchRecorders(TestCluster cluster) =>
        _recordings = [.. cluster.Members.Select(n => new Recording(cluster, n, _stop.Token))];

    /// <summary>
    /// Waits until every watcher has seen the log's last revision, and compares their changes with the log.
    /// </summary>
    public async Task AssertCompleteAsync(LogDump log, TimeSpan limit)
    {
        await Poll.TryUntilAsync(() => _recordings.All(r => r.LastRevision >= log.LastRevision), limit);
        await _stop.CancelAsync();
        await Task.WhenAll(_recordings.Select(r => r.Running));
        foreach (var recording in _recordings)
        {
            var verdict = WatchChecker.Check(recording.Seen, log);
            Assert.True(verdict.IsClean, $"watcher of {recording.Member}: {verdict}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_recordings.Select(r => r.Running));
        _stop.Dispose();
    }

    private sealed class Recording
    {
        private readonly TestCluster _cluster;
        private readonly List<KeyChange> _seen = [];
        private readonly CancellationToken _stop;
        private long _last = 1;

        public Recording(TestCluster cluster, MemberProcess member, CancellationToken stop)
        {
            _cluster = cluster;
            _stop = stop;
            Member = member;
            Running = Task.Run(RunAsync, CancellationToken.None);
        }

        public MemberProcess Member { get; private set; }

        public Task Running { get; }

        public long LastRevision => Interlocked.Read(ref _last);

        /// <summary>Gets the changes seen. Read them only after <see cref="Running"/> has completed.</summary>
        public IReadOnlyList<KeyChange> Seen => _seen;

        private async Task RunAsync()
        {
            using var connections = new Connections(_cluster);
            while (!_stop.IsCancellationRequested)
            {
                try
                {
                    await FollowAsync(connections.To(Member));
                }
                catch (Exception e)
                    when (e is RpcException or HttpRequestException or IOException or OperationCanceledException)
                {
                    await Task.WhenAny(Task.Delay(50, _stop));
                    if (!_cluster.Members.Contains(Member))
                    {
                        Member = _cluster.Members[0];
                    }
                }
            }
        }

        private async Task FollowAsync(MemberClient client)
        {
            using var call = client.Watch.Watch(cancellationToken: _stop);
            var create = new WatchCreateRequest
            {
                Key = FromFirstKey,
                RangeEnd = FromFirstKey,
                StartRevision = _last + 1,
            };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, _stop);
            while (await call.ResponseStream.MoveNext(_stop))
            {
                foreach (var e in call.ResponseStream.Current.Events)
                {
                    var value = e.Type == Mvccpb.Event.Types.EventType.Delete ? null : e.Kv.Value.ToStringUtf8();
                    _seen.Add(new KeyChange(e.Kv.ModRevision, e.Kv.Key.ToStringUtf8(), value));
                    Interlocked.Exchange(ref _last, e.Kv.ModRevision);
                }
            }
        }
    }
}
