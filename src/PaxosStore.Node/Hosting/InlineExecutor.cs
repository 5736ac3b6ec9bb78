using Akka.Configuration;
using Akka.Dispatch;

namespace PaxosStore.Node.Hosting;

/// <summary>
/// Runs actors on the sender's thread. A message passes through several actors of Akka.Remote and of the protocol, and
/// waking a thread for each would cost more than their work.
/// </summary>
/// <param name="id">Name of the dispatcher.</param>
internal sealed class InlineExecutor(string id) : ExecutorService(id)
{
    /// <summary>
    /// The maximum nesting depth. An actor that exceeds its throughput limit reschedules itself while it runs, so
    /// without this limit a busy actor could overflow the stack and block the sender.
    /// </summary>
    internal const int MaxNested = 8;

    [ThreadStatic]
    private static int _nested;

    /// <inheritdoc/>
    public override void Execute(IRunnable run)
    {
        if (_nested == MaxNested)
        {
            ThreadPool.UnsafeQueueUserWorkItem(
                static later => later.Executor.Execute(later.Run),
                (Executor: this, Run: run),
                preferLocal: true
            );
            return;
        }

        _nested++;
        try
        {
            run.Run();
        }
        finally
        {
            _nested--;
        }
    }

    /// <summary>Does nothing: this executor has no threads.</summary>
    public override void Shutdown() { }
}

/// <summary>
/// Creates an <see cref="InlineExecutor"/> for dispatchers that name this type as their <c>executor</c>.
/// </summary>
internal sealed class InlineExecutorConfigurator(Config config, IDispatcherPrerequisites prerequisites)
    : ExecutorServiceConfigurator(config, prerequisites)
{
    /// <inheritdoc/>
    public override ExecutorService Produce(string id) => new InlineExecutor(id);
}
