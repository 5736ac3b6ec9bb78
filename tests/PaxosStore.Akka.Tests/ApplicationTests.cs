using System.Net.Sockets;
using System.Text;
using Akka.Cluster.Hosting;
using Akka.Cluster.Hosting.SBR;
using Akka.Configuration;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Akka.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.AkkaNet.Tests.Support;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests;

/// <summary>Tests that an application can add PaxosStore without changing its other Akka settings.</summary>
public sealed class ApplicationTests : StoreTestKit
{
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task One_line_adds_the_store_to_a_cluster_with_its_own_serializers_and_default_downing(bool isStrict)
    {
        using var first = await StartHostAsync(akka => ConfigureShop(akka, isStrict).WithPaxosStore(Server.Endpoint));
        using var second = await StartHostAsync(akka => ConfigureShop(akka, isStrict).WithPaxosStore(Server.Endpoint));
        var localSystem = first.Services.GetRequiredService<ActorSystem>();
        var remoteSystem = second.Services.GetRequiredService<ActorSystem>();
        var address = AkkaCluster.Get(remoteSystem).SelfAddress;
        await AkkaCluster.Get(remoteSystem).JoinAsync(address).WaitAsync(MaxWait);
        await AkkaCluster.Get(localSystem).JoinAsync(address).WaitAsync(MaxWait);

        var orders = CreateTestProbe(remoteSystem);
        object applicationMessage = isStrict ? new Invoice("7") : new Order("7");
        localSystem.ActorSelection(orders.Ref.Path.ToStringWithAddress(address)).Tell(applicationMessage);
        await orders.ExpectMsgAsync(applicationMessage, MaxWait);

        var path = second.Services.GetRequiredService<IRequiredActor<PaxosStoreFacade>>().ActorRef.Path;
        var facade = await localSystem.ActorSelection(path.ToStringWithAddress(address)).ResolveOne(MaxWait);
        await AssertRemoteRequestsWorkAsync(facade);
        await AssertRemotePagesFitAsync(facade);
        await AssertRemoteSubscriptionWorksAsync(localSystem, facade);
        await Task.WhenAll(first.StopAsync(), second.StopAsync());
    }

    [Fact]
    public async Task WithPaxosStore_adds_only_its_own_settings()
    {
        using var without = await StartHostAsync(_ => { });
        using var with = await StartHostAsync(akka => akka.WithPaxosStore(Server.Endpoint));

        var difference = SettingsOf(with).ToHashSet();
        difference.SymmetricExceptWith(SettingsOf(without));

        Assert.NotEmpty(difference);
        Assert.All(difference, setting => Assert.Contains("paxos-store", setting));
    }

    [Fact]
    public async Task Without_endpoints_the_client_comes_from_dependency_injection()
    {
        using var host = await StartHostAsync(akka => akka.WithPaxosStore(), Link);
        Assert.Same(Link, PaxosStoreExtension.Get(host.Services.GetRequiredService<ActorSystem>()).Client);
    }

    [Fact]
    public void Without_a_client_the_error_names_the_missing_setting()
    {
        var error = Assert.Throws<ConfigurationException>(() => PaxosStoreExtension.Get(Sys));
        Assert.Contains("akka.paxos-store.endpoints", error.Message);
    }

    [Fact]
    public async Task A_host_does_not_start_if_another_resolver_replaces_the_downing_provider()
    {
        var options = new ClusterOptions { SplitBrainResolver = new KeepMajorityOption() };
        var error = await Assert.ThrowsAnyAsync<Exception>(() =>
            StartHostAsync(akka => akka.WithPaxosDowning().WithRemoting("127.0.0.1", 0).WithClustering(options), Link)
        );
        Assert.Contains("SplitBrainResolver", error.Message);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_downing_provider_leaves_passive_connections_on_if_the_application_asks_for_them(bool isFirst)
    {
        const string setting = "akka.remote.use-passive-connections";
        using var host = await StartHostAsync(
            akka =>
            {
                akka.AddHocon(isFirst ? $"{setting} = on" : "", HoconAddMode.Prepend);
                akka.WithRemoting("127.0.0.1", 0).WithClustering().WithPaxosDowning();
                akka.AddHocon(isFirst ? "" : $"{setting} = on", HoconAddMode.Prepend);
            },
            Link
        );

        Assert.True(host.Services.GetRequiredService<ActorSystem>().Settings.Config.GetBoolean(setting));
        await host.StopAsync();
    }

    /// <summary>
    /// The seed node calls a restarted node, and gives that connection up because the node calls it at the same time.
    /// The handshake of the abandoned connection arrives last.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_node_joins_although_the_handshake_of_an_abandoned_connection_arrives_late()
    {
        var (port, publicPort) = (FreePorts.One(), FreePorts.One());
        var handshake = new TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var proxy = new TcpProxy(publicPort, KeepFirstHandshakeAsync);
        using var seedHost = await StartNodeAsync(akka => akka.WithRemoting("127.0.0.1", 0));
        using var nodeHost = await StartNodeAsync(akka =>
            akka.WithRemoting("127.0.0.1", port, "127.0.0.1", publicPort)
        );
        var seed = AkkaCluster.Get(seedHost.Services.GetRequiredService<ActorSystem>());
        var node = AkkaCluster.Get(nodeHost.Services.GetRequiredService<ActorSystem>());
        await seed.JoinAsync(seed.SelfAddress).WaitAsync(MaxWait);

        seed.System.ActorSelection($"{node.SelfAddress}/user").Tell(new Identify(0));
        var lateHandshake = await handshake.Task.WaitAsync(MaxWait);
        await node.System.ActorSelection($"{seed.SelfAddress}/user").ResolveOne(MaxWait);
        using (var abandoned = new TcpClient("127.0.0.1", port))
        {
            await abandoned.GetStream().WriteAsync(lateHandshake);
            await abandoned.GetStream().ReadExactlyAsync(new byte[1]).AsTask().WaitAsync(MaxWait);
        }

        await node.JoinSeedNodesAsync([seed.SelfAddress]).WaitAsync(MaxWait);
        await Task.WhenAll(seedHost.StopAsync(), nodeHost.StopAsync());

        Task<IHost> StartNodeAsync(Func<AkkaConfigurationBuilder, AkkaConfigurationBuilder> addRemoting) =>
            StartHostAsync(akka => addRemoting(akka).WithClustering().WithPaxosDowning(), Link);

        async Task KeepFirstHandshakeAsync(TcpProxy.Connection connection)
        {
            await connection.ConnectAsync("127.0.0.1", port);
            await connection.RelayAsync(chunkBytes: 4096, maxChunks: 1, ForwardAsync);

            async Task ForwardAsync(TcpProxy.Chunk chunk)
            {
                if (handshake.TrySetResult(chunk.Bytes))
                {
                    connection.Close(reset: false);
                    return;
                }

                await connection.SendAsync(chunk);
            }
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_downing_provider_names_a_damaged_record_and_goes_on_when_it_is_deleted()
    {
        const string key = "akka/clusters/My-Shop/roster";
        await Store.PutAsync(key, "{}");
        Link.Cut();
        var system = StartSystem(
            $"""
            akka.loglevel = WARNING
            akka.loggers = ["Akka.Event.TraceLogger, Akka"]
            akka.actor.provider = cluster
            akka.remote.dot-netty.tcp.hostname = 127.0.0.1
            akka.remote.dot-netty.tcp.port = 0
            akka.cluster.downing-provider-class = "{PaxosDowningProvider.ClassName}"
            """
        );
        var probe = CreateTestProbe(system);
        system.EventStream.Subscribe(probe, typeof(Akka.Event.Warning));
        Link.Heal();
        await probe.FishForMessageAsync<Akka.Event.Warning>(warning => $"{warning.Message}".Contains("Delete it"));

        await Store.DeleteAsync(key);
        var cluster = AkkaCluster.Get(system);
        cluster.Join(cluster.SelfAddress);
        await EventuallyAsync(async () =>
            await Store.GetStringAsync(key) is { } roster && roster.Contains($"#{cluster.SelfUniqueAddress.Uid}\"]")
        );
    }

    [Fact]
    public async Task The_facade_has_the_rights_of_its_user()
    {
        await Store.Auth.AddUserAsync("root", "secret");
        await Store.Auth.GrantRoleAsync("root", "root");
        await Store.Auth.AddUserAsync("guest", "secret");
        await Store.Auth.EnableAsync();
        var options = new PaxosStoreClientOptions
        {
            Endpoints = [Server.Endpoint],
            User = "root",
            Password = "secret",
        };
        using var root = await StartHostAsync(akka => akka.WithPaxosStore(options));
        using var guest = ActorSystem.Create(
            "shop",
            $$"""
            akka.paxos-store {
              endpoints = ["{{Server.Endpoint}}"]
              user = guest
              password = secret
            }
            """
        );
        var put = new Put("key", "value");

        await root.Services.GetRequiredService<ActorRegistry>().Get<PaxosStoreFacade>().AskAsync(put);
        var error = await Assert.ThrowsAsync<PaxosStoreException>(() =>
            PaxosStoreExtension.Get(guest).Facade.AskAsync(put)
        );

        Assert.Equal(StoreError.PermissionDenied, error.Error);
    }

    [Fact]
    public void The_wire_format_is_stable_and_tolerates_new_fields()
    {
        var serialization = StartSystem().Serialization;
        var json = """{"Transaction":{"OnSuccess":[{"$type":"PutOperation","Key":"YQ==","Value":"Yg=="}]},"Later":1}""";
        var txn = Assert.IsType<Txn>(serialization.Deserialize(Encoding.UTF8.GetBytes(json), 4711, "Txn"));
        Assert.Equal(Operation.Put("a", "b"), Assert.Single(txn.Transaction.OnSuccess));
    }

    private static AkkaConfigurationBuilder ConfigureShop(AkkaConfigurationBuilder akka, bool isStrict) =>
        akka.WithRemoting("127.0.0.1", 0)
            .WithClustering()
            .WithCustomSerializer("invoices", [typeof(Invoice)], system => new InvoiceSerializer(system))
            .WithStrictSerialization(isStrict);

    private static async Task<IHost> StartHostAsync(
        Action<AkkaConfigurationBuilder> configure,
        IPaxosStoreClient? client = null
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        if (client is not null)
        {
            builder.Services.AddSingleton(client);
        }

        builder.Services.AddAkka("shop", akka => configure(akka.AddHocon("akka.loglevel = OFF", HoconAddMode.Append)));
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private static IEnumerable<string> SettingsOf(IHost host)
    {
        return Flatten("", host.Services.GetRequiredService<ActorSystem>().Settings.Config.Root);

        static IEnumerable<string> Flatten(string path, Akka.Configuration.Hocon.HoconValue value) =>
            value.IsObject()
                ? value.GetObject().Items.SelectMany(item => Flatten($"{path}.{item.Key}", item.Value))
                : [$"{path} = {value}"];
    }

    private async Task AssertRemoteRequestsWorkAsync(IActorRef facade)
    {
        Bytes binary = new byte[] { 0, 0xFF, 0x80 };
        var put = await facade.AskAsync(new Put("a", binary));
        Assert.Equal(binary, (await facade.AskAsync(new Get("a"))).Entry?.Value);
        Assert.True((await facade.AskAsync(new CompareAndSet("a", put.Revision, "2"))).Succeeded);

        var transaction = Transaction
            .If(Condition.Value("a", "2"), Condition.Missing("b"))
            .Then(Operation.Put("b", ""), Operation.Get(KeyRange.Prefix("a")), Operation.Delete("c"));
        var txn = await facade.AskAsync(new Txn(transaction));
        Assert.Equal(await Store.GetAsync("a"), Assert.Single(Assert.IsType<RangeResult>(txn.Results[1]).Entries));
        Assert.Equal(2, (await facade.AskAsync(new Delete(new KeyRange("a", "c")))).Deleted);

        var brief = await facade.AskAsync(new Put("brief", "") { TimeToLive = TimeSpan.FromHours(1) });
        Assert.True((await facade.AskAsync(new Renew("brief", brief.Revision))).Renewed);

        await Store.PutAsync("large", new byte[200_000]);
        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => facade.AskAsync(new Get("large")));
        Assert.Contains("maximum-frame-size", error.Message);
    }

    /// <summary>A hundred values of 1 kB, the default page, exceed Akka's default frame size.</summary>
    private async Task AssertRemotePagesFitAsync(IActorRef facade)
    {
        string[] keys = [.. Enumerable.Range(100, 120).Select(number => $"page/{number}")];
        await Store.CommitAsync(Transaction.Of([.. keys.Select(key => Operation.Put(key, new byte[1024]))]));

        List<string> listed = [];
        for (var request = new ListEntries(KeyRange.Prefix("page/")); request is not null; )
        {
            var page = await facade.AskAsync(request);
            listed.AddRange(page.Entries.Select(entry => $"{entry.Key}"));
            request = page.Next;
            await Store.DeleteAsync(keys[^1]);
        }

        Assert.Equal(keys, listed);
        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => facade.AskAsync(new ListEntries("large")));
        Assert.Contains("maximum-frame-size", error.Message);
    }

    private async Task AssertRemoteSubscriptionWorksAsync(ActorSystem system, IActorRef facade)
    {
        var probe = CreateTestProbe(system);
        probe.Send(facade, new Subscribe("job") { CorrelationId = "tag" });
        await probe.ExpectMsgAsync<Subscribed>(MaxWait);
        var subscription = await probe.WatchAsync(probe.LastSender);
        await Store.PutAsync("job", "1");
        await Store.DeleteAsync("job");
        foreach (var kind in (WatchEventKind[])[WatchEventKind.Put, WatchEventKind.Delete])
        {
            var change = await probe.ExpectMsgAsync<Changed>(MaxWait);
            Assert.Equal(kind, change.Kind);
            Assert.Equal("tag", change.CorrelationId);
            probe.Reply(new Ack());
        }

        probe.Send(facade, new Unsubscribe("job"));
        await probe.ExpectTerminatedAsync(subscription, MaxWait);
    }

    public sealed record Order(string Id);

    private sealed record Invoice(string Id);

    private sealed class InvoiceSerializer(ExtendedActorSystem system) : Serializer(system)
    {
        public override int Identifier => 1001;

        public override bool IncludeManifest => false;

        public override byte[] ToBinary(object obj) => Encoding.UTF8.GetBytes(((Invoice)obj).Id);

        public override object FromBinary(byte[] bytes, Type type) => new Invoice(Encoding.UTF8.GetString(bytes));
    }
}
