using Akka.Dispatch;
using PaxosStore.Node.Hosting;

namespace PaxosStore.Node.Tests;

/// <summary>
/// Blocking disk work runs in order on a dedicated thread. No work is lost when an idle thread is replaced.
/// </summary>
public sealed class DiskThreadTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    [Fact]
    public async Task Work_runs_in_order_outside_the_thread_pool()
    {
        const int Runs = 20_000;
        var executor = new DiskThread("test", Limit);
        var next = 0;
        var done = new TaskCompletionSource<string>();
        await Task.Run(() =>
        {
            for (var i = 0; i < Runs; i++)
            {
                var number = i;
                executor.Execute(
                    new ActionRunnable(() =>
                    {
                        if (Thread.CurrentThread.IsThreadPoolThread)
                        {
                            done.TrySetResult("on the pool");
                        }

                        if (next++ != number)
                        {
                            done.TrySetResult("out of order");
                        }

                        if (next == Runs)
                        {
                            done.TrySetResult("");
                        }
                    })
                );
            }
        });
        Assert.Equal("", await done.Task.WaitAsync(Limit));
    }

    [Fact]
    public async Task An_idle_thread_exits_and_is_replaced_on_demand()
    {
        var executor = new DiskThread("test", TimeSpan.FromMilliseconds(1));
        var first = await ThreadOf(executor);
        Assert.True(first.Join(Limit), "the idle thread did not exit");
        Assert.NotSame(first, await ThreadOf(executor));
    }

    /// <summary>Work arrives at the moment when the thread is about to end.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task No_work_is_lost_while_threads_are_replaced()
    {
        var executor = new DiskThread("test", TimeSpan.Zero);
        await Task.WhenAll(
            Enumerable
                .Range(0, 4)
                .Select(_ =>
                    Task.Run(async () =>
                    {
                        for (var i = 0; i < 5_000; i++)
                        {
                            await ThreadOf(executor);
                        }
                    })
                )
        );
    }

    private static Task<Thread> ThreadOf(DiskThread executor)
    {
        var completion = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        executor.Execute(new ActionRunnable(() => completion.SetResult(Thread.CurrentThread)));
        return completion.Task.WaitAsync(Limit);
    }
}
