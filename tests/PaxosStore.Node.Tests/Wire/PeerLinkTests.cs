using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Messages;
using PaxosStore.Node.Wire;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Wire;

/// <summary>Tests how peers reconnect.</summary>
public sealed class PeerLinkTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(45);
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-links-").FullName;
    private readonly int[] _ports = FreePorts.Take(4);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>
    /// The second peer crashes while the first is connecting to it. The second restarts and opens a new connection, and
    /// only then does the old attempt succeed. Akka.Remote on the first peer has abandoned that connection without
    /// closing it, but the second peer would use it as the active one.
    /// </summary>
    [Fact]
    public async Task A_restarted_peer_receives_messages_after_a_stale_connection_attempt_completes()
    {
        using var toFirst = new DelayingProxy(_ports[0], _ports[1]);
        using var toSecond = new DelayingProxy(_ports[2], _ports[3]);
        await using var first = new Peer(Settings("first", _ports[0], _ports[1], _ports[2]), _directory);
        await using var former = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        await UntilAsync(
            "both peers receive messages",
            () => (first.LastReceived, former.LastReceived) is (not null, not null),
            first.Send,
            former.Send
        );
        toFirst.Hold();
        toSecond.Hold();
        former.Stop();
        await UntilAsync(
            "the second peer stops and the first reconnects",
            () => IsFree(_ports[3]) && toSecond.Waiting > 0,
            first.Send
        );
        toFirst.Pass();
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        first.Reset();
        await UntilAsync("the restarted peer reaches the first", () => first.LastReceived is not null, second.Send);
        toSecond.Pass();
        await UntilAsync("the delayed connection completes", () => toSecond.Answered, first.Send);

        var answered = Stopwatch.GetTimestamp();
        await UntilAsync(
            "the restarted peer still receives messages one second later",
            () =>
                second.LastReceived is { } sentAt
                && Stopwatch.GetElapsedTime(answered, sentAt) > TimeSpan.FromSeconds(1),
            first.Send,
            second.Send
        );
    }

    [Fact]
    public async Task A_peer_replaces_a_connection_that_fell_silent()
    {
        using var toSecond = new DelayingProxy(_ports[2], _ports[3]);
        await using var first = new Peer(Settings("first", _ports[0], _ports[0], _ports[2]), _directory);
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        await UntilAsync("the second peer receives messages", () => second.LastReceived is not null, first.Send);

        toSecond.Silence();

        var silenced = Stopwatch.GetTimestamp();
        await UntilAsync("messages arrive again", () => second.LastReceived > silenced, first.Send);
    }

    [Fact]
    public async Task A_peer_leaves_another_node_that_a_stale_name_led_to()
    {
        using var toSecond = new DelayingProxy(_ports[2], _ports[1]);
        await using var stranger = new Peer(Settings("stranger", _ports[1], _ports[1], _ports[3]), _directory);
        await using var first = new Peer(Settings("first", _ports[0], _ports[0], _ports[2]), _directory);
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        toSecond.Hold();
        await UntilAsync("the first peer connects", () => toSecond.Waiting > 0, first.Send);
        toSecond.Pass();
        await UntilAsync("the stranger answers", () => toSecond.Answered, first.Send);

        toSecond.Port = _ports[3];

        await UntilAsync("the second peer receives messages", () => second.LastReceived is not null, first.Send);
    }

    private static NodeSettings Settings(string name, int advertised, int port, int other) =>
        NodeSettings.FromConfig(
            ConfigurationFactory.ParseString(
                $$"""
                akka.loglevel = OFF
                paxosstore {
                  name = "{{name}}"
                  listen-peer-urls = "http://127.0.0.1:{{port}}"
                  initial-advertise-peer-urls = "http://127.0.0.1:{{advertised}}"
                  initial-cluster = "{{name}}=http://127.0.0.1:{{advertised}},other=http://127.0.0.1:{{other}}"
                }
                """
            )
        );

    private static bool IsFree(int port)
    {
        using var listener = new TcpListener(IPAddress.Loopback, port);
        try
        {
            listener.Start();
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }

    private static Task UntilAsync(string what, Func<bool> condition, params Action[] meanwhile) =>
        Poll.UntilAsync(
            what,
            () =>
            {
                if (condition())
                {
                    return true;
                }

                Array.ForEach(meanwhile, action => action());
                return false;
            },
            Limit
        );

    /// <summary>
    /// One end of the link: an actor system with a node's configuration that records the last timestamp it received.
    /// </summary>
    private sealed class Peer : IAsyncDisposable
    {
        private readonly ActorSystem _system;
        private readonly IActorRef _other;
        private Probe? _lastReceived;

        public Peer(NodeSettings settings, string directory)
        {
            _system = AkkaConfig.Start(
                settings with
                {
                    DataDirectory = Path.Combine(directory, settings.Name),
                },
                NullLogger.Instance
            );
            _system.ActorOf(Props.Create(() => new Receiver(this)), "receiver");
            var url = settings.InitialCluster["other"];
            _other = ((ExtendedActorSystem)_system).Provider.ResolveActorRef(
                $"akka.tcp://{AkkaNames.SystemName}@{url.Host}:{url.Port}/user/receiver"
            );
        }

        /// <summary>Gets the <c>Stopwatch</c> timestamp in the most recent message.</summary>
        public long? LastReceived => Volatile.Read(ref _lastReceived)?.Number;

        public void Reset() => Volatile.Write(ref _lastReceived, null);

        public void Send() =>
            _other.Tell(new PeerMessage(1, new NodeId(1), new Probe(Stopwatch.GetTimestamp())), ActorRefs.NoSender);

        public void Stop() => _ = _system.Terminate();

        public async ValueTask DisposeAsync() => await _system.Terminate();

        private sealed class Receiver : ReceiveActor
        {
            public Receiver(Peer peer) =>
                Receive<PeerMessage>(m => Volatile.Write(ref peer._lastReceived, (Probe)m.Message));
        }
    }

    /// <summary>
    /// A TCP proxy in front of a peer. <c>Hold</c> closes existing connections and delays new ones until <c>Pass</c> is
    /// called.
    /// </summary>
    private sealed class DelayingProxy : IDisposable
    {
        private readonly TcpListener _listener;
        private readonly Lock _gate = new();
        private readonly List<Socket> _open = [];
        private readonly ConcurrentBag<Socket> _silent = [];
        private TaskCompletionSource _pass = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _waiting;
        private int _answered;

        public DelayingProxy(int advertised, int port)
        {
            Port = port;
            _pass.SetResult();
            _listener = new TcpListener(IPAddress.Loopback, advertised);
            _listener.Start();
            _ = AcceptAsync();
        }

        /// <summary>Gets or sets the port that new connections lead to.</summary>
        public int Port { get; set; }

        /// <summary>Gets the number of connections that were delayed.</summary>
        public int Waiting => Volatile.Read(ref _waiting);

        /// <summary>Gets whether the first delayed connection has received a response.</summary>
        public bool Answered => Volatile.Read(ref _answered) == 1;

        public void Hold()
        {
            lock (_gate)
            {
                _pass = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

                // Send FIN, as the operating system does for a killed process. Akka.Remote treats a reset as a planned
                // shutdown.
                foreach (var socket in _open.Where(s => s.Connected))
                {
                    socket.Shutdown(SocketShutdown.Send);
                }

                _open.Clear();
            }
        }

        /// <summary>Drops all further bytes of the existing connections.</summary>
        public void Silence()
        {
            lock (_gate)
            {
                _open.ForEach(_silent.Add);
            }
        }

        public void Pass() => _pass.TrySetResult();

        public void Dispose()
        {
            _listener.Stop();
            lock (_gate)
            {
                _open.ForEach(s => s.Dispose());
            }
        }

        private async Task AcceptAsync()
        {
            while (true)
            {
                Socket incoming;
                try
                {
                    incoming = await _listener.AcceptSocketAsync();
                }
                catch (Exception e) when (e is SocketException or ObjectDisposedException)
                {
                    return; // the test is over
                }

                _ = ForwardAsync(incoming);
            }
        }

        private async Task ForwardAsync(Socket incoming)
        {
            using var outgoing = new Socket(SocketType.Stream, ProtocolType.Tcp);
            using var ended = incoming;
            Task pass;
            lock (_gate)
            {
                _open.AddRange([incoming, outgoing]);
                pass = _pass.Task;
            }

            var first = !pass.IsCompleted && Interlocked.Increment(ref _waiting) == 1;
            await pass;
            try
            {
                await outgoing.ConnectAsync(IPAddress.Loopback, Port);
                await Task.WhenAny(PumpAsync(incoming, outgoing, () => { }), PumpAsync(outgoing, incoming, () =>
                    {
                        if (first)
                        {
                            Volatile.Write(ref _answered, 1);
                        }
                    }));
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // The peer is down, or the proxy closed the connection. The caller sees a closed connection.
            }
        }

        private async Task PumpAsync(Socket from, Socket to, Action passed)
        {
            var buffer = new byte[65536];
            try
            {
                while (await from.ReceiveAsync(buffer) is > 0 and var count)
                {
                    if (!_silent.Contains(from))
                    {
                        await to.SendAsync(buffer.AsMemory(0, count));
                        passed();
                    }
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // The connection has ended; the reason does not matter.
            }
        }
    }
}
