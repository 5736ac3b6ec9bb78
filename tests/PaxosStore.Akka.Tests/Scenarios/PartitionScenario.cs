using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.AkkaNet.Tests.Support;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>
/// Five application nodes and a store of three processes. PAXOSSTORE_AKKA_PARTITIONS=20 runs the full scenario.
/// </summary>
[Trait("Suite", "Long")]
public sealed class PartitionScenario(ITestOutputHelper output) : ShopScenario(output)
{
    private const int ClusterSize = 5;

    private readonly Random _random = new(33);
    private TestCluster _store = null!;

    private enum Fault
    {
        None,
        HolderPaused,
        MajorityWithoutStore,
        StoreUnreachable,
    }

    [Fact]
    public async Task At_most_one_side_survives_and_no_resource_accepts_an_old_holder_after_a_new_one()
    {
        var rounds = int.Parse(
            Environment.GetEnvironmentVariable("PAXOSSTORE_AKKA_PARTITIONS") ?? "1",
            CultureInfo.InvariantCulture
        );
        await using var store = await TestCluster.StartAsync("akka-partitions");
        _store = store;
        for (var round = 0; round < rounds; round++)
        {
            var fault = round switch
            {
                0 => Fault.HolderPaused,
                1 => Fault.MajorityWithoutStore,
                3 => Fault.StoreUnreachable,
                _ => Fault.None,
            };
            await FillClusterAsync();
            await RunRoundAsync(fault, killsLeader: round % 2 == 0);
        }

        Output.WriteLine(
            $"{rounds} partitions, {Resources.Values.Sum(resource => resource.Accepted.Length)} holders, "
                + $"{Resources.Values.Sum(resource => resource.Rejected)} stale writes rejected"
        );
    }

    private static StoreLink LinkOf(ShopNode node) => (StoreLink)node.Services.GetRequiredService<IPaxosStoreClient>();

    private static bool IsDown(ShopNode[] side) => side.All(node => node.IsDown);

    private async Task FillClusterAsync()
    {
        while (Nodes.Count < ClusterSize)
        {
            Nodes.Add(new ShopNode(ClusterSize, Resources, AddStore));
            await Nodes[^1].StartAsync();
        }

        await AwaitWorkingAsync(Nodes);
    }

    private void AddStore(IServiceCollection services)
    {
        var endpoints = _store.Nodes.Select(member => member.ClientUrl).ToArray();
        _random.Shuffle(endpoints);
        services.AddSingleton(_ => new PaxosStoreClient(endpoints));
        services.AddSingleton<IPaxosStoreClient>(provider => new StoreLink(
            provider.GetRequiredService<PaxosStoreClient>()
        ));
    }

    private async Task RunRoundAsync(Fault fault, bool killsLeader)
    {
        var shuffled = Nodes.ToArray();
        _random.Shuffle(shuffled);
        var minority = fault == Fault.HolderPaused ? [SingletonHolder] : shuffled[.._random.Next(1, 3)];
        var majority = shuffled.Except(minority).ToArray();
        var withoutStore = fault switch
        {
            Fault.HolderPaused => minority,
            Fault.MajorityWithoutStore => majority,
            Fault.StoreUnreachable => shuffled,
            _ => [],
        };

        await PartitionAsync(minority, majority);
        Array.ForEach(withoutStore, node => LinkOf(node).Cut());
        var pause = fault == Fault.HolderPaused ? PauseUntilReplacedAsync(minority[0], majority) : Task.CompletedTask;
        var killed = killsLeader ? await KillLeaderAsync(majority[0]) : null;
        await pause;

        // The partition never heals, so two surviving sides would time out here.
        await EventuallyAsync("one side is down", () => IsDown(minority) || IsDown(majority));
        await EventuallyAsync("the nodes without the store are down", () => IsDown(withoutStore));
        if (fault != Fault.StoreUnreachable)
        {
            var survivors = IsDown(minority) ? majority : minority;
            await AwaitWorkingAsync(survivors);
            await Task.WhenAll(survivors.Select(node => node.ResolverLease.Release()));
        }

        AssertFenced();
        await RemoveAsync([.. Nodes.Where(node => node.IsDown)]);
        Output.WriteLine(
            $"{minority.Length}|{majority.Length}, {fault}, leader killed: {killsLeader}, survivors: {Nodes.Count}"
        );
        if (killed is not null)
        {
            killed.Start();
            await _store.WaitServingAsync(killed, MaxWait);
        }
    }

    private async Task PauseUntilReplacedAsync(ShopNode holder, ShopNode[] others)
    {
        holder.Pause.Begin();
        await AwaitWorkingAsync(others);
        LinkOf(holder).Heal();
        holder.Pause.End();
        await EventuallyAsync("the resource rejects the old singleton", () =>
            Resources[ShopNode.Singleton].Rejected > 0
        );
    }

    /// <summary>Kills the store's leader at a random moment while the resolver prepares its decision.</summary>
    private async Task<NodeProcess> KillLeaderAsync(ShopNode observer)
    {
        await EventuallyAsync("the partition is noticed", () =>
            observer.Cluster.State is { Unreachable.Count: > 0 } or { Members.Count: < ClusterSize }
        );
        await Task.Delay(_random.Next(2500, 5500));
        var leader = _store.Nodes[await _store.LeaderAsync(MaxWait)];
        leader.Kill();
        return leader;
    }
}
