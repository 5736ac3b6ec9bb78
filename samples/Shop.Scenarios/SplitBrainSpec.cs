using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.TestKit;
using Xunit;
using Xunit.Abstractions;

namespace Shop.Scenarios;

public sealed class SplitBrainSpec(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    // All nodes run in this process, so they can share an object that stands for the outside world.
    private readonly ConcurrentDictionary<RoleName, bool> _mailers = new();

    [Fact]
    public Task Two_nodes_never_send_mail_at_the_same_time() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First, Second, Third);
            await AwaitConditionAsync("first sends mail", () => _mailers.ContainsKey(First));
            await EnterBarrierAsync("started");

            await RunOnAsync(() => TestConductor.PartitionAsync([First], [Second, Third]), First);
            await RunOnAsync(() => TestConductor.CutOffFromStoreAsync(First), First);
            await AwaitConditionAsync("another node sends mail", () => _mailers.Keys.Any(role => role != First));
            await ExpectAlwaysAsync("one node sends mail", TimeSpan.FromSeconds(2), () => _mailers.Count == 1);
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node) =>
        builder.Services.AddAkka("mail", akka =>
            akka.WithClustering()
                .WithPaxosClustering()
                .WithSingleton<Mailer>("mailer", Props.Create(() => new Mailer(node.Role, _mailers)))
        );

    private sealed class Mailer(RoleName role, ConcurrentDictionary<RoleName, bool> mailers) : ReceiveActor
    {
        protected override void PreStart() => mailers[role] = true;

        protected override void PostStop() => mailers.TryRemove(role, out _);
    }
}
