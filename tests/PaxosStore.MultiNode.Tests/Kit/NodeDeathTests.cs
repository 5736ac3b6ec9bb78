using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests.Kit;

/// <summary>Tests the ways in which an application ends its own host.</summary>
public sealed class NodeDeathTests(ITestOutputHelper output)
{
    private const string Bug = "a bug of the application";

    public enum Death
    {
        ServiceThrows,
        ServiceTimesOut,
        LogsAndStops,
        ActorEscalates,
        StopThrows,
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(Death.ServiceThrows)]
    [InlineData(Death.ServiceTimesOut)]
    [InlineData(Death.LogsAndStops)]
    [InlineData(Death.ActorEscalates)]
    [InlineData(Death.StopThrows)]
    public async Task A_node_that_dies_of_an_exception_fails_the_scenario_and_shows_the_exception(Death death)
    {
        var story = new ConcurrentQueue<string>();

        var failure = await Assert.ThrowsAsync<ScenarioException>(new Spec(story.Enqueue, death).RunToEndAsync);

        output.WriteLine(string.Join('\n', story));
        Assert.StartsWith(
            "the node 'first' died after barrier 'started' of",
            failure.Message,
            StringComparison.Ordinal
        );
        Assert.Contains(Bug, failure.InnerException!.ToString(), StringComparison.Ordinal);
        Assert.Contains(story, line => line.Contains($"dies of {failure.InnerException.GetType()}"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_node_that_stops_without_an_exception_does_not() => new Spec(output.WriteLine, null).RunToEndAsync();

    private sealed class Spec(Action<string> output, Death? death) : ApplicationSpec(output)
    {
        private readonly TaskCompletionSource _trigger = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override IReadOnlyList<RoleName> Roles => [First];

        public Task RunToEndAsync() =>
            RunAsync(async () =>
            {
                await EnterBarrierAsync("started");
                _trigger.SetResult();
                await AwaitConditionAsync("the node is gone", () => !Node.IsRunning);
            });

        protected override void Configure(HostApplicationBuilder builder, ApplicationNode node)
        {
            var hocon = $"akka.actor.guardian-supervisor-strategy = \"{typeof(Escalation).AssemblyQualifiedName}\"";
            builder.Services.AddAkka("app", akka => akka.WithClustering().AddHocon(hocon, HoconAddMode.Prepend));
            builder.Services.AddHostedService(services => new Service(services, _trigger.Task, death));
        }
    }

    private sealed class Service(IServiceProvider services, Task trigger, Death? death) : BackgroundService
    {
        public override Task StopAsync(CancellationToken cancellationToken) =>
            death == Death.StopThrows ? throw new InvalidOperationException(Bug) : base.StopAsync(cancellationToken);

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await trigger.WaitAsync(stoppingToken);
            switch (death)
            {
                case Death.ServiceThrows:
                    throw new InvalidOperationException(Bug);
                case Death.ServiceTimesOut:
                    throw new TaskCanceledException(Bug);
                case Death.ActorEscalates:
                    services.GetRequiredService<ActorSystem>().ActorOf(Props.Create(() => new Thrower())).Tell("go");
                    return;
                case Death.LogsAndStops:
                    var log = services.GetRequiredService<ILogger<Service>>();
                    log.Log(LogLevel.Error, default, "gives up", new InvalidOperationException(Bug), (text, _) => text);
                    break;
            }

            services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        }
    }

    private sealed class Thrower : UntypedActor
    {
        protected override void OnReceive(object message) => throw new InvalidOperationException(Bug);
    }

    private sealed class Escalation : SupervisorStrategyConfigurator
    {
        public override SupervisorStrategy Create() => new OneForOneStrategy(_ => Directive.Escalate);
    }
}
