using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ARSoft.Tools.Net.Dns;
using Etcdserverpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Api.Etcd.Watching;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Growth;
using static PaxosStore.Testing.Http2Bytes;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The <see cref="MemoryFactors"/> of connections, requests and watches cover what these allocate.</summary>
public sealed class MemoryFactorTests : IDisposable
{
    // A dictionary of this size has allocated about as much as one that has just doubled keeps.
    private const int Count = 4_000;

    private readonly InMemoryKvStore _store = new();
    private readonly ClientAccounts _accounts;
    private readonly ConnectionAccount _connection;
    private RequestAccount _request = null!;

    public MemoryFactorTests()
    {
        var time = TimeProvider.System;
        _accounts = new ClientAccounts(_store, time, new RefusalLog(NullLogger<RefusalLog>.Instance, time));
        _connection = new ConnectionAccount(_accounts, remote: null, abort: () => { });

        // In the test's own execution context, the allocation meter would count the whole test against the request.
        ExecutionContext.Run(ExecutionContext.Capture()!, _ => _request = new RequestAccount(_connection), null);
    }

    private static byte[] WatchFields => Testing.Http2Bytes.Watch;

    public void Dispose()
    {
        _request.Dispose();
        _connection.Dispose();
        _accounts.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task ConnectionBytes() =>
        Allocation.AssertCovers(MemoryFactors.ConnectionBytes, await MeasureServerAsync(HttpProtocols.Http1, []));

    [Fact]
    public async Task Http2Bytes() =>
        Allocation.AssertCovers(MemoryFactors.Http2Bytes, await MeasureServerAsync(HttpProtocols.Http2, Preface));

    [Fact]
    public async Task RequestBytes_and_StreamEntryBytes()
    {
        var allocated = await MeasureFramesAsync(Streams(100, id => Headers(id, EndHeaders, WatchFields)));
        Allocation.AssertCovers(100 * (MemoryFactors.RequestBytes + MemoryFactors.StreamEntryBytes), allocated);
    }

    [Theory]
    [InlineData(80, 2)]
    [InlineData(1, 15_000)]
    public async Task HeaderFieldBytes_and_PerHeaderByte(int count, int length)
    {
        var fields = Enumerable.Range(0, count).SelectMany(i => Field($"x{i}", new string('a', length))).ToArray();
        var meter = new HpackMeter();
        var charged = meter.Measure(fields) + (MemoryFactors.PerHeaderByte * meter.LongestText);

        var ordinary = await MeasureFramesAsync(Headers(1, EndHeaders, WatchFields));
        var allocated = await MeasureFramesAsync(Headers(1, EndHeaders, [.. WatchFields, .. fields]));

        Allocation.AssertCovers(charged, allocated - ordinary);
    }

    [Fact]
    public void PerBufferedByte()
    {
        const int Capacity = 1 << 20;

        var allocated = Allocation.Of(() =>
        {
            var buffer = new ArrayBufferWriter<byte>(Capacity);
            buffer.Advance(Capacity);
            buffer.GetSpan();
        });

        Allocation.AssertCovers(MemoryFactors.PerBufferedByte * Capacity, allocated);
    }

    [Theory]
    [InlineData(1, 1 << 20)]
    [InlineData(Count, 0)]
    [InlineData(16, 0)]
    [InlineData(128, 0)]
    public void FieldBytes_PerCopiedByte_and_PerShortMessageByte(int puts, int valueBytes)
    {
        var bytes = new ReadOnlySequence<byte>(CreateTxn(puts, valueBytes).ToByteArray());
        var allocated = Allocation.Of(() => new TxnRequest().MergeFrom(bytes));
        Allocation.AssertCovers(ProtobufCost.Of(bytes, new TxnRequest()), allocated);
    }

    [Theory]
    [InlineData(1, 1 << 20)]
    [InlineData(Count, 0)]
    public void FieldBytes_and_PerJsonByte(int puts, int valueBytes)
    {
        var text = JsonFormatter.Default.Format(CreateTxn(puts, valueBytes));
        var json = new ReadOnlySequence<byte>(Encoding.UTF8.GetBytes(text));
        Allocation.AssertCovers(
            DecodingCost.OfJson(json),
            Allocation.Of(() => JsonReader.Read(json, new TxnRequest()))
        );
    }

    [Theory]
    [InlineData(1, 100_000)]
    [InlineData(Count, 1)]
    public void ConsulJsonCopies(int tags, int length)
    {
        var items = string.Join(',', Enumerable.Repeat($"\"{new string('a', length)}\"", tags));
        var json = Encoding.UTF8.GetBytes($$"""{"Tags":[{{items}}]}""");
        var allocated = Allocation.Of(() =>
            RequestDecoder.Decode(json, ConsulJson.Contract<ServiceRegistration>(), "")
        );
        Allocation.AssertCovers(MemoryFactors.ConsulJsonCopies * DecodingCost.OfJson(new(json)), allocated);
    }

    [Theory]
    [InlineData("path")]
    [InlineData("watches")]
    [InlineData("multi")]
    public void PerJuteByte_and_PerJuteListByte(string kind)
    {
        var (op, request) = kind switch
        {
            "path" => (ZkOp.Exists, ZkRequest.Exists("/" + new string('a', 100_000))),
            "watches" => (ZkOp.SetWatches, ZkRequest.SetWatches(0, [.. Enumerable.Repeat("/a", Count)], [], [])),
            _ => (ZkOp.Multi, ZkRequest.Multi([.. Enumerable.Repeat(ZkRequest.Delete("/a"), Count)])),
        };
        byte[] frame = [.. new byte[12], .. request.Body];
        BinaryPrimitives.WriteInt32BigEndian(frame, frame.Length - 4);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(8), (int)op);
        var charged = 0L;
        var frames = new RequestFrames(int.MaxValue, bytes => charged = bytes);

        var allocated = Allocation.Of(() =>
        {
            var bytes = new ReadOnlySequence<byte>(frame);
            Assert.NotNull(frames.Take(ref bytes));
        });

        Allocation.AssertCovers(charged, allocated);
    }

    [Theory]
    [InlineData(5000, 0)]
    [InlineData(0, 250)]
    public void PerDnsByte(int options, byte compressedNames)
    {
        byte[] header = [0, 1, 0, 0, 0, 1, 0, compressedNames, 0, 0, 0, 1];
        var name = Enumerable.Repeat<byte[]>([1, (byte)'a'], 120).SelectMany(label => label);
        var records = Enumerable.Repeat<byte[]>([0xC0, 12, 0, 5, 0, 1, 0, 0, 0, 0, 0, 2, 0xC0, 12], compressedNames);
        byte[] edns = [0, 0, 41, 2, 0, 0, 0, 0, 0, .. DnsWire.Frame(new byte[4 * options])];
        byte[] message = [.. header, .. name, 0, 0, 1, 0, 1, .. records.SelectMany(bytes => bytes), .. edns];

        var allocated = Allocation.Of(() => DnsQuery.Parse(message, TransportProtocol.Tcp, IPAddress.Loopback));

        Assert.InRange(allocated, 1, MemoryFactors.PerDnsByte * message.Length);
    }

    [Theory]
    [InlineData("abcdefghijkl")]
    [InlineData("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789")]
    public void PatternBytes_and_PerPatternSetPair(string pattern)
    {
        var charged = 0L;
        var allocated = Allocation.Of(() =>
        {
            using var compiled = new GoPattern(pattern, "", _request);
            charged = _connection.Bytes;
        });

        Allocation.AssertCovers(charged, allocated);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(1_000)]
    public void WatcherBytes_WatcherSlotBytes_and_PerWatchedByte(int keyBytes)
    {
        var watchers = new Dictionary<long, StreamWatcher>();
        var requests = Enumerable
            .Range(0, Count)
            .Select(i => new WatchCreateRequest { Key = ByteString.CopyFromUtf8($"{i}".PadRight(keyBytes)) })
            .ToList();
        Open(-1, requests[0]);

        var allocated = Allocation.OfOneRun(() => requests.ForEach(request => Open(watchers.Count, request)));

        var each = MemoryFactors.WatcherBytes + MemoryFactors.WatcherSlotBytes + watchers[-1].KeyBytes;
        Allocation.AssertCovers(Count * each, allocated);

        void Open(long id, WatchCreateRequest request)
        {
            var range = KeyRange.SingleKey(request.Key.ToByteArray());
            watchers.Add(id, new StreamWatcher(id, request, range, _store.Watch(new WatchSpec(range, 0)), _ => { }));
        }
    }

    [Fact]
    public void ZnodeWatchBytes()
    {
        using var watcher = CreateZnodeWatcher(out _);
        AssertCovered(i => watcher.Set($"/{i}", WatchKinds.Data));
    }

    [Fact]
    public void ZnodeEventBytes()
    {
        using var watcher = CreateZnodeWatcher(out _);
        AssertCovered(i => watcher.Enqueue(1, ZnodeChange.Created, $"/{i}"));
    }

    [Theory]
    [InlineData(4)]
    [InlineData(1_000)]
    public async Task PerReportedCharacter(int length)
    {
        using var watcher = CreateZnodeWatcher(out var table);
        for (var i = 0; i < 1_000; i++)
        {
            watcher.Set($"/{i}".PadRight(length, 'a'), WatchKinds.Data);
        }

        var reports = new Reports(_store, new Clients(TimeProvider.System), table, new(), metrics: null!);
        var before = _connection.Bytes;
        using var read = await _request.AdmitReadAsync(default);
        reports.WatchesByPath(_request);
        var charged = _connection.Bytes - before;

        Allocation.AssertCovers(charged, Allocation.Of(() => reports.WatchesByPath(_request)));
    }

    [Fact]
    public void PerJsonEventByte()
    {
        var kv = new Mvccpb.KeyValue { Value = ByteString.CopyFrom(new byte[1 << 20]) };
        var frame = new WatchResponse { Events = { new Mvccpb.Event { Kv = kv } } };

        // The frame is written, parsed, and written again as JSON.
        var allocated = Allocation.Of(() =>
            JsonWriter.Write(new ReplyBuffer(account: null), WatchResponse.Parser.ParseFrom(frame.ToByteArray()))
        );

        Allocation.AssertCovers(MemoryFactors.PerJsonEventByte * frame.CalculateSize(), allocated);
    }

    [Fact]
    public void PerCheckCharacter()
    {
        var stored = Encoding.UTF8.GetBytes(new CheckDefinition { Body = new string('a', 100_000) }.ToStored());

        var allocated = Allocation.Of(() =>
            Encoding.UTF8.GetBytes(CheckDefinition.Parse(Encoding.UTF8.GetString(stored)).Body)
        );

        Allocation.AssertCovers(MemoryFactors.PerCheckCharacter * stored.Length, allocated);
    }

    private static TxnRequest CreateTxn(int puts, int valueBytes)
    {
        var put = new RequestOp { RequestPut = new() { Value = ByteString.CopyFrom(new byte[valueBytes]) } };
        return new TxnRequest { Success = { Enumerable.Repeat(put, puts) } };
    }

    private static async Task<long> MeasureFramesAsync(byte[] frames) =>
        await MeasureServerAsync(HttpProtocols.Http2, [.. Preface, .. frames])
        - await MeasureServerAsync(HttpProtocols.Http2, Preface);

    /// <summary>
    /// Returns what the web server allocates for a connection whose input has arrived. It decodes all of that on the
    /// thread that starts the connection. The socket and the handlers of the requests are not measured.
    /// </summary>
    private static async Task<long> MeasureServerAsync(HttpProtocols protocols, byte[] input)
    {
        TaskCompletionSource<long> measured = new();
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.AddHttpServer();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, port =>
            {
                port.Protocols = protocols;
                port.Use(next =>
                    async connection =>
                    {
                        // An earlier end of the connection could fail the client's connect.
                        await connection.Transport.Input.ReadAsync();
                        var pipe = new Pipe();
                        await pipe.Writer.WriteAsync(input);
                        connection.Transport = new Duplex(pipe.Reader, connection.Transport.Output);
                        var serving = Task.CompletedTask;
                        var allocated = Allocation.OfOneRun(() => serving = next(connection));
                        connection.Abort();
                        await pipe.Writer.CompleteAsync();
                        await serving;
                        measured.SetResult(allocated);
                    }
                );
            }));
        await using var app = builder.Build();
        app.Run(http => Task.Delay(Timeout.Infinite, http.RequestAborted));
        await app.StartAsync();
        var least = long.MaxValue;
        for (var run = 0; run < 3; run++)
        {
            measured = new(TaskCreationOptions.RunContinuationsAsynchronously);
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(IPAddress.Loopback, new Uri(app.Urls.Single()).Port);
            await socket.SendAsync(new byte[1]);
            least = Math.Min(least, await measured.Task.WaitAsync(TimeSpan.FromMinutes(1)));
        }

        return least;
    }

    private Watcher CreateZnodeWatcher(out WatchTable table)
    {
        table = new WatchTable(_store, new ApplicationLifetime(NullLogger<ApplicationLifetime>.Instance));
        return new Watcher(table, 1, new ClientIdentity(IPAddress.Loopback, null, null), _request, position: 1);
    }

    private void AssertCovered(Action<int> add)
    {
        add(-1);
        var allocated = Allocation.OfOneRun(() =>
        {
            for (var i = 1; i < Count; i++)
            {
                add(i);
            }
        });

        Allocation.AssertCovers(_connection.Bytes, allocated);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
