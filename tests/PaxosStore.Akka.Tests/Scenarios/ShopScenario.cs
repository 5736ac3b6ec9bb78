using Akka.Cluster;
using Akka.TestKit.Xunit2;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>A cluster of <see cref="ShopNode"/>s with a singleton and 20 shards, each with a fenced resource.</summary>
public abstract class ShopScenario(ITestOutputHelper output) : TestKit("akka.loglevel = OFF", output), IAsyncLifetime
{
    protected static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(3);

    private static readonly string[] Shards = [.. Enumerable.Range(0, 20).Select(i => $"shard/{i}")];

    private protected List<ShopNode> Nodes { get; } = [];

    private protected Dictionary<string, FencedResource> Resources { get; } =
        Shards.Append(ShopNode.Singleton).ToDictionary(name => name, _ => new FencedResource());

    private protected ShopNode SingletonHolder =>
        Nodes.Single(node => node.Address == Resources[ShopNode.Singleton].Accepted[^1].Node);

    public Task InitializeAsync() => Task.CompletedTask;

    public virtual Task DisposeAsync() => RemoveAsync([.. Nodes]);

    private protected static Task PartitionAsync(ShopNode[] left, ShopNode[] right) =>
        Task.WhenAll(left.SelectMany(_ => right, (a, b) => Task.WhenAll(a.BlackholeAsync(b), b.BlackholeAsync(a))));

    private protected async Task RemoveAsync(ShopNode[] nodes)
    {
        Nodes.RemoveAll(nodes.Contains);
        await Task.WhenAll(nodes.Select(node => node.DisposeAsync().AsTask()));
    }

    /// <summary>Waits until exactly these nodes form the cluster and run the singleton and all shards.</summary>
    private protected async Task AwaitWorkingAsync(IReadOnlyList<ShopNode> nodes)
    {
        var addresses = nodes.Select(node => node.Address).ToHashSet();
        await EventuallyAsync("the nodes form one cluster", () => nodes.All(SeesAllUp));
        await EventuallyAsync("every resource has a holder among the nodes", () =>
        {
            Array.ForEach(Shards, shard => nodes[0].Region.Tell(shard, ActorRefs.NoSender));
            return Resources.Values.All(resource =>
                resource.Accepted is [.., var last] && addresses.Contains(last.Node)
            );
        });
        AssertFenced();

        bool SeesAllUp(ShopNode node)
        {
            node.AssertServing();
            var members = node.Cluster.State.Members;
            return addresses.SetEquals(members.Select(member => member.Address))
                && members.All(member => member.Status == MemberStatus.Up);
        }
    }

    protected void AssertFenced() => Assert.All(Resources.Values, resource => resource.AssertNoOldHolderAfterANewOne());

    protected async Task EventuallyAsync(string what, Func<bool> condition)
    {
        if (
            !await AwaitConditionNoThrowAsync(
                () => Task.FromResult(condition()),
                MaxWait,
                TimeSpan.FromMilliseconds(250)
            )
        )
        {
            Assert.Fail($"Timed out waiting until {what}.\n{Logs()}");
        }
    }

    protected string Logs() =>
        string.Join('\n', Nodes.SelectMany(node => node.Log.Lines.TakeLast(25).Prepend($"--- {node.Address}")));
}
