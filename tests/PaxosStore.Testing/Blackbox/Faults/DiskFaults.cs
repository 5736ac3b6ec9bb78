using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Injects disk faults by failing system calls with strace and by filling small disks.</summary>
internal static class DiskFaults
{
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Fails flushes with EIO or writes with ENOSPC. The node must exit, and is restarted after the fault.
    /// </summary>
    public static async Task FailAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var injection =
            fault.Kind == "disk-error" ? $"{Strace.Flushes}:error=EIO" : "pwrite64,write,pwritev:error=ENOSPC";
        await InjectWithStraceAsync(
            context,
            fault,
            injection,
            fault.Kind == "disk-error" ? "EIO at flushes" : "ENOSPC at writes",
            async node =>
            {
                // Wait for the node to exit, even after the fault phase ends.
                await ExitsAsync(node);
                await FaultContext.WaitAsync(fault, heal);
            }
        );
    }

    /// <summary>Kills a node during the Nth flush of one of its threads, where N is the fault's amount.</summary>
    public static Task KillAtSyncAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectWithStraceAsync(
            context,
            fault,
            $"{Strace.Flushes}:signal=SIGKILL:when={fault.Amount}",
            "killed in a flush",
            node => FaultContext.WaitAsync(fault, heal)
        );

    /// <summary>Delays each flush by the fault's amount, in milliseconds.</summary>
    public static Task SlowAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectWithStraceAsync(
            context,
            fault,
            $"{Strace.Flushes}:delay_enter={fault.Amount * 1000}",
            "flushes delayed",
            _ => FaultContext.WaitAsync(fault, heal)
        );

    /// <summary>Fills a node's disk and frees the space after the fault. The node must stay up.</summary>
    public static async Task FillAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        if (context.Reserve(fault.Target) is not [var node])
        {
            return;
        }

        var from = HistoryRecorder.Now;
        await SmallDisk.FillAsync(node);
        context.Counts.Add("disk full", 1);
        await FaultContext.WaitAsync(fault, heal);
        File.Delete(Path.Combine(node.DataDirectory, "ballast"));
        if (!node.IsRunning)
        {
            context.AddViolation($"{node} ended when its disk was full: exit code {node.ExitCode}\n{node.LogTail}");
        }

        context.Release([node]);
        context.Mark("disk full", node.Name, from);
    }

    /// <summary>Mounts a small disk for a node, visible only to this process and its children.</summary>
    public static IReadOnlyList<string> SmallDiskWrapper(MemberProcess node)
    {
        Directory.CreateDirectory(node.DataDirectory);
        Programs.Run("mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", node.DataDirectory).EnsureSuccess();
        return [];
    }

    /// <summary>Unmounts the small disk.</summary>
    public static void Unmount(MemberProcess node) => Programs.Run("umount", "-l", node.DataDirectory);

    private static async Task InjectWithStraceAsync(
        FaultContext context,
        PlannedFault fault,
        string injection,
        string what,
        Func<MemberProcess, Task> waitForEnd
    )
    {
        if (context.Reserve(fault.Target) is not [var node])
        {
            return;
        }

        var from = HistoryRecorder.Now;
        var output = $"{node.LogFile}.strace-{from}";
        using (var strace = Strace.Inject(node, injection, output))
        {
            await waitForEnd(node);
            await strace.StopAsync();
        }

        var hits = CountHits(output, died: !node.IsRunning && fault.Kind == "kill-at-sync");
        context.Counts.Add(what, hits);

        // The first flush may have failed just now, so the node gets the full timeout from here.
        if (fault.Kind == "disk-error" && hits > 0 && !await ExitsAsync(node))
        {
            context.AddViolation($"{node} kept running although {hits} of its calls failed ({what})");
        }

        context.Release([node]);
        context.Mark(what, node.Name, from);
    }

    /// <summary>Returns whether the node exits within <see cref="ExitTimeout"/>.</summary>
    private static Task<bool> ExitsAsync(MemberProcess node) => Poll.TryUntilAsync(() => !node.IsRunning, ExitTimeout);

    /// <summary>
    /// Returns the number of calls that strace changed. strace does not record a call that killed the node.
    /// </summary>
    private static int CountHits(string output, bool died)
    {
        if (died)
        {
            return 1;
        }

        return File.Exists(output)
            ? File.ReadLines(output)
                .Count(l =>
                    l.Contains("(INJECTED)", StringComparison.Ordinal)
                    || l.Contains("(DELAYED)", StringComparison.Ordinal)
                )
            : 0;
    }
}
