using Akka.Configuration;
using Akka.Dispatch;

namespace PaxosStore.Node.Hosting;

/// <summary>
/// Provides a dedicated thread for actors that do blocking disk I/O, so that they do not block the thread pool. Unlike
/// Akka's dedicated threads, this thread does not spin while idle.
/// </summary>
/// <param name="id">Name of the dispatcher.</param>
/// <param name="idleTimeout">The thread ends after this idle time.</param>
internal sealed class DiskThread(string id, TimeSpan idleTimeout) : ExecutorService(id)
{
    // The queue needs no limit, because Akka schedules each actor at most once, however many messages it has.
    private readonly Queue<IRunnable> _runs = new();
    private bool _alive;

    /// <inheritdoc/>
    public override void Execute(IRunnable run)
    {
        lock (_runs)
        {
            _runs.Enqueue(run);
            if (_alive)
            {
                Monitor.Pulse(_runs);
            }
            else
            {
                new Thread(Work) { Name = Id, IsBackground = true }.UnsafeStart();
            }

            _alive = true;
        }
    }

    /// <summary>Does nothing: the thread ends by itself.</summary>
    public override void Shutdown() { }

    private void Work()
    {
        while (Next() is { } run)
        {
            run.Run();
        }
    }

    private IRunnable? Next()
    {
        lock (_runs)
        {
            while (_runs.Count == 0)
            {
                if (Monitor.Wait(_runs, idleTimeout) || _runs.Count > 0)
                {
                    continue;
                }

                _alive = false;
                return null;
            }

            return _runs.Dequeue();
        }
    }
}

/// <summary>Creates a <see cref="DiskThread"/> for dispatchers that name this type as their <c>executor</c>.</summary>
internal sealed class DiskThreadConfigurator(Config config, IDispatcherPrerequisites prerequisites)
    : ExecutorServiceConfigurator(config, prerequisites)
{
    /// <inheritdoc/>
    public override ExecutorService Produce(string id) => new DiskThread(id, TimeSpan.FromSeconds(10));
}
