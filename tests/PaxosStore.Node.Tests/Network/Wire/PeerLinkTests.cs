using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Network.Wire;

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
        using var toFirst = new FaultyLink(UrlOf(_ports[1]), _ports[0]);
        using var toSecond = new FaultyLink(UrlOf(_ports[3]), _ports[2]);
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
            () => IsFree(_ports[3]) && toSecond.HasHeld,
            first.Send
        );
        toFirst.Pass();
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        first.Reset();
        await UntilAsync("the restarted peer reaches the first", () => first.LastReceived is not null, second.Send);
        toSecond.Pass();
        await UntilAsync("the delayed connection completes", () => toSecond.IsHeldAnswered, first.Send);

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
    [Trait("Suite", "Long")]
    public async Task A_peer_replaces_a_connection_that_fell_silent()
    {
        using var toSecond = new FaultyLink(UrlOf(_ports[3]), _ports[2]);
        await using var first = new Peer(Settings("first", _ports[0], _ports[0], _ports[2]), _directory);
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        await UntilAsync("the second peer receives messages", () => second.LastReceived is not null, first.Send);

        toSecond.Silence();

        var silenced = Stopwatch.GetTimestamp();
        await UntilAsync("messages arrive again", () => second.LastReceived > silenced, first.Send);
    }

    [Fact]
    public async Task A_peer_leaves_another_member_that_a_stale_name_led_to()
    {
        using var toSecond = new FaultyLink(UrlOf(_ports[1]), _ports[2]);
        await using var stranger = new Peer(Settings("stranger", _ports[1], _ports[1], _ports[3]), _directory);
        await using var first = new Peer(Settings("first", _ports[0], _ports[0], _ports[2]), _directory);
        await using var second = new Peer(Settings("second", _ports[2], _ports[3], _ports[0]), _directory);
        toSecond.Hold();
        await UntilAsync("the first peer connects", () => toSecond.HasHeld, first.Send);
        toSecond.Pass();
        await UntilAsync("the stranger answers", () => toSecond.IsHeldAnswered, first.Send);

        toSecond.Server = UrlOf(_ports[3]);

        await UntilAsync("the second peer receives messages", () => second.LastReceived is not null, first.Send);
    }

    private static MemberSettings Settings(string name, int advertised, int port, int other) =>
        MemberSettings.FromConfig(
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

    private static Uri UrlOf(int port) => new($"http://127.0.0.1:{port}");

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
    /// One end of the link: an actor system with a member's configuration that records the last timestamp it received.
    /// </summary>
    private sealed class Peer : IAsyncDisposable
    {
        private readonly ActorSystem _system;
        private readonly IActorRef _other;
        private Probe? _lastReceived;

        public Peer(MemberSettings settings, string directory)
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
            _other.Tell(new PeerMessage(1, new MemberId(1), new Probe(Stopwatch.GetTimestamp())), ActorRefs.NoSender);

        public void Stop() => _ = _system.Terminate();

        public async ValueTask DisposeAsync() => await _system.Terminate();

        private sealed class Receiver : ReceiveActor
        {
            public Receiver(Peer peer) =>
                Receive<PeerMessage>(m => Volatile.Write(ref peer._lastReceived, (Probe)m.Message));
        }
    }
}
