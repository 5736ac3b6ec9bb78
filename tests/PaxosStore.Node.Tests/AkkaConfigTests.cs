using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests;

/// <summary>The compiler does not check the names in <c>akka.conf</c>.</summary>
public sealed class AkkaConfigTests
{
    public static TheoryData<string> InlineActors =>
        [
            AkkaNames.FacadeActor,
            AkkaNames.StoreInbox,
            Routes.GetActorName(Role.Proposer),
            Routes.GetActorName(Role.Acceptor),
        ];

    [Theory]
    [MemberData(nameof(InlineActors))]
    public void The_resource_deploys_an_actor_under_its_name(string name)
    {
        var deployments = AkkaConfig.For(TestMember.Settings()).GetConfig("akka.actor.deployment");

        var path = $"/{AkkaNames.RootActor}/{name}";
        Assert.Equal("akka.inline", deployments.GetString($"\"{path}\".dispatcher"));
    }

    [Theory]
    [InlineData("akka.actor.provider = local", "need Akka.Remote")]
    [InlineData("akka.actor.provider = cluster", "no Akka cluster")]
    [InlineData("akka.remote.enabled-transports = [akka.remote.dot-netty.tcp]", "a transport of their own")]
    [InlineData("akka.remote.enabled-transports = [akka.remote.peers, my.udp]", "a transport of their own")]
    [InlineData("akka.remote.enabled-transports = []", "a transport of their own")]
    [InlineData("akka.remote.dot-netty.tcp.enable-ssl = true", "peer-cert-file")]
    [InlineData("akka.remote.artery.enabled = on", "a transport of their own")]
    [InlineData("akka.remote.peers.enable-ssl = true", "peer-cert-file")]
    [InlineData("akka.remote.peers.transport-class = Other", "a transport of their own")]
    [InlineData("akka.remote.peers.applied-adapters = [gremlin]", "past any adapter")]
    [InlineData("akka.remote.peers.port = 1", "peer URL on which the member listens")]
    [InlineData("akka.remote.peers.public-hostname = other", "advertised peer URL")]
    [InlineData("akka.remote.use-passive-connections = on", "at the same time")]
    [InlineData("akka.remote.handshake-timeout = 0s", "above zero")]
    [InlineData("akka.remote.transport-failure-detector.heartbeat-interval = soon", "above zero")]
    [InlineData("akka.actor.serializers.paxosstore = Other", "their own format")]
    [InlineData(
        "akka.actor.serialization-bindings { \"PaxosStore.Node.Network.Wire.PeerMessage, PaxosStore.Node\" = json }",
        "their own format"
    )]
    [InlineData("akka.actor.serialize-creators = on", "stay in the process")]
    [InlineData("akka.actor.deployment { /paxosstore/acceptor { remote = \"akka.tcp://x@h:1\" } }", "one actor")]
    [InlineData("akka.actor.deployment { \"/paxosstore/*\" { router = round-robin-pool } }", "one actor")]
    [InlineData("akka.persistence.journal.plugin = akka.persistence.journal.inmem", "storage-connection")]
    [InlineData("akka.persistence.journal.files.class = Akka.Persistence.Journal.MemoryJournal", "durable")]
    [InlineData("akka.persistence.journal.sql.class = Akka.Persistence.Sql.Journal.SqlWriteJournal", "durable")]
    public void A_setting_that_cannot_work_is_refused_before_any_file_is_written(string hocon, string reason)
    {
        var directory = Path.Combine(Path.GetTempPath(), $"paxosstore-{Guid.NewGuid():N}");
        var settings = With(hocon) with { DataDirectory = directory };

        var error = Assert.Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance));

        Assert.StartsWith("akka.", error.Message, StringComparison.Ordinal);
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(directory));
    }

    [Theory]
    [InlineData("akka.actor.provider = remote")]
    [InlineData("akka.actor.provider = \"Akka.Remote.RemoteActorRefProvider, Akka.Remote\"")]
    [InlineData("akka.remote.enabled-transports = [\"akka.remote.peers\"]")]
    [InlineData("akka.remote.peers.applied-adapters = []")]
    [InlineData("akka.remote.use-passive-connections = false")]
    [InlineData("akka.remote.handshake-timeout = 20s")]
    [InlineData("akka.actor.deployment { /workers { router = round-robin-pool } }")]
    public void A_setting_that_works_is_accepted(string hocon) => AkkaConfig.Check(With(hocon));

    [Fact]
    public async Task A_setting_that_Akka_rejects_is_reported_with_its_reason()
    {
        await using var cluster = new InProcessCluster();
        var overrides = With("akka.remote.use-dispatcher = missing").AkkaOverrides;

        var error = Assert.Throws<MemberStartupException>(() =>
            cluster.Start("a", ["a"], adjust: settings => settings with { AkkaOverrides = overrides })
        );

        Assert.Contains("missing", error.Message, StringComparison.Ordinal);
        Assert.Contains("the section 'akka'", error.Message, StringComparison.Ordinal);
    }

    private static MemberSettings With(string hocon) =>
        TestMember.Settings() with
        {
            AkkaOverrides = Akka.Configuration.ConfigurationFactory.ParseString(hocon),
        };
}
