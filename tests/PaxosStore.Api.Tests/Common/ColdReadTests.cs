using System.Collections.Concurrent;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Tests.Consul;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using Paxosstorepb;
using V3Electionpb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>No value is in the page cache. Only the threads for disk reads may wait for the disk.</summary>
public sealed class ColdReadTests : IAsyncLifetime, IDisposable
{
    private const string Prefix = "consul/";
    private const int Keys = 40;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly ConcurrentQueue<string?> _readingThreads = new();
    private readonly ManualResetEventSlim _diskAnswers = new();
    private ConsulHost _consul = null!;
    private ApiHost _host = null!;

    private MemoryValues Values => _host.Store.Values;

    private KV.KVClient Kv => _host.Client.Kv;

    private static RangeRequest List => new() { Key = Bytes(Prefix), RangeEnd = Bytes("consul0") };

    public async Task InitializeAsync()
    {
        _consul = await ConsulHost.StartAsync();
        _host = await ApiHost.StartAsync(store: _consul.Store);
        for (var number = 0; number < Keys; number++)
        {
            await Kv.PutAsync(new PutRequest { Key = Key(number), Value = Bytes(Value(number)) });
        }

        Values.IsCold = true;
        Values.OnDiskRead = _ => _readingThreads.Enqueue(Thread.CurrentThread.Name);
    }

    public async Task DisposeAsync()
    {
        _diskAnswers.Set();
        await _host.DisposeAsync();
        await _consul.DisposeAsync();
    }

    public void Dispose() => _diskAnswers.Dispose();

    [Theory]
    [InlineData("range")]
    [InlineData("sorted range")]
    [InlineData("range stream")]
    [InlineData("reading transaction")]
    [InlineData("writing transaction")]
    [InlineData("previous value")]
    [InlineData("watch")]
    [InlineData("leader")]
    [InlineData("observe")]
    [InlineData("history list")]
    [InlineData("history versions")]
    public async Task Every_reader_of_the_etcd_API_gets_cold_values_from_the_disk_threads(string reader)
    {
        var value = await ReadFirstValueAsync(reader);

        Assert.Equal(Value(0), value.ToStringUtf8());
        AssertOnlyDiskThreadsHaveRead();
    }

    [Theory]
    [InlineData("GET kv/00")]
    [InlineData("GET kv/?recurse")]
    [InlineData("""PUT txn [{"KV":{"Verb":"get","Key":"00"}}]""")]
    [InlineData("""PUT txn [{"KV":{"Verb":"get","Key":"00"}},{"KV":{"Verb":"delete","Key":"00"}}]""")]
    public async Task Consul_gets_cold_values_from_the_disk_threads(string request)
    {
        var reply = await new ConsulClient(_consul.Address).OkAsync(request);

        Assert.Contains(Convert.ToBase64String(Encoding.UTF8.GetBytes(Value(0))), reply.Body, StringComparison.Ordinal);
        AssertOnlyDiskThreadsHaveRead();
    }

    [Theory]
    [InlineData("/kv/consul/00")]
    [InlineData("/kv?prefix=consul/")]
    [InlineData("/watch?key=consul/00&after=0")]
    public async Task The_HTTP_facade_gets_cold_values_from_the_disk_threads(string path)
    {
        using var http = new HttpClient();
        using var reply = new StreamReader(await http.GetStreamAsync(new Uri(_host.Endpoint + path)));

        var line = "";
        while (line?.Contains(Value(0)[..3], StringComparison.Ordinal) == false)
        {
            line = await reply.ReadLineAsync().WaitAsync(Patience);
        }

        Assert.Contains(Value(0), line, StringComparison.Ordinal);
        AssertOnlyDiskThreadsHaveRead();
    }

    [Fact]
    public async Task A_Consul_write_of_the_present_value_compares_it_before_the_log()
    {
        var revision = _host.Store.View.Revision;

        await new ConsulClient(_consul.Address).OkAsync($"PUT kv/00 {Value(0)}");

        Assert.Equal(revision, _host.Store.View.Revision);
        AssertOnlyDiskThreadsHaveRead();
    }

    [Fact]
    public async Task A_warm_read_uses_no_disk_thread()
    {
        Values.IsCold = false;

        Assert.Equal(Keys, (await Kv.RangeAsync(List)).Kvs.Count);

        Assert.Empty(_readingThreads);
    }

    [Fact]
    public async Task A_list_reads_its_values_side_by_side_and_a_get_of_the_same_caller_passes_it()
    {
        var isStuck = HoldReads(number => number > 0, count: DiskThreads.MaxThreads / 2);
        var list = Kv.RangeAsync(List).ResponseAsync;
        await isStuck;

        var single = await Kv.RangeAsync(new RangeRequest { Key = Key(0) }).ResponseAsync.WaitAsync(Patience);

        Assert.Equal(Value(0), single.Kvs[0].Value.ToStringUtf8());
        Assert.False(list.IsCompleted);
        _diskAnswers.Set();
        Assert.Equal(Enumerable.Range(0, Keys).Select(Value), (await list).Kvs.Select(kv => kv.Value.ToStringUtf8()));
    }

    [Theory]
    [InlineData("writing transaction")]
    [InlineData("previous value")]
    public async Task A_write_that_waits_for_cold_values_holds_up_no_other_write(string reader)
    {
        var isStuck = HoldReads(_ => true, count: 1);
        var cold = ReadFirstValueAsync(reader);
        await isStuck;

        await Kv.PutAsync(new PutRequest { Key = Bytes("other") }).ResponseAsync.WaitAsync(Patience);

        _diskAnswers.Set();
        Assert.Equal(Value(0), (await cold).ToStringUtf8());
    }

    [Fact]
    public async Task A_scan_of_all_values_holds_up_no_other_slow_request()
    {
        var isStuck = HoldReads(_ => true, count: 1);
        var hash = _host.Client.Maintenance.HashKVAsync(new HashKVRequest()).ResponseAsync;
        await isStuck;

        using var limit = new CancellationTokenSource(Patience);
        await _host
            .Services.GetRequiredService<ClientAccounts>()
            .SlowTurns.WaitAsync(new Flow("127.0.0.1", "list"), limit.Token);

        _diskAnswers.Set();
        await hash;
    }

    [Theory]
    [InlineData("range")]
    [InlineData("writing transaction")]
    [InlineData("watch")]
    public async Task A_read_of_a_damaged_value_waits_for_the_repair_and_succeeds(string reader)
    {
        var (isWaiting, isRepaired) = (new TaskCompletionSource(), new TaskCompletionSource());
        Values.IsCold = false;
        Values.Damage(0);
        Values.OnRepair = _ =>
        {
            isWaiting.TrySetResult();
            return isRepaired.Task;
        };
        var read = ReadFirstValueAsync(reader);
        await isWaiting.Task.WaitAsync(Patience);

        Values.Damage(0);
        isRepaired.SetResult();

        Assert.Equal(Value(0), (await read).ToStringUtf8());
    }

    [Fact]
    public async Task A_read_fails_as_unavailable_if_the_repair_takes_longer_than_the_timeout()
    {
        _host.Store.RequestTimeout = TimeSpan.FromMilliseconds(1);
        Values.Damage(0);
        Values.OnRepair = cancellation => Task.Delay(Timeout.Infinite, cancellation);

        var error = await Assert.ThrowsAsync<RpcException>(() => ReadFirstValueAsync("range").WaitAsync(Patience));

        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
        Assert.Contains("damaged", error.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_read_that_waits_for_the_disk_pins_its_value_and_is_never_told_that_it_was_compacted()
    {
        var isStuck = HoldReads(number => number == 0, count: 1);
        var read = Kv.RangeAsync(new RangeRequest { Key = Key(0) }).ResponseAsync;
        await isStuck;

        var pin = Assert.Single(ValuePin.FindAll(_host.Store.Memory));
        Assert.Equal(0, Assert.Single(pin.PinnedValues!).Location);

        // A pin ends after some minutes.
        Values.Free(0);
        _diskAnswers.Set();
        Assert.Equal(StatusCode.ResourceExhausted, (await Assert.ThrowsAsync<RpcException>(() => read)).StatusCode);
        Assert.Empty(ValuePin.FindAll(_host.Store.Memory));
    }

    [Fact]
    public async Task A_cold_value_that_a_reply_holds_twice_is_right_both_times()
    {
        var get = new RequestOp { RequestRange = new RangeRequest { Key = Key(0) } };

        var reply = await Kv.TxnAsync(new TxnRequest { Success = { get, get } });

        Assert.Equal([Value(0), Value(0)], reply.Responses.Select(op => op.ResponseRange.Kvs[0].Value.ToStringUtf8()));
    }

    [Fact]
    public async Task Values_that_lie_close_together_take_one_request_to_the_disk()
    {
        using var request = new TestRequest();
        var file = new FileOfZeros();
        long[] locations = [9_000, 1_000_000, 0, 1_000];
        var values = Array.ConvertAll(locations, location => LargeValue.Of(new byte[300], file, location));

        var copies = Array.ConvertAll(values, value => new ValueCopy(value, new byte[value.Length]));
        await request.Account.FillAsync(copies, CancellationToken.None);

        Assert.Equal([(0, 9_300)], file.ReadsAhead);
    }

    private static ByteString Key(int number) => Bytes($"{Prefix}{number:D2}");

    /// <summary>A later key has a smaller value.</summary>
    private static string Value(int number) => $"v{99 - number:D2}".PadRight(300, 'x');

    private void AssertOnlyDiskThreadsHaveRead() => Assert.Equal(["disk reads"], _readingThreads.Distinct());

    /// <summary>Makes the disk hang on some values. The task completes when so many reads hang at once.</summary>
    private Task HoldReads(Func<long, bool> isHeld, int count)
    {
        var isStuck = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Values.OnDiskRead += number =>
        {
            if (isHeld(number))
            {
                if (Interlocked.Decrement(ref count) == 0)
                {
                    isStuck.SetResult();
                }

                _diskAnswers.Wait();
            }
        };
        return isStuck.Task.WaitAsync(Patience);
    }

    private async Task<ByteString> ReadFirstValueAsync(string reader)
    {
        var client = _host.Client;
        var sorted = new RangeRequest(List)
        {
            SortTarget = RangeRequest.Types.SortTarget.Value,
            SortOrder = RangeRequest.Types.SortOrder.Descend,
            Limit = 1,
        };
        var allGreater = new Compare
        {
            Key = List.Key,
            RangeEnd = List.RangeEnd,
            Target = Compare.Types.CompareTarget.Value,
            Result = Compare.Types.CompareResult.Greater,
            Value = Bytes("v"),
        };
        var txn = new TxnRequest { Compare = { allGreater }, Success = { new RequestOp { RequestRange = sorted } } };
        var election = new LeaderRequest { Name = Bytes(Prefix.TrimEnd('/')) };
        var selection = new Selection { Name = Key(0) };
        switch (reader)
        {
            case "range":
                return (await Kv.RangeAsync(List)).Kvs[0].Value;
            case "sorted range":
                return (await Kv.RangeAsync(sorted)).Kvs[0].Value;
            case "range stream":
                return (await FirstAsync(Kv.RangeStream(List))).RangeResponse.Kvs[0].Value;
            case "reading transaction":
                return (await Kv.TxnAsync(txn)).Responses[0].ResponseRange.Kvs.Single().Value;
            case "writing transaction":
                txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Bytes("x") } });
                return (await Kv.TxnAsync(txn)).Responses[0].ResponseRange.Kvs.Single().Value;
            case "previous value":
                return (await Kv.PutAsync(new PutRequest { Key = Key(0), PrevKv = true })).PrevKv.Value;
            case "leader":
                return (await client.Election.LeaderAsync(election)).Kv.Value;
            case "observe":
                return (await FirstAsync(client.Election.Observe(election))).Kv.Value;
            case "history list":
                return (await client.History.ListAsync(new ListRequest { Selection = selection }))
                    .Entries[0]
                    .Content
                    .Value;
            case "history versions":
                var versions = await client.History.VersionsAsync(
                    new VersionsRequest { Selection = selection, Limit = 1 }
                );
                return versions.Versions[0].Event.Kv.Value;
            default:
                return await WatchFirstValueAsync();
        }
    }

    private async Task<ByteString> WatchFirstValueAsync()
    {
        using var call = _host.Client.Watch.Watch();
        var create = new WatchCreateRequest
        {
            Key = List.Key,
            RangeEnd = List.RangeEnd,
            StartRevision = 1,
        };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        return (await call.ResponseStream.ReadAllAsync().FirstAsync(reply => reply.Events.Count > 0))
            .Events[0]
            .Kv
            .Value;
    }

    private static async Task<T> FirstAsync<T>(AsyncServerStreamingCall<T> call)
    {
        using (call)
        {
            return await call.ResponseStream.ReadAllAsync().FirstAsync();
        }
    }

    private sealed class FileOfZeros : IValueSource
    {
        public ConcurrentQueue<(long Location, int Length)> ReadsAhead { get; } = new();

        public bool TryRead(long location, Span<byte> into)
        {
            into.Clear();
            return true;
        }

        public void ReadAhead(long location, int length) => ReadsAhead.Enqueue((location, length));

        public void OnDamaged(LargeValue value, long location) => Assert.Fail("Zeros match their hash.");
    }
}
