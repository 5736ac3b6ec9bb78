using System.Collections.Concurrent;
using System.IO.Compression;
using System.Net.Sockets;
using System.Text;
using Akka.Actor;
using Akka.Event;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Network.Transport;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Tests.Actors;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>
/// Replays the bytes that a leader of each feature level has sent to a new member. Never replace the recording of a
/// frozen level.
/// </summary>
/// <remarks>
/// <see cref="GoldenBytesTests"/> pins single messages. A rolling upgrade also needs what lies around them: the
/// preface, the frames, Akka.Remote's handshake and envelope, and the names of the actors.
/// </remarks>
public sealed class RecordedConnectionTests
{
    private const string DeadLetters = "dead-letters";

    // Akka.Remote drops messages for any address but its own, so a replay advertises that of the recording.
    private static readonly Uri ReceiverUrl = new("http://127.0.0.1:2480");

    // Too large for Akka.Remote, so it travels in pieces through the data queue.
    private static readonly string LargeValue = new('v', 100_000);
    private static readonly string Fixtures = Path.Combine(Repository.Root, "tests/PaxosStore.Node.Tests/Fixtures");

    private readonly ConcurrentQueue<(string Actor, object Message)> _received = new();

    public static TheoryData<int> Levels => [.. Enumerable.Range(FeatureLevel.Initial, FeatureLevel.Frozen)];

    [Theory]
    [MemberData(nameof(Levels))]
    public async Task The_messages_of_a_recorded_leader_reach_their_actors(int level)
    {
        var fixture = Path.Combine(Fixtures, $"level-{level}.connection.gz");
        if (level == FeatureLevel.Latest && !File.Exists(fixture))
        {
            await RecordAsync(fixture);
            Assert.Fail($"The latest level had no recording. Commit {fixture}.");
        }

        var listenUrl = new Uri($"http://127.0.0.1:{FreePorts.One()}");
        using var system = await StartReceiverAsync(listenUrl);
        using var leader = new TcpClient(listenUrl.Host, listenUrl.Port);
        await using var recording = new GZipStream(File.OpenRead(fixture), CompressionMode.Decompress);
        await recording.CopyToAsync(leader.GetStream());

        await ExpectAsync<SnapshotPiece>(Routes.GetActorName(Role.Learner), _ => true);
        await ExpectAsync<ReadBarrier>(Routes.GetActorName(Role.Acceptor), _ => true);
        await ExpectAsync<Accept>(Routes.GetActorName(Role.Acceptor), accept => Holds(accept, "small value"));
        await ExpectAsync<Accept>(Routes.GetActorName(Role.Acceptor), accept => Holds(accept, LargeValue));
        await ExpectAsync<StatusRequest>(AkkaNames.StatusActor, _ => true);

        // A reply is addressed to the very instance of the actor that has asked, which does not exist here.
        await ExpectAsync<StatusReply>(DeadLetters, reply =>
            MemberStatus.TryDecode(reply.Status.Span) is { Name: "leader", LeaderId: not 0 } status
            && status.SupportedLevel == level
        );
    }

    [Fact]
    public void The_actors_that_the_recording_does_not_reach_keep_their_names()
    {
        Assert.Equal("proposer", Routes.GetActorName(Role.Proposer));
        Assert.Equal("kv", Routes.GetActorName(Role.Facade));
    }

    private static bool Holds(Accept accept, string text) =>
        accept
            .Values.SelectMany(value => value.Commands)
            .Any(command => command.Span.IndexOf(Encoding.UTF8.GetBytes(text)) >= 0);

    private static async Task RecordAsync(string fixture)
    {
        await using var cluster = await InProcessCluster.FormAsync("snapshot-count = 50", "leader");
        await cluster.FillUntilTruncatedAsync("leader");
        var listenUrl = new Uri($"http://127.0.0.1:{FreePorts.One()}");
        var connections = new ConcurrentQueue<ConcurrentQueue<TcpProxy.Chunk>>();
        using var proxy = new TcpProxy(ReceiverUrl.Port, async connection =>
        {
            var chunks = new ConcurrentQueue<TcpProxy.Chunk>();
            connections.Enqueue(chunks);
            await connection.ConnectAsync(listenUrl.Host, listenUrl.Port);
            await connection.RelayAsync(chunkBytes: 8192, maxChunks: 1, chunk =>
            {
                chunks.Enqueue(chunk);
                return connection.SendAsync(chunk);
            });
        });
        cluster.SetPeerUrl("new", ReceiverUrl.OriginalString);
        await cluster["leader"].Admin.AddMemberAsync(cluster.PeerUrl("new"), false, cluster.End);
        cluster.Start("new", ["leader", "new"], existing: true, settings =>
            settings with
            {
                ListenPeerUrl = listenUrl,
            }
        );
        await cluster.VotesAsync("new", voters: 2);
        await cluster.PutAsync("leader", "small", "small value");
        await cluster.PutAsync("leader", "large", LargeValue);
        await cluster.EqualDigestsAsync();

        // The short connections are greetings and liveness checks.
        var sent = connections.MaxBy(chunks => chunks.Count)!.Where(chunk => !chunk.IsAnswer);
        Directory.CreateDirectory(Fixtures);
        await using var recording = new GZipStream(File.Create(fixture), CompressionLevel.SmallestSize);
        await recording.WriteAsync(sent.SelectMany(chunk => chunk.Bytes).ToArray());
    }

    /// <summary>Starts a member's transport, with a <see cref="Collector"/> in the place of each actor.</summary>
    private async Task<ActorSystem> StartReceiverAsync(Uri listenUrl)
    {
        using var bench = new ActorBench();
        var context = bench.Member;
        var settings = context.Settings with { ListenPeerUrl = listenUrl, AdvertisePeerUrl = ReceiverUrl };
        var system = AkkaConfig.Start(
            settings,
            NullLogger.Instance,
            links: new PeerLinks(context, NullLogger.Instance)
        );
        var collector = Props.Create(() => new Collector(this));
        system.ActorOf(collector, AkkaNames.StatusActor);
        system.EventStream.Subscribe(system.ActorOf(collector, DeadLetters), typeof(DeadLetter));
        var root = system.ActorOf(collector, AkkaNames.RootActor);
        foreach (var role in Enum.GetValues<Role>())
        {
            context.Routes.Register(role, await root.Ask<IActorRef>(role));
        }

        return system;
    }

    private Task ExpectAsync<T>(string actor, Func<T, bool> matches) =>
        Poll.UntilAsync($"{actor} receives the recorded {typeof(T).Name}", () =>
            _received.Any(entry => entry.Actor == actor && entry.Message is T message && matches(message))
        );

    private sealed class Collector : ReceiveActor
    {
        public Collector(RecordedConnectionTests test)
        {
            Receive<Role>(role => Sender.Tell(Context.ActorOf(Context.Props, Routes.GetActorName(role))));
            Receive<DeadLetter>(letter => letter.Message is PeerMessage, letter => Self.Tell(letter.Message));
            Receive<PeerMessage>(message => test._received.Enqueue((Self.Path.Name, message.Message)));
        }
    }
}
