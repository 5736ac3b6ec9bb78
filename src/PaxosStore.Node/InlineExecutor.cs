using Akka.Configuration;
using Akka.Dispatch;

namespace PaxosStore.Node;

/// <summary>
/// Runs actors on the thread that sends to them. The actors of Akka.Remote only pass messages on. Three of them stand
/// between the node's actors and the socket in either direction, and waking a thread for each would cost more than
/// their work.
/// </summary>
/// <param name="id">Name of the dispatcher.</param>
internal sealed class InlineExecutor(string id) : ExecutorService(id)
{
    /// <summary>
    /// Maximum number of actors that may run within each other. An actor with more messages than its share schedules
    /// itself again while it runs. Without this bound, a busy actor would fill the stack and hold up the sender.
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
/// Makes an <see cref="InlineExecutor"/> for dispatchers that name this type as their <c>executor</c>.
/// </summary>
internal sealed class InlineExecutorConfigurator(Config config, IDispatcherPrerequisites prerequisites)
    : ExecutorServiceConfigurator(config, prerequisites)
{
    /// <inheritdoc/>
    public override ExecutorService Produce(string id) => new InlineExecutor(id);
}
