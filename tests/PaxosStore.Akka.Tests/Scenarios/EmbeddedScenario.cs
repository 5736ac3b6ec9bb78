using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Embedded;
using PaxosStore.Node;
using PaxosStore.Testing;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>Tests three application nodes that each embed a store member. No member has a client port.</summary>
[Trait("Suite", "Long")]
public sealed class EmbeddedScenario(ITestOutputHelper output) : ShopScenario(output)
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-akka-");
    private readonly Dictionary<string, string> _members = Enumerable
        .Range(1, 3)
        .ToDictionary(i => $"n{i}", _ => $"http://127.0.0.1:{FreePorts.One()}");

    [Fact]
    public async Task Two_nodes_take_over_when_the_third_is_killed_with_its_member()
    {
        foreach (var name in _members.Keys)
        {
            Nodes.Add(new ShopNode(_members.Count, Resources, services => AddMember(services, name)));
            await Nodes[^1].StartAsync();
        }

        await AwaitWorkingAsync(Nodes);
        await EventuallyAsync("all members vote", () => Nodes.All(node => !MemberOf(node).Store.Status.LacksVote));
        var victim = SingletonHolder;
        var survivors = Nodes.Except([victim]).ToArray();
        var before = await victim.Facade.AskAsync(new Put("key", "before"));

        // Simulate a crash, so that neither the application nor its member can hand over its work.
        await PartitionAsync([victim], survivors);
        victim.Pause.Begin();
        await MemberOf(victim).System.Terminate();

        await AwaitWorkingAsync(survivors);
        var subscriber = CreateTestProbe();
        subscriber.Send(survivors[0].Facade, new Subscribe("key"));
        await subscriber.ExpectMsgAsync<Subscribed>(MaxWait);
        var after = await survivors[1].Facade.AskAsync(new CompareAndSet("key", before.Revision, "after"));
        Assert.True(after.Succeeded);
        Assert.Equal(after.Current, (await subscriber.ExpectMsgAsync<Changed>(MaxWait)).Entry);
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private static PaxosNode MemberOf(ShopNode node) => NodeField(node.Services.GetRequiredService<EmbeddedMember>());

    // Accesses the private node to crash it, because the public API only stops a member gracefully.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_node")]
    private static extern ref PaxosNode NodeField(EmbeddedMember member);

    private void AddMember(IServiceCollection services, string name) =>
        services.AddPaxosStore(options =>
        {
            options.Name = name;
            options.DataDirectory = Path.Combine(_directory.FullName, name);
            foreach (var member in _members)
            {
                options.Members.Add(member);
            }
        });
}
