using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Dispatch;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>
/// Suspends all actors of one ActorSystem, including those of Akka.Cluster, as a long GC pause would.
/// </summary>
internal sealed class ActorPause : Setup
{
    public static readonly string Hocon = $"""
        akka.actor.default-dispatcher.executor = "{typeof(Configurator).AssemblyQualifiedName}"
        akka.actor.internal-dispatcher.executor = "{typeof(Configurator).AssemblyQualifiedName}"
        akka.remote.default-remote-dispatcher.executor = "{typeof(Configurator).AssemblyQualifiedName}"
        akka.remote.backoff-remote-dispatcher.executor = "{typeof(Configurator).AssemblyQualifiedName}"
        """;

    private volatile TaskCompletionSource? _resumed;

    public bool IsActive => _resumed is { Task.IsCompleted: false };

    public void Begin() => _resumed = new TaskCompletionSource();

    public void End() => _resumed?.TrySetResult();

    private sealed class Configurator(Config config, IDispatcherPrerequisites prerequisites)
        : ExecutorServiceConfigurator(config, prerequisites)
    {
        public override ExecutorService Produce(string id) =>
            new Executor(id, Prerequisites.Settings.Setup.Get<ActorPause>().Value);
    }

    private sealed class Executor(string id, ActorPause pause) : ExecutorService(id)
    {
        public override void Execute(IRunnable run)
        {
            var resumed = pause._resumed?.Task ?? Task.CompletedTask;
            resumed.ContinueWith(
                _ => run.Run(),
                CancellationToken.None,
                TaskContinuationOptions.PreferFairness,
                TaskScheduler.Default
            );
        }

        public override void Shutdown() { }
    }
}
