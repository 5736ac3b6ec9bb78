using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Remote.Transport;
using Google.Protobuf;
using PaxosStore.Node.Transport;

namespace PaxosStore.Node.Tests.Wire;

/// <summary>A peer connection delivers messages intact and in order, and never blocks the sender.</summary>
public sealed class PeerConnectionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private readonly PeerConnection _here;
    private readonly PeerConnection _there;
    private readonly TaskCompletionSource<PeerConnection> _closed = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );

    public PeerConnectionTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var caller = new Socket(SocketType.Stream, ProtocolType.Tcp);
        caller.Connect(listener.LocalEndpoint);
        _here = Open(caller);
        _there = Open(listener.AcceptSocket());
    }

    public void Dispose()
    {
        _here.Close();
        _there.Close();
    }

    [Fact]
    public async Task Messages_of_several_threads_arrive_whole_and_in_the_order_of_each()
    {
        const int threads = 4,
            messages = 2_000;
        var listener = new Listener(threads * messages);
        _there.ReadHandlerSource.SetResult(listener);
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
                            while (!_here.Write(ByteString.CopyFrom(message)))
                            {
                                Thread.Yield();
                            }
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

    [Fact]
    public async Task A_peer_that_reads_nothing_costs_the_sender_a_bound_of_memory_and_never_holds_it_up()
    {
        var message = ByteString.CopyFrom(new byte[50_000]);
        var sent = await Task.Run(() => Enumerable.Range(0, 10_000).TakeWhile(_ => _here.Write(message)).Count())
            .WaitAsync(Limit);
        Assert.InRange(sent, 100, 9_999);
    }

    [Fact]
    public async Task Both_sides_hear_of_the_end()
    {
        var listener = new Listener(1);
        _there.ReadHandlerSource.SetResult(listener);
        _here.Close();
        await listener.End.WaitAsync(Limit);
        Assert.False(_here.Write(ByteString.Empty));
        Assert.Same(_here, await _closed.Task.WaitAsync(Limit));
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(PeerConnection.MaxFrameBytes + 1)]
    public async Task What_is_no_frame_ends_the_connection(int length)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var stranger = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await stranger.ConnectAsync(listener.LocalEndpoint);
        var connection = Open(await listener.AcceptSocketAsync());
        var heard = new Listener(1);
        connection.ReadHandlerSource.SetResult(heard);
        await stranger.SendAsync(BitConverter.GetBytes(length));
        await heard.End.WaitAsync(Limit);
    }

    private PeerConnection Open(Socket socket)
    {
        var address = new Address("tcp", "test");
        return new PeerConnection(socket, new NetworkStream(socket, ownsSocket: true), address, address, c =>
            _closed.TrySetResult(c)
        );
    }

    private sealed class Listener(int count) : IHandleEventListener
    {
        private readonly List<byte[]> _received = [];
        private readonly TaskCompletionSource<List<byte[]>> _all = new(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<List<byte[]>> All => _all.Task;

        public Task End => _end.Task;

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

            _received.Add(payload.Payload.ToByteArray());
            if (_received.Count == count)
            {
                _all.SetResult(_received);
            }
        }
    }
}
