using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Remote.Transport;
using Google.Protobuf;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Network.Transport;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Tests.Actors;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>A peer connection delivers messages intact and in order, and never blocks the sender.</summary>
public sealed class PeerConnectionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private readonly PeerConnection _sender;
    private readonly PeerConnection _receiver;
    private readonly ConcurrentQueue<PeerConnection> _closed = new();

    public PeerConnectionTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var caller = new Socket(SocketType.Stream, ProtocolType.Tcp);
        caller.Connect(listener.LocalEndpoint);
        _sender = Open(caller);
        _receiver = Open(listener.AcceptSocket());
    }

    public void Dispose()
    {
        _sender.Close();
        _receiver.Close();
    }

    [Fact]
    public async Task Concurrent_messages_arrive_intact_and_in_order_per_sender()
    {
        const int threads = 4,
            messages = 2_000;
        var listener = new Listener(threads * messages);
        _receiver.DataReceived = listener.OnData;
        _receiver.ReadHandlerSource.SetResult(listener);
        await Task.WhenAll(
            Enumerable
                .Range(0, threads)
                .Select(thread =>
                    Task.Run(() =>
                    {
                        for (var i = 0; i < messages; i++)
                        {
                            var message = new byte[8 + ((i % 100 == 0 ? 300_000 : 100) * (thread + 1) / threads)];
                            BitConverter.TryWriteBytes(message, thread);
                            BitConverter.TryWriteBytes(message.AsSpan(4), i);
                            message.AsSpan(8).Fill((byte)i);
                            _sender.WriteData(message);
                        }
                    })
                )
        );
        var received = await listener.All.WaitAsync(Limit);
        for (var thread = 0; thread < threads; thread++)
        {
            var own = received.Where(m => BitConverter.ToInt32(m) == thread).ToArray();
            Assert.Equal(Enumerable.Range(0, messages), own.Select(m => BitConverter.ToInt32(m, 4)));
            Assert.All(own, m => Assert.False(m.AsSpan(8).ContainsAnyExcept(m[4])));
        }
    }

    [Theory]
    [InlineData(false, 10 << 20)]
    [InlineData(true, DataQueue.MaxBytes + (10 << 20))]
    public async Task A_stalled_connection_drops_messages_beyond_its_bound_and_never_blocks(bool isData, int maxBytes)
    {
        var message = new byte[50_000];
        await Task.Run(() =>
            {
                for (var i = 0; i < 10_000; i++)
                {
                    Send(message);
                }
            })
            .WaitAsync(Limit);

        var listener = new Listener(int.MaxValue);
        _receiver.DataReceived = listener.OnData;
        _receiver.ReadHandlerSource.SetResult(listener);
        Assert.True(SpinWait.SpinUntil(() => !_sender.IsBacklogged, Limit));
        Assert.InRange(listener.Bytes, message.Length, maxBytes);

        // Akka.Remote would buffer a message that the connection refuses.
        void Send(byte[] bytes)
        {
            if (isData)
            {
                _sender.WriteData(bytes);
            }
            else
            {
                Assert.True(_sender.Write(ByteString.CopyFrom(bytes)));
            }
        }
    }

    [Fact]
    public async Task A_heartbeat_overtakes_data()
    {
        var large = new byte[33 << 20];
        new Random(1).NextBytes(large);
        var next = new byte[200_000];
        _sender.WriteData(large);
        _sender.WriteData(next);
        Assert.True(_sender.Write(ByteString.CopyFrom(1)));
        var listener = new Listener(3);
        _receiver.DataReceived = listener.OnData;
        _receiver.ReadHandlerSource.SetResult(listener);

        var received = await listener.All.WaitAsync(Limit);
        Assert.Equal([1, large.Length, next.Length], received.Select(message => message.Length));
        Assert.True(large.AsSpan().SequenceEqual(received[1]));
    }

    [Fact]
    public void A_handshake_beyond_the_limit_closes_the_oldest_pending_one()
    {
        var handshakes = new PendingHandshakes();
        var connections = Enumerable.Range(0, PendingHandshakes.MaxCount + 2).Select(_ => new MemoryStream()).ToList();
        handshakes.Add(connections[0]);
        handshakes.Remove(connections[0]);

        connections[1..].ForEach(handshakes.Add);

        Assert.Same(connections[1], Assert.Single(connections, connection => !connection.CanRead));
    }

    [Fact]
    public async Task Closing_notifies_both_sides()
    {
        var listener = new Listener(1);
        _receiver.ReadHandlerSource.SetResult(listener);
        _sender.Close();
        await listener.End.WaitAsync(Limit);
        Assert.False(_sender.IsOpen);

        // A member whose certificate was refused would otherwise wait five seconds before it dials again.
        Assert.True(_sender.Write(ByteString.Empty));
        Assert.Single(_closed, connection => connection == _sender);
        Assert.Single(_closed, connection => connection == _receiver);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(PeerConnection.MaxFrameBytes + 1)]
    public async Task An_invalid_frame_length_closes_the_connection(int length)
    {
        var header = new byte[FrameChecksum.HeaderBytes];
        new FrameChecksum().Write(header, [], flags: length);

        Assert.Equal((0, 0), await ReceiveAsync(header));
    }

    /// <summary>The sender stays silent afterwards, so a reader that waited for a damaged length would hang.</summary>
    [Fact]
    public async Task A_flipped_bit_anywhere_in_a_frame_closes_the_connection_and_delivers_nothing_more()
    {
        var frames = CreateFrames(3);
        for (var bit = 0; bit < 8 * frames[1].Length; bit++)
        {
            byte[] damaged = [.. frames[1]];
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));

            Assert.Equal((4, 1), await ReceiveAsync([.. frames[0], .. damaged, .. frames[2]]));
        }
    }

    [Fact]
    public async Task Swapped_words_and_a_lost_or_repeated_frame_close_the_connection()
    {
        var frames = CreateFrames(3);
        byte[] swapped = [.. frames[0][..^4], .. frames[0][^2..], .. frames[0][^4..^2]];

        Assert.Equal((0, 1), await ReceiveAsync(swapped));
        Assert.Equal((4, 1), await ReceiveAsync([.. frames[0], .. frames[2]]));
        Assert.Equal((4, 1), await ReceiveAsync([.. frames[0], .. frames[0]]));
    }

    [Fact]
    public async Task A_flipped_bit_anywhere_in_a_greeting_is_noticed_before_anybody_hears_it()
    {
        using var sent = new MemoryStream();
        var greeting = new Greeting("http://a:1", new Generation(1, 2, 3));
        await Assert.ThrowsAsync<EndOfStreamException>(() => PeerPreface.GreetAsync(sent, greeting, default));
        for (var bit = 0; bit < 8 * sent.Length; bit++)
        {
            var damaged = sent.ToArray();
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            using var connection = new MemoryStream(damaged);

            Assert.Throws<DamagedFrameException>(() =>
                PeerPreface.Read(connection, ownProcess: 7, heard => throw new InvalidOperationException($"{heard}"))
            );
        }
    }

    [Fact]
    public async Task A_member_counts_a_damaged_frame_and_logs_its_sender()
    {
        using var bench = new ActorBench();
        var log = new FakeLogger();
        using var counter = new MeterListener();
        var counted = 0L;
        counter.SetMeasurementEventCallback<long>((_, count, _, _) => Interlocked.Add(ref counted, count));
        counter.EnableMeasurementEvents(bench.Member.Metrics.DamagedFrames);
        var url = new Uri($"http://127.0.0.1:{FreePorts.One()}");
        var settings = bench.Member.Settings with { ListenPeerUrl = url, AdvertisePeerUrl = url };
        using var system = AkkaConfig.Start(settings, NullLogger.Instance, links: new PeerLinks(bench.Member, log));
        using var peer = new TcpClient(url.Host, url.Port);

        await PeerPreface.WriteAsync(peer.GetStream(), process: 1, default);
        await peer.GetStream().WriteAsync(CreateFrames(2)[1]);

        await Poll.UntilAsync("the member has logged the damage", () => log.Collector.Count > 0);
        Assert.Contains("peer=127.0.0.1 failed its checksum", log.LatestRecord.Message, StringComparison.Ordinal);
        Assert.Equal(1, Interlocked.Read(ref counted));
    }

    /// <summary>Returns consecutive frames of a connection, each with four bytes.</summary>
    private static byte[][] CreateFrames(int count)
    {
        var checksum = new FrameChecksum();
        var frames = new byte[count][];
        for (var i = 0; i < count; i++)
        {
            frames[i] = new byte[FrameChecksum.HeaderBytes + 4];
            checksum.Write(frames[i], "1000"u8);
        }

        return frames;
    }

    /// <summary>Sends bytes that end a connection. Returns the delivered bytes, and the reports of damage.</summary>
    private async Task<(long Bytes, int Reports)> ReceiveAsync(byte[] bytes)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync(listener.LocalEndpoint);
        var connection = Open(await listener.AcceptSocketAsync());
        var events = new Listener(int.MaxValue);
        var reports = 0;
        connection.FrameDamaged = _ => reports++;
        connection.ReadHandlerSource.SetResult(events);
        await client.SendAsync(bytes);
        await events.End.WaitAsync(Limit);
        return (events.Bytes, reports);
    }

    private PeerConnection Open(Socket socket)
    {
        var address = new Address("tcp", "test");
        return new PeerConnection(
            socket,
            new NetworkStream(socket, ownsSocket: true),
            address,
            address,
            _closed.Enqueue
        );
    }

    private sealed class Listener(int count) : IHandleEventListener
    {
        private readonly List<byte[]> _received = [];
        private readonly TaskCompletionSource<List<byte[]>> _all = new(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

        private long _bytes;

        public Task<List<byte[]>> All => _all.Task;

        public Task End => _end.Task;

        public long Bytes => Interlocked.Read(ref _bytes);

        public void OnData(ReadOnlySpan<byte> message) => Notify(new InboundPayload(ByteString.CopyFrom(message)));

        public void Notify(IHandleEvent ev)
        {
            if (ev is Disassociated)
            {
                _end.TrySetResult();
            }

            if (ev is not InboundPayload payload)
            {
                return;
            }

            Interlocked.Add(ref _bytes, payload.Payload.Length);
            _received.Add(payload.Payload.ToByteArray());
            if (_received.Count == count)
            {
                _all.SetResult(_received);
            }
        }
    }
}
