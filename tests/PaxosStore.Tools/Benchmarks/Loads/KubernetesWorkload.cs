using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Mvccpb;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>
/// The requests of a large Kubernetes cluster. The steps run in the order of their methods, and each throws if a reply
/// is wrong or late.
/// </summary>
internal sealed class KubernetesWorkload(int objects, int[] ports, Security? security) : IDisposable
{
    /// <summary>The number of objects with which every namespace still gets an update.</summary>
    public const int MinObjects = 1_000;
    public const int Writers = 50;
    public const int PageSize = 500;
    public const int Counts = 100;
    public const int Namespaces = 200;
    public const int Renewals = 3;

    private const int ObjectBytes = 4096;
    private const int DistinctValues = 1 << 26;
    private const int IndexDigits = 10;
    private const int LeaseSeconds = 3600;
    private const string Pods = "/registry/pods/";

    /// <summary>The longest wait for a reply. A compaction of etcd takes longer than an ordinary request may.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private static readonly byte[] RandomBytes = ClientApi.CreateValue(DistinctValues + ObjectBytes);

    private readonly EtcdConnection[] _connections =
    [
        .. ports.Concat(ports).Select(port => new EtcdConnection(port, security)),
    ];
    private long _loadedRevision;

    private static DateTime Deadline => TimeProvider.System.GetUtcNow().UtcDateTime + Patience;

    public static int Updates(int objects) => objects / 10 * 3;

    public static int KeyWatchers(int objects) => objects / 20;

    public static int Leases(int objects) => objects / 10;

    /// <summary>Creates the objects.</summary>
    public async Task LoadAsync()
    {
        await RunWritersAsync(objects, (connection, index) => WriteAsync(connection, index, version: 1));
        _loadedRevision = await ReadRevisionAsync();
    }

    /// <summary>Reads all objects in pages of one revision. The members take turns.</summary>
    public async Task ListAsync()
    {
        var request = AllPods();
        request.Limit = PageSize;
        request.Revision = _loadedRevision;
        var listed = 0;
        for (var (page, more) = (0, true); more; page++)
        {
            var reply = await Connection(page).Kv.RangeAsync(request, deadline: Deadline);
            Require(reply.Kvs.Count > 0, $"page {page + 1} is empty");
            foreach (var pair in reply.Kvs)
            {
                CheckObject(pair, version: 1);
            }

            listed += reply.Kvs.Count;
            more = reply.More;
            request.Key = ByteString.CopyFrom([.. reply.Kvs[^1].Key.Span, 0]);
        }

        Require(listed == objects, $"the list has {listed:N0} of {objects:N0} objects");
    }

    /// <summary>Counts the objects repeatedly. The members take turns.</summary>
    public async Task CountAsync()
    {
        for (var i = 0; i < Counts; i++)
        {
            await CheckCountAsync(Connection(i));
        }
    }

    /// <summary>Changes objects while an API server on each member watches all, and others watch one each.</summary>
    public Task UpdateAsync()
    {
        var updates = Updates(objects);
        var servers = ports.Select(_ => new Watcher(Pods, updates) { PreviousValues = true });
        var single = Enumerable.Range(0, KeyWatchers(objects)).Select(index => new Watcher(Key(index), 1));
        return WatchAsync([.. servers, .. single], () =>
            RunWritersAsync(updates, (connection, index) => WriteAsync(connection, index, version: 2))
        );
    }

    /// <summary>Starts a watcher for each namespace at the revision before the updates.</summary>
    public Task ResumeAsync()
    {
        var watchers = Enumerable
            .Range(0, Updates(objects))
            .CountBy(Namespace)
            .Select(space => new Watcher(space.Key, space.Value) { StartRevision = _loadedRevision + 1 });
        return WatchAsync([.. watchers], () => Task.CompletedTask);
    }

    /// <summary>Removes the history, and waits until one member has removed it from its storage.</summary>
    public async Task CompactAsync()
    {
        var compaction = new CompactionRequest { Revision = await ReadRevisionAsync(), Physical = true };
        await Connection(0).Kv.CompactAsync(compaction, deadline: Deadline);
        var old = new RangeRequest { Key = ByteString.CopyFromUtf8(Key(0)), Revision = _loadedRevision };
        foreach (var connection in _connections)
        {
            try
            {
                await connection.Kv.RangeAsync(old, deadline: Deadline);
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.OutOfRange)
            {
                continue;
            }

            throw new InvalidOperationException("a member still serves a compacted revision");
        }
    }

    /// <summary>Grants leases. Then each connection renews its share of them on one stream.</summary>
    public async Task RenewLeasesAsync()
    {
        var leases = new long[Leases(objects)];
        await RunWritersAsync(leases.Length, async (connection, index) =>
        {
            var grant = new LeaseGrantRequest { TTL = LeaseSeconds };
            leases[index] = (await connection.Lease.LeaseGrantAsync(grant, deadline: Deadline)).ID;
        });
        await Task.WhenAll(_connections.Select((connection, i) => RenewAsync(connection, Share(leases, i))));
    }

    /// <summary>Downloads a backup, and checks its size and the SHA-256 hash at its end.</summary>
    public async Task BackUpAsync()
    {
        using var call = Connection(1).Maintenance.Snapshot(new SnapshotRequest());
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var last = ByteString.Empty;
        var size = 0L;
        while (await call.ResponseStream.MoveNext().WaitAsync(Patience))
        {
            hash.AppendData(last.Span);
            last = call.ResponseStream.Current.Blob;
            size += last.Length;
        }

        Require(size >= (long)objects * ObjectBytes, $"the backup has only {size:N0} bytes");
        Require(last.Span.SequenceEqual(hash.GetHashAndReset()), "the backup does not end with its hash");
    }

    /// <summary>Throws unless a member has all objects, the last update and all leases.</summary>
    public async Task VerifyAsync(int port)
    {
        using var connection = new EtcdConnection(port, security);
        await CheckCountAsync(connection);
        var updated = new RangeRequest { Key = ByteString.CopyFromUtf8(Key(Updates(objects) - 1)) };
        CheckObject((await connection.Kv.RangeAsync(updated, deadline: Deadline)).Kvs.Single(), version: 2);
        var leases = (await connection.Lease.LeaseLeasesAsync(new LeaseLeasesRequest(), deadline: Deadline)).Leases;
        Require(leases.Count == Leases(objects), $"a member has {leases.Count:N0} of {Leases(objects):N0} leases");
    }

    public void Dispose() => Array.ForEach(_connections, connection => connection.Dispose());

    private static string Namespace(int index) => $"{Pods}team-{index % Namespaces:D3}/";

    private static string Key(int index) => $"{Namespace(index)}pod-{index.ToString($"D{IndexDigits}")}";

    /// <summary>Returns the end of a prefix that ends with a slash.</summary>
    private static ByteString End(string prefix) => ByteString.CopyFromUtf8($"{prefix[..^1]}0");

    private static RangeRequest AllPods() => new() { Key = ByteString.CopyFromUtf8(Pods), RangeEnd = End(Pods) };

    /// <summary>Neighbours share no bytes. The history files would otherwise compress them to almost nothing.</summary>
    private static ReadOnlyMemory<byte> Value(int index, int version) =>
        RandomBytes.AsMemory((int)((2L * index + version) * (ObjectBytes + 1) % DistinctValues), ObjectBytes);

    private static void Require(bool condition, string failure)
    {
        if (!condition)
        {
            throw new InvalidOperationException(failure);
        }
    }

    private static void CheckObject(KeyValue pair, int version)
    {
        var index = int.Parse(pair.Key.Span[^IndexDigits..]);
        if (pair.Version != version || !pair.Value.Span.SequenceEqual(Value(index, version).Span))
        {
            throw new InvalidOperationException($"{pair.Key.ToStringUtf8()} differs from its version {version}");
        }
    }

    /// <summary>Writes a version of an object if the store has the previous one.</summary>
    private static async Task WriteAsync(EtcdConnection connection, int index, int version)
    {
        var key = ByteString.CopyFromUtf8(Key(index));
        var unchanged = new Compare
        {
            Key = key,
            Target = Compare.Types.CompareTarget.Version,
            Result = Compare.Types.CompareResult.Equal,
            Version = version - 1,
        };
        var put = new PutRequest { Key = key, Value = UnsafeByteOperations.UnsafeWrap(Value(index, version)) };
        var request = new TxnRequest { Compare = { unchanged }, Success = { new RequestOp { RequestPut = put } } };
        if (!(await connection.Kv.TxnAsync(request, deadline: Deadline)).Succeeded)
        {
            throw new InvalidOperationException($"{Key(index)} was not at version {version - 1}");
        }
    }

    private static async Task RenewAsync(EtcdConnection connection, long[] leases)
    {
        using var call = connection.Lease.LeaseKeepAlive();
        for (var round = 0; round < Renewals; round++)
        {
            var sending = SendAsync(call.RequestStream, leases.Select(id => new LeaseKeepAliveRequest { ID = id }));
            for (var pending = leases.ToHashSet(); pending.Count > 0; )
            {
                var reply = await ReceiveAsync(call.ResponseStream, "a renewal");
                Require(pending.Remove(reply.ID), "a renewal names the wrong lease");
                Require(reply.TTL > 0, "a lease has expired");
            }

            await sending;
        }
    }

    private static async Task SendAsync<T>(IClientStreamWriter<T> stream, IEnumerable<T> requests)
    {
        foreach (var request in requests)
        {
            await stream.WriteAsync(request);
        }
    }

    private static async Task<T> ReceiveAsync<T>(IAsyncStreamReader<T> stream, string awaited)
    {
        try
        {
            return await stream.MoveNext(CancellationToken.None).WaitAsync(Patience)
                ? stream.Current
                : throw new InvalidOperationException($"the member ended the stream before {awaited}");
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{awaited} did not arrive within {Patience.TotalSeconds} s", e);
        }
    }

    private EtcdConnection Connection(int client) => _connections[client % _connections.Length];

    private T[] Share<T>(T[] items, int connection) =>
        [.. items.Where((_, i) => i % _connections.Length == connection)];

    private Task RunWritersAsync(int count, Func<EtcdConnection, int, Task> write) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (index, _) =>
            await write(Connection(index), index)
        );

    private async Task<long> ReadRevisionAsync()
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(Pods) };
        return (await Connection(0).Kv.RangeAsync(request, deadline: Deadline)).Header.Revision;
    }

    private async Task CheckCountAsync(EtcdConnection connection)
    {
        var request = AllPods();
        request.CountOnly = true;
        var count = (await connection.Kv.RangeAsync(request, deadline: Deadline)).Count;
        Require(count == objects, $"a member counts {count:N0} of {objects:N0} objects");
    }

    /// <summary>Creates the watchers, runs the writes, and waits until each watcher has all its events.</summary>
    private async Task WatchAsync(Watcher[] watchers, Func<Task> write)
    {
        WatchStream[] streams = [.. _connections.Select((c, i) => new WatchStream(c, Share(watchers, i)))];
        try
        {
            await Task.WhenAll(streams.Select(stream => stream.CreateAsync()));
            var receiving = Task.WhenAll(streams.Select(stream => stream.ReceiveEventsAsync()));
            await write();
            await receiving;
        }
        finally
        {
            Array.ForEach(streams, stream => stream.Dispose());
        }
    }

    /// <summary>Expects a number of updates of a key, or of a prefix if the key ends with a slash.</summary>
    private sealed class Watcher(string key, int events)
    {
        private readonly ByteString _key = ByteString.CopyFromUtf8(key);
        private long _revision;

        public bool PreviousValues { get; init; }

        public long StartRevision { get; init; }

        public int MissingEvents { get; private set; } = events;

        public WatchCreateRequest CreateRequest(long id) =>
            new()
            {
                WatchId = id,
                Key = _key,
                RangeEnd = key.EndsWith('/') ? End(key) : ByteString.Empty,
                StartRevision = StartRevision,
                PrevKv = PreviousValues,
            };

        public void Receive(Event change)
        {
            if (MissingEvents == 0 || change.Kv.ModRevision <= _revision || !change.Kv.Key.Span.StartsWith(_key.Span))
            {
                throw new InvalidOperationException(
                    $"the watcher of {key} got an unexpected event of revision {change.Kv.ModRevision}"
                );
            }

            CheckObject(change.Kv, version: 2);
            if (PreviousValues)
            {
                Require(change.PrevKv is not null, "an event lacks the previous value");
                CheckObject(change.PrevKv!, version: 1);
            }

            _revision = change.Kv.ModRevision;
            MissingEvents--;
        }
    }

    /// <summary>The watchers of a connection. They share a stream, as in etcd's Go client.</summary>
    private sealed class WatchStream(EtcdConnection connection, Watcher[] watchers) : IDisposable
    {
        private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call = connection.Watch.Watch();
        private int _missingEvents = watchers.Sum(watcher => watcher.MissingEvents);
        private int _created;

        public async Task CreateAsync()
        {
            // The ID 0 would leave the choice to the server.
            var requests = watchers.Select((w, i) => new WatchRequest { CreateRequest = w.CreateRequest(i + 1) });
            var sending = SendAsync(_call.RequestStream, requests);
            while (_created < watchers.Length)
            {
                Handle(await ReceiveAsync(_call.ResponseStream, "the confirmation of a watch"));
            }

            await sending;
        }

        public async Task ReceiveEventsAsync()
        {
            while (_missingEvents > 0)
            {
                Handle(await ReceiveAsync(_call.ResponseStream, "a watch event"));
            }
        }

        public void Dispose() => _call.Dispose();

        private void Handle(WatchResponse reply)
        {
            if (reply.Canceled)
            {
                throw new InvalidOperationException($"the member canceled a watch: {reply}");
            }

            _created += reply.Created ? 1 : 0;
            _missingEvents -= reply.Events.Count;
            foreach (var change in reply.Events)
            {
                watchers[reply.WatchId - 1].Receive(change);
            }
        }
    }
}
