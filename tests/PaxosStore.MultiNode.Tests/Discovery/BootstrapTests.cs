using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.Management;
using Akka.Management.Cluster.Bootstrap;
using Akka.Remote.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.Embedded;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests.Discovery;

/// <summary>Runs the guide's setup of Cluster Bootstrap, by itself and in the test kit.</summary>
[Trait("Suite", "Long")]
public sealed class BootstrapTests(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    private const string Loopback = "127.0.0.1";

    private readonly ConcurrentDictionary<RoleName, IActorRef> _coordinators = new();

    // Bootstrap waits for a second contact point, so with one node it never ends by itself.
    protected override IReadOnlyList<RoleName> Roles => [First];

    [Fact]
    public async Task Nodes_without_seeds_find_each_other_through_the_discovery()
    {
        await using var store = await TemporaryStore.StartAsync();
        using var first = CreateHost(store);
        using var second = CreateHost(store);
        IHost[] hosts = [first, second];
        try
        {
            await Task.WhenAll(hosts.Select(host => Task.Run(() => host.StartAsync())));

            await Poll.UntilAsync(
                "both nodes are in one cluster",
                () => hosts.All(host => CountUp(host) == 2),
                MaxWait
            );
        }
        finally
        {
            await Task.WhenAll(hosts.Select(host => host.StopAsync()));
        }

        static int CountUp(IHost host) =>
            Cluster
                .Get(host.Services.GetRequiredService<ActorSystem>())
                .State.Members.Count(member => member.Status == MemberStatus.Up);
    }

    [Fact]
    public Task The_kit_stops_Bootstrap_once_it_has_joined_the_node() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First);

            var stopped = _coordinators[First].WatchAsync();
            await AwaitConditionAsync("Bootstrap has stopped", () => stopped.IsCompleted);
            Assert.True(Node.IsRunning);
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node) =>
        builder.Services.AddAkka("shop", akka =>
        {
            AddBootstrap(akka.WithClustering(), Loopback, FindFreePort());
            akka.AddStartup(
                async (system, _) =>
                    _coordinators[node.Role] = await system
                        .ActorSelection("/system/bootstrapCoordinator")
                        .ResolveOne(MaxWait)
            );
        });

    private static IHost CreateHost(TemporaryStore store)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddAkka("shop", akka =>
        {
            akka.AddHocon("akka { loglevel = OFF, logger-startup-timeout = 60s }", HoconAddMode.Prepend)
                .WithRemoting(Loopback, FindFreePort())
                .WithClustering()
                .WithPaxosStore($"{store.Endpoint}")
                .WithPaxosFailover();
            AddBootstrap(akka, Loopback, FindFreePort());
        });
        return builder.Build();
    }

    private static void AddBootstrap(AkkaConfigurationBuilder akka, string host, int managementPort)
    {
        akka.WithPaxosDiscovery();
        akka.WithAkkaManagement(host, managementPort);

        // The filter would hide the nodes that share a host, and so use other ports.
        akka.WithClusterBootstrap(bootstrap => bootstrap.ContactPoint.FilterOnFallbackPort = false, autoStart: false);
        akka.AddStartup((system, _) => ManagementServer.StartAsync(system));
    }
}
