using System.Buffers.Binary;
using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>
/// Writes as fast as the store accepts, without recording a history. Each key has one writer, which numbers its values.
/// So afterwards each key must hold the last acknowledged number, or that of a later write of unknown outcome.
/// </summary>
internal sealed class BulkLoad : IDisposable
{
    private const int KeysPerTransaction = 64;
    private const int KeysPerPage = 2_000;
    private const int ConnectionsPerMember = 4;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private readonly TestCluster _cluster;
    private readonly byte[] _padding;
    private readonly int[] _acknowledged;
    private readonly int[] _attempted;
    private readonly List<Connections> _connections = [];
    private long _errors;

    public BulkLoad(TestCluster cluster, int keys, int valueBytes)
    {
        _cluster = cluster;
        _padding = new byte[valueBytes];
        new Random(1).NextBytes(_padding);
        _acknowledged = new int[keys];
        _attempted = new int[keys];
        for (var i = 0; i < ConnectionsPerMember; i++)
        {
            _connections.Add(new Connections(cluster));
        }
    }

    /// <summary>Gets the size of all keys and values, in bytes.</summary>
    public long LiveBytes => _acknowledged.LongLength * (Key(0).Length + _padding.Length);

    /// <summary>Gets the number of failed requests so far.</summary>
    public long Errors => Interlocked.Read(ref _errors);

    /// <summary>Writes every key once, many keys per transaction.</summary>
    public Task FillAsync(int clients = 32)
    {
        var next = -1;
        return Task.WhenAll(
            Enumerable
                .Range(0, clients)
                .Select(client =>
                    Task.Run(async () =>
                    {
                        for (var first = Claim(); first < _acknowledged.Length; first = Claim())
                        {
                            var keys = Enumerable
                                .Range(first, Math.Min(KeysPerTransaction, _acknowledged.Length - first))
                                .ToArray();
                            var request = new TxnRequest();
                            request.Success.AddRange(keys.Select(k => new RequestOp { RequestPut = Put(k) }));
                            await Connect(client).Kv.TxnAsync(request, deadline: MemberClient.Within(Timeout));
                            Array.ForEach(keys, k => _acknowledged[k] = _attempted[k]);
                        }
                    })
                )
        );

        int Claim() => Interlocked.Increment(ref next) * KeysPerTransaction;
    }

    /// <summary>
    /// Writes keys in turn, each client its own keys, until <paramref name="puts"/> writes are answered or
    /// <paramref name="stop"/> is cancelled. Returns the time of each write, in the order in which they began.
    /// </summary>
    public async Task<IReadOnlyList<PutTime>> PutAsync(long puts, int clients, CancellationToken stop = default)
    {
        var left = puts;
        var results = await Task.WhenAll(
            Enumerable
                .Range(0, clients)
                .Select(client =>
                    Task.Run(async () =>
                    {
                        var times = new List<PutTime>();
                        for (
                            var key = client;
                            Interlocked.Decrement(ref left) >= 0 && !stop.IsCancellationRequested;
                            key = key + clients < _acknowledged.Length ? key + clients : client
                        )
                        {
                            var began = Stopwatch.GetTimestamp();
                            if (await TryPutAsync(Connect(client), key))
                            {
                                times.Add(new PutTime(began, (float)Stopwatch.GetElapsedTime(began).TotalMilliseconds));
                            }
                        }

                        return times;
                    })
                )
        );
        return [.. results.SelectMany(r => r).OrderBy(t => t.Began)];
    }

    /// <summary>Reads all keys at each member and compares them with the acknowledged values.</summary>
    public async Task AssertNoLostWritesAsync()
    {
        foreach (var client in _cluster.Clients)
        {
            var wrong = new List<string>();
            for (var first = 0; first < _acknowledged.Length; first += KeysPerPage)
            {
                var end = Math.Min(first + KeysPerPage, _acknowledged.Length);
                var page = await client.Kv.RangeAsync(
                    new RangeRequest { Key = Key(first), RangeEnd = Key(end) },
                    deadline: MemberClient.Within(Timeout)
                );
                var found = page.Kvs.ToDictionary(
                    kv => kv.Key,
                    kv => BinaryPrimitives.ReadInt32LittleEndian(kv.Value.Span)
                );
                for (var key = first; key < end; key++)
                {
                    var number = found.GetValueOrDefault(Key(key));
                    if (number < _acknowledged[key] || number > _attempted[key])
                    {
                        wrong.Add(
                            $"key {key} holds write {number}; acknowledged {_acknowledged[key]}, tried "
                                + $"{_attempted[key]}"
                        );
                    }
                }
            }

            Assert.True(
                wrong.Count == 0,
                $"{client.Name}: {wrong.Count} keys are wrong: {string.Join("; ", wrong.Take(5))}"
            );
        }
    }

    public void Dispose() => _connections.ForEach(c => c.Dispose());

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"bulk/{number:D8}");

    private MemberClient Connect(int client)
    {
        var members = _cluster.Members;
        var connections = _connections[client / members.Length % _connections.Count];
        lock (connections)
        {
            return connections.To(members[client % members.Length]);
        }
    }

    private async Task<bool> TryPutAsync(MemberClient client, int key)
    {
        var put = Put(key);
        try
        {
            await client.Kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
            _acknowledged[key] = _attempted[key];
            return true;
        }
        catch (RpcException e)
        {
            Trace.WriteLine($"{client.Name}: {e.Status}");
            Interlocked.Increment(ref _errors);
            await Task.Delay(25);
            return false;
        }
    }

    private PutRequest Put(int key)
    {
        var value = (byte[])_padding.Clone();
        BinaryPrimitives.WriteInt32LittleEndian(value, ++_attempted[key]);
        return new PutRequest { Key = Key(key), Value = UnsafeByteOperations.UnsafeWrap(value) };
    }
}

/// <summary>When a put began (a timestamp of <see cref="Stopwatch"/>), and how long it took.</summary>
internal readonly record struct PutTime(long Began, float Milliseconds)
{
    /// <summary>Returns the latency, in milliseconds, at the quantile <paramref name="part"/> (0 to 1).</summary>
    public static double Percentile(IEnumerable<PutTime> times, double part)
    {
        var sorted = times.Select(t => t.Milliseconds).Order().ToArray();
        return sorted.Length == 0 ? double.NaN : sorted[(int)(part * (sorted.Length - 1))];
    }
}
