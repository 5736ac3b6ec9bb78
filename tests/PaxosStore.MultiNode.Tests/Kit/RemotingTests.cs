using Akka.Actor;
using Akka.Hosting;
using Akka.Remote;
using Akka.Remote.Hosting;
using Akka.TestKit;
using Microsoft.Extensions.Hosting;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests.Kit;

/// <summary>Tests what the connections of Akka.Remote see. Without a cluster, no failure detector helps them.</summary>
public sealed class RemotingTests(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(1);

    protected override IReadOnlyList<RoleName> Roles => [First, Second];

    private ActorSelection Echo => Node.System.ActorSelection($"{AddressOf(Second)}/user/echo");

    /// <summary>Akka's own heartbeats would notice the crash only after two minutes, which exceeds the wait.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public Task A_peer_sees_the_connections_of_a_crashed_node_close_unless_a_partition_hides_that() =>
        RunConnectedAsync(async probe =>
        {
            Node.System.EventStream.Subscribe(probe, typeof(DisassociatedEvent));
            await TestConductor.PartitionAsync([First], [Second]);
            await TestConductor.CrashAsync(Second);
            await probe.ExpectNoMsgAsync(Silence);

            await TestConductor.HealAsync();
            await probe.ExpectMsgAsync<DisassociatedEvent>(MaxWait);

            await TestConductor.StartAsync(Second);
            await AwaitEchoAsync();
            await TestConductor.RestartAsync(Second);
            await AwaitEchoAsync();
        });

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_short_partition_delays_messages_and_loses_none() =>
        RunConnectedAsync(async probe =>
        {
            await TestConductor.PartitionAsync([First], [Second]);
            Echo.Tell("one", probe);
            Echo.Tell("two", probe);
            await probe.ExpectNoMsgAsync(Silence);

            await TestConductor.HealAsync();
            await probe.ExpectMsgAsync("one", MaxWait);
            await probe.ExpectMsgAsync("two", MaxWait);
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node) =>
        builder.Services.AddAkka("app", akka =>
            akka.WithRemoting()
                .AddHocon(Probes.Hocon, HoconAddMode.Prepend)
                .WithActors((system, _) => system.ActorOf(Props.Create(() => new EchoActor()), "echo"))
        );

    private Task RunConnectedAsync(Func<TestProbe, Task> script) =>
        RunAsync(() =>
            RunOnAsync(
                async () =>
                {
                    await AwaitEchoAsync();
                    await script(Probes.Create(Node.System));
                },
                First
            )
        );

    private Task AwaitEchoAsync()
    {
        var probe = Probes.Create(Node.System);
        return AwaitConditionAsync("second answers", async () =>
        {
            Echo.Tell("ping", probe);
            return await probe.ReceiveOneAsync(Silence / 4) is "ping";
        });
    }

    private sealed class EchoActor : UntypedActor
    {
        protected override void OnReceive(object message) => Sender.Tell(message);
    }
}
