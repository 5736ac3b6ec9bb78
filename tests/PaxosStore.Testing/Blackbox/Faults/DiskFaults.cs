using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Injects disk faults by failing system calls with strace and by filling small disks.</summary>
internal static class DiskFaults
{
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Fails flushes with EIO or writes with ENOSPC. The member must exit, and is restarted after the fault.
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
            async member =>
            {
                // Wait for the member to exit, even after the fault phase ends.
                await ExitsAsync(member);
                await FaultContext.WaitAsync(fault, heal);
            }
        );
    }

    /// <summary>Kills a member during the Nth flush of one of its threads, where N is the fault's amount.</summary>
    public static Task KillAtSyncAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectWithStraceAsync(
            context,
            fault,
            $"{Strace.Flushes}:signal=SIGKILL:when={fault.Amount}",
            "killed in a flush",
            member => FaultContext.WaitAsync(fault, heal)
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

    /// <summary>Fills a member's disk and frees the space after the fault. The member must stay up.</summary>
    public static async Task FillAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        if (context.Reserve(fault.Target) is not [var member])
        {
            return;
        }

        var from = HistoryRecorder.Now;
        await SmallDisk.FillAsync(member);
        context.Counts.Add("disk full", 1);
        await FaultContext.WaitAsync(fault, heal);
        SmallDisk.Free(member);
        if (!member.IsRunning)
        {
            context.AddViolation(
                $"{member} ended when its disk was full: exit code {member.ExitCode}\n{member.LogTail}"
            );
        }

        context.Release([member]);
        context.Mark("disk full", member.Name, from);
    }

    /// <summary>Mounts a small disk for a member, which then needs no wrapper command.</summary>
    public static IReadOnlyList<string> SmallDiskWrapper(MemberProcess member)
    {
        SmallDisk.MountLasting(member);
        return [];
    }

    private static async Task InjectWithStraceAsync(
        FaultContext context,
        PlannedFault fault,
        string injection,
        string what,
        Func<MemberProcess, Task> waitForEnd
    )
    {
        if (context.Reserve(fault.Target) is not [var member])
        {
            return;
        }

        var from = HistoryRecorder.Now;
        var output = $"{member.LogFile}.strace-{from}";
        using (var strace = Strace.Inject(member, injection, output))
        {
            await waitForEnd(member);
            await strace.StopAsync();
        }

        var hits = CountHits(output, died: !member.IsRunning && fault.Kind == "kill-at-sync");
        context.Counts.Add(what, hits);

        // The first flush may have failed just now, so the member gets the full timeout from here.
        if (fault.Kind == "disk-error" && hits > 0 && !await ExitsAsync(member))
        {
            context.AddViolation($"{member} kept running although {hits} of its calls failed ({what})");
        }

        context.Release([member]);
        context.Mark(what, member.Name, from);
    }

    /// <summary>Returns whether the member exits within <see cref="ExitTimeout"/>.</summary>
    private static Task<bool> ExitsAsync(MemberProcess member) =>
        Poll.TryUntilAsync(() => !member.IsRunning, ExitTimeout);

    /// <summary>
    /// Returns the number of calls that strace changed. strace does not record a call that killed the member.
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
