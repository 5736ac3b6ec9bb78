using System.Net;
using System.Net.Sockets;
using System.Text;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.Tests.Consul;
using PaxosStore.Diagnostics;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The store holds 20 MB of values, and its clients get 6 MiB of memory.</summary>
public sealed class StreamedReplyTests : IAsyncLifetime
{
    private const int Keys = 200;

    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private ConsulHost _consul = null!;
    private ApiHost _host = null!;

    private MemoryAccount Memory => _host.Store.Memory;

    private static RangeRequest All => new() { Key = Bytes("consul/"), RangeEnd = Bytes("consul0") };

    public async Task InitializeAsync()
    {
        _consul = await ConsulHost.StartAsync();
        _host = await ApiHost.StartAsync(store: _consul.Store, addServices: services =>
            services.AddSingleton(provider => new ClientAccounts(
                _consul.Store,
                _time,
                provider.GetRequiredService<RefusalLog>()
            ))
        );
        await PutAsync(Enumerable.Range(0, Keys).Select(number => ($"consul/k{number:D3}", Value(number))));
        Memory.LimitBytes = 64 << 20;
    }

    public async Task DisposeAsync()
    {
        await _host.DisposeAsync();
        await _consul.DisposeAsync();
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData("range", false)]
    [InlineData("range", true)]
    [InlineData("range stream", false)]
    [InlineData("transaction", false)]
    [InlineData("delete", true)]
    public async Task An_etcd_reply_may_be_larger_than_the_memory(string call, bool overJson)
    {
        using var client = new EtcdClient(_host.Endpoint, overJson);
        var delete = new DeleteRangeRequest
        {
            Key = All.Key,
            RangeEnd = All.RangeEnd,
            PrevKv = true,
        };
        var txn = new TxnRequest { Success = { new RequestOp { RequestRange = All } } };

        IEnumerable<Mvccpb.KeyValue> kvs = call switch
        {
            "range" => (await client.Kv.RangeAsync(All)).Kvs,
            "transaction" => (await client.Kv.TxnAsync(txn)).Responses[0].ResponseRange.Kvs,
            "delete" => (await client.Kv.DeleteRangeAsync(delete)).PrevKvs,
            _ => await client
                .Kv.RangeStream(All)
                .ResponseStream.ReadAllAsync()
                .SelectMany(chunk => chunk.RangeResponse.Kvs)
                .ToListAsync(),
        };

        AssertAllValues(kvs.Select(kv => kv.Value.ToByteArray()));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_Consul_reply_may_be_larger_than_the_memory_also_if_its_values_are_cold()
    {
        var consul = new ConsulClient(_consul.Address);

        var list = (await consul.OkAsync("GET kv/?recurse")).Json.AsArray();
        _host.Store.Values.IsCold = true;
        var tree = (await consul.OkAsync("""PUT txn?pretty [{"KV":{"Verb":"get-tree","Key":"k"}}]""")).Json;

        AssertAllValues(list.Select(pair => Convert.FromBase64String((string)pair!["Value"]!)));
        AssertAllValues(
            tree["Results"]!.AsArray().Select(item => Convert.FromBase64String((string)item!["KV"]!["Value"]!))
        );
    }

    [Fact]
    public async Task A_list_may_have_more_keys_than_the_memory_could_hold_as_records()
    {
        const int Many = 30_000;
        await PutAsync(Enumerable.Range(0, Many).Select(number => ($"consul/many/{number}", Array.Empty<byte>())));

        var range = await _host.Client.Kv.RangeAsync(new RangeRequest(All) { KeysOnly = true });
        var names = await new ConsulClient(_consul.Address).OkAsync("GET kv/many/?keys");

        Assert.Equal((Keys + Many, Many), (range.Kvs.Count, names.Json.AsArray().Count));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reply_that_fails_in_the_middle_is_no_shorter_list(bool overJson)
    {
        using var client = new EtcdClient(_host.Endpoint, overJson);
        _host.Store.Values.Free(Keys / 2);

        await Assert.ThrowsAnyAsync<Exception>(async () => await client.Kv.RangeAsync(All));

        Assert.Contains("broke off a reply", Assert.Single(_host.Log.Lines()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_that_stops_reading_holds_one_piece_and_loses_its_files_after_a_minute()
    {
        const string Body = """{"key":"AA==","range_end":"AA=="}""";
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 4096 };
        await socket.ConnectAsync(IPAddress.Loopback, _host.Port);
        await socket.SendAsync(
            Encoding.ASCII.GetBytes(
                $"POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: {Body.Length}\r\n\r\n{Body}"
            )
        );
        await Poll.UntilAsync("the reply is pinned", () => ValuePin.FindAll(Memory).Count == 1);
        Assert.Equal(Keys, ValuePin.FindAll(Memory)[0].PinnedValues!.Count());
        Assert.InRange(Memory.HeldBytes, ReplyStream.PieceBytes, 3 * ReplyStream.PieceBytes);

        await Poll.UntilAsync("the reply has ended", () =>
        {
            _time.Advance(ReplyStream.MaxStall);
            return Memory.HeldBytes < ReplyStream.PieceBytes;
        });

        Assert.Empty(ValuePin.FindAll(Memory));
        Assert.Equal([new(RefusalCause.Stalled, 1)], _host.Services.GetRequiredService<RefusalLog>().GetRecent());
    }

    [Fact]
    public void A_reply_that_goes_on_slowly_keeps_its_files_only_for_some_minutes()
    {
        var accounts = _host.Services.GetRequiredService<ClientAccounts>();
        using var connection = new ConnectionAccount(accounts, remote: null, abort: () => { });
        using var pin = new ReplyPin(connection, []);
        Assert.Single(ValuePin.FindAll(Memory));

        _time.Advance(ReplyPin.MaxAge);

        Assert.Empty(ValuePin.FindAll(Memory));
    }

    /// <summary>The lengths differ, so that base64 has each kind of padding.</summary>
    private static byte[] Value(int number)
    {
        var value = new byte[100_000 + number];
        Array.Fill(value, (byte)number);
        return value;
    }

    private static void AssertAllValues(IEnumerable<byte[]> values) =>
        Assert.Equal(
            Enumerable.Repeat(true, Keys),
            values.Select((value, number) => value.AsSpan().SequenceEqual(Value(number)))
        );

    private async Task PutAsync(IEnumerable<(string Key, byte[] Value)> entries)
    {
        var puts = entries.Select(entry => new PutOp(Encoding.UTF8.GetBytes(entry.Key), entry.Value));
        await _host.Store.ExecuteAsync(new WriteCommand(new TxnOp([], [.. puts], [])), CancellationToken.None);
    }
}
