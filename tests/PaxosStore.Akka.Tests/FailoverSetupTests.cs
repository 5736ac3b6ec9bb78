using System.Diagnostics.Metrics;
using System.Reflection;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Cluster.Tools.Singleton;
using Akka.Configuration;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Tests.Support;
using AkkaCluster = Akka.Cluster.Cluster;
using MemberStatus = Akka.Cluster.MemberStatus;

namespace PaxosStore.AkkaNet.Tests;

/// <summary>Tests what the one call <c>WithPaxosFailover</c> sets up.</summary>
public sealed class FailoverSetupTests : StoreTestKit
{
    private const string Name = "failover";

    private static readonly ClusterSingletonManagerSettings BuiltInCode = new(
        "singleton",
        null,
        TimeSpan.Zero,
        TimeSpan.FromSeconds(1),
        false
    );
    private static readonly KeyRange Sessions = KeyRange.Prefix($"akka/clusters/{Name}/sessions/");

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Singletons_shards_and_coordinators_get_leases_which_the_meter_and_the_health_check_show()
    {
        using var host = await StartAsync(akka =>
            akka.WithPaxosFailover(TimeSpan.FromSeconds(5))
                .WithPaxosHealthCheck()
                .WithSingleton<Holder>("job", Props.Create<Holder>())
                .WithShardRegion<ShardRegion>(
                    "orders",
                    _ => Props.Create<Holder>(),
                    HashCodeMessageExtractor.Create(1, message => message as string),
                    new ShardOptions { StateStoreMode = StateStoreMode.DData }
                )
        );
        var cluster = AkkaCluster.Get(host.Services.GetRequiredService<ActorSystem>());
        var region = host.Services.GetRequiredService<ActorRegistry>().Get<ShardRegion>();
        var health = host.Services.GetRequiredService<HealthCheckService>();
        cluster.Join(cluster.SelfAddress);
        await AwaitLeasesAsync(3, HealthStatus.Healthy);
        var first = (await Store.RangeAsync(Operation.Get(Sessions))).Entries;
        Assert.Contains($"127.0.0.1:{cluster.SelfAddress.Port}#", Assert.Single(first).Key.ToString());

        Link.Cut();
        await AwaitLeasesAsync(0, HealthStatus.Degraded);
        Link.Heal();
        await AwaitLeasesAsync(3, HealthStatus.Healthy);

        await host.StopAsync();
        Assert.Equal("akka/clusters/failover/roster", Assert.Single(await ListAsync()).Key.ToString());

        async Task<IReadOnlyList<Entry>> ListAsync() =>
            (await Store.RangeAsync(Operation.Get(KeyRange.Prefix("akka/")))).Entries;

        Task AwaitLeasesAsync(int count, HealthStatus status) =>
            EventuallyAsync(async () =>
            {
                region.Tell("order", ActorRefs.NoSender);
                var report = (await health.CheckHealthAsync()).Entries["akka.paxos-store"];
                return report.Status == status && Measure("paxosstore.akka.leases.held") == count;
            });
    }

    [Theory]
    [InlineData("", 0, 20)]
    [InlineData("akka.cluster.singleton.use-lease = \"\"", 20, 20)]
    [InlineData("akka.cluster.down-removal-margin = 7s", 7, 7)]
    public async Task Only_a_singleton_without_the_lease_waits_for_a_margin(string hocon, int usual, int builtInCode)
    {
        using var host = await StartAsync(akka => akka.WithPaxosFailover().AddHocon(hocon, HoconAddMode.Prepend));
        var system = host.Services.GetRequiredService<ActorSystem>();

        Assert.Equal(TimeSpan.FromSeconds(usual), await MarginOfAsync(ClusterSingletonManagerSettings.Create(system)));
        Assert.Equal(TimeSpan.FromSeconds(builtInCode), await MarginOfAsync(BuiltInCode));
        await host.StopAsync();

        async Task<object?> MarginOfAsync(ClusterSingletonManagerSettings settings)
        {
            var manager = system.ActorOf(ClusterSingletonManager.Props(Props.Empty, settings));
            await system.ActorSelection(manager.Path).ResolveOne(MaxWait);
            var cell = (ActorCell)((ActorRefWithCell)manager).Underlying;
            return Private(Private(cell, "Actor")!, "_removalMargin");
        }

        static object? Private(object owner, string name) =>
            owner.GetType().GetMember(name, BindingFlags.Instance | BindingFlags.NonPublic).Single() switch
            {
                PropertyInfo property => property.GetValue(owner),
                var field => ((FieldInfo)field).GetValue(owner),
            };
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_node_tells_the_others_about_its_work_without_a_lease()
    {
        using var host = await StartAsync(akka => akka.WithPaxosFailover());
        var system = host.Services.GetRequiredService<ActorSystem>();
        AkkaCluster.Get(system).Join(AkkaCluster.Get(system).SelfAddress);
        await EventuallyAsync(async () => await ReadLabelAsync() == Work.Leased);

        system.ActorOf(ClusterSingletonManager.Props(Props.Empty, BuiltInCode), "job");

        await EventuallyAsync(async () =>
            (await ReadLabelAsync()).EndsWith("no lease: /user/job", StringComparison.Ordinal)
        );
        await host.StopAsync();

        async Task<string> ReadLabelAsync() =>
            string.Concat((await Store.RangeAsync(Operation.Get(Sessions))).Entries.Select(entry => $"{entry.Value}"));
    }

    /// <summary>The other nodes would take a missing key for an expiry, and so for the node's death.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_node_that_replaces_its_session_never_lacks_its_key()
    {
        using var host = await StartAsync(akka => akka.WithPaxosFailover(TimeSpan.FromMinutes(1)));
        var keeper = PaxosStoreExtension.Get(host.Services.GetRequiredService<ActorSystem>()).Sessions.OfNode;
        var first = await keeper.OpenAsync();
        var created = (await Store.GetAsync(first.Key))!.CreateRevision;

        first.Lease.Abandon();
        var second = await keeper.OpenAsync();

        var entry = (await Store.GetAsync(first.Key))!;
        Assert.Equal((created, second.Lease.Id), (entry.CreateRevision, entry.LeaseId));
        Assert.False(await Store.RenewLeaseAsync(first.Lease.Id));
        await host.StopAsync();
    }

    [Fact]
    public async Task The_failover_leaves_the_intervals_alone_whose_delays_Akka_warns_of()
    {
        using var plain = await StartAsync(akka => akka.AddHocon(ClusterSharding.DefaultConfig(), HoconAddMode.Append));
        using var host = await StartAsync(akka =>
            akka.WithPaxosFailover(TimeSpan.FromSeconds(5))
                .AddHocon(ClusterSharding.DefaultConfig(), HoconAddMode.Append)
        );

        foreach (var path in (string[])["akka.cluster.failure-detector", "akka.cluster.sharding.retry-interval"])
        {
            Assert.Equal(ValueOf(plain, path), ValueOf(host, path));
        }

        Assert.NotNull(RegionRetries.Message);
        await Task.WhenAll(plain.StopAsync(), host.StopAsync());

        static string ValueOf(IHost host, string path) =>
            host.Services.GetRequiredService<ActorSystem>().Settings.Config.GetValue(path).ToString();
    }

    [Theory]
    [InlineData("akka.cluster.downing-provider-class = \"Akka.Cluster.SBR.SplitBrainResolverProvider, Akka.Cluster\"")]
    [InlineData("akka.cluster.downing-provider-class = \"\"")]
    [InlineData("akka.actor.provider = remote")]
    public void Without_Akka_Hosting_a_setting_that_replaces_the_downing_stops_the_start_too(string hocon)
    {
        var config = ConfigurationFactory
            .ParseString(hocon)
            .WithFallback(
                $$"""
                akka {
                  loglevel = OFF
                  stdout-loglevel = OFF
                  actor.provider = cluster
                  remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
                  paxos-store.endpoints = ["{{Server.Endpoint}}"]
                }
                """
            )
            .WithFallback(PaxosStoreExtension.FailoverConfig());

        var error = Assert.Throws<ConfigurationException>(() => ActorSystem.Create(Name, config));

        Assert.Contains("akka.cluster.downing-provider-class", error.Message);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Nodes_without_seeds_form_one_cluster_and_leave_an_empty_record_behind()
    {
        var hosts = await Task.WhenAll(
            Enumerable.Range(0, 3).Select(_ => Task.Run(() => StartAsync(akka => akka.WithPaxosClustering())))
        );
        var clusters = Array.ConvertAll(hosts, host =>
            AkkaCluster.Get(host.Services.GetRequiredService<ActorSystem>())
        );
        await EventuallyAsync(async () =>
            (await ReadRosterAsync()).Survivors.Length == 3
            && clusters.All(cluster => cluster.State.Members.Count(member => member.Status == MemberStatus.Up) == 3)
        );

        await Task.WhenAll(hosts.Select(host => host.StopAsync()));
        Array.ForEach(hosts, host => host.Dispose());

        var roster = await ReadRosterAsync();
        Assert.Empty(roster.Survivors);
        Assert.Null(roster.LastDowning);

        async Task<Roster> ReadRosterAsync() =>
            (await new RosterStore(Store, $"akka/clusters/{Name}/").ReadAsync(default, withAnswers: false, default))
                .Reading
                .Roster;
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_second_cluster_gets_no_lease_until_the_first_has_gone()
    {
        using var first = await StartAloneAsync("first");
        await EventuallyAsync(async () => await CountLeasesAsync() == 1);
        using var second = await StartAloneAsync("second");
        var sessions = PaxosStoreExtension.Get(second.Services.GetRequiredService<ActorSystem>()).Sessions;
        var admission = (await sessions.OfNode.OpenAsync()).Admitted.Task;

        await EventuallyAsync(() => Task.FromResult(ClusterOf(second).SelfMember.Status == MemberStatus.Up));
        Assert.Equal((1, false), (await CountLeasesAsync(), admission.IsCompleted));

        await first.StopAsync();
        await admission.WaitAsync(MaxWait);
        await EventuallyAsync(async () => await CountLeasesAsync() == 1);
        await second.StopAsync();

        static AkkaCluster ClusterOf(IHost host) => AkkaCluster.Get(host.Services.GetRequiredService<ActorSystem>());

        async Task<long> CountLeasesAsync() =>
            (await Store.RangeAsync(Operation.Get(KeyRange.Prefix("akka/leases/")))).Count;

        async Task<IHost> StartAloneAsync(string singleton)
        {
            var host = await StartAsync(akka =>
                akka.WithPaxosFailover().WithSingleton<Holder>(singleton, Props.Create<Holder>())
            );
            ClusterOf(host).Join(ClusterOf(host).SelfAddress);
            return host;
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Clustering_keeps_the_time_of_the_failover_in_either_order(bool isFirst)
    {
        var time = TimeSpan.FromSeconds(5);
        using var host = await StartAsync(akka =>
            _ = isFirst
                ? akka.WithPaxosClustering().WithPaxosFailover(time)
                : akka.WithPaxosFailover(time).WithPaxosClustering()
        );

        var config = host.Services.GetRequiredService<ActorSystem>().Settings.Config;
        Assert.Equal(time, config.GetTimeSpan($"{PaxosLease.ConfigPath}.heartbeat-timeout"));
        Assert.True(DowningSettings.From(config).FormsCluster);
        await host.StopAsync();
    }

    [Fact]
    public async Task Clustering_refuses_seed_nodes()
    {
        const string seeds = $"akka.cluster.seed-nodes = [\"akka.tcp://{Name}@127.0.0.1:1\"]";

        var error = await Assert.ThrowsAnyAsync<Exception>(() =>
            StartAsync(akka => akka.WithPaxosClustering().AddHocon(seeds, HoconAddMode.Prepend))
        );

        Assert.Contains("Remove the option SeedNodes", error.ToString());
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(4.9)]
    [InlineData(3601)]
    public void A_time_out_of_range_is_refused(double seconds)
    {
        var time = TimeSpan.FromSeconds(seconds);
        var error = Assert.Throws<ArgumentOutOfRangeException>(() => PaxosStoreExtension.FailoverConfig(time));
        Assert.Contains("from 5 seconds to 1 hour", error.Message);
    }

    private static long Measure(string name)
    {
        long sum = 0;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name == PaxosStoreExtension.MeterName && instrument.Name == name)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>(
            (_, value, tags, _) => sum += Name.Equals(tags[0].Value) ? value : 0
        );
        listener.Start();
        listener.RecordObservableInstruments();
        return sum;
    }

    private async Task<IHost> StartAsync(Action<AkkaConfigurationBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddSingleton<IPaxosStoreClient>(Link).AddHealthChecks();
        builder.Services.AddAkka(Name, akka =>
            configure(
                akka.AddHocon("akka.loglevel = OFF", HoconAddMode.Append).WithRemoting("127.0.0.1", 0).WithClustering()
            )
        );
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private sealed class Holder : LeaseHolderActor
    {
        public Holder() => ReceiveAny(_ => { });
    }
}
