using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Injects process faults: kills, wipes, pauses, restarts and clock shifts.</summary>
internal static class MemberFaults
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Kills members (kill -9) and starts them again after the fault.</summary>
    public static async Task KillAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var members = context.Reserve(fault.Target);
        var from = HistoryRecorder.Now;
        foreach (var member in members)
        {
            member.Kill();
            context.Counts.Add("kill -9", 1);
        }

        await FaultContext.WaitAsync(fault, heal);
        context.Release(members);
        context.Mark("kill -9", string.Join(' ', members), from);
    }

    /// <summary>
    /// Kills all members at once (kill -9) and starts them again after the fault. Waits until no other fault has
    /// reserved a member.
    /// </summary>
    public static async Task RestartClusterAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var members = context.Reserve("all");
        while (!members.SequenceEqual(context.Cluster.Members))
        {
            context.Release(members);
            await FaultContext.WaitAsync(TimeSpan.FromMilliseconds(100), heal);
            if (heal.IsCancellationRequested)
            {
                return;
            }

            members = context.Reserve("all");
        }

        var from = HistoryRecorder.Now;
        foreach (var member in members)
        {
            member.Signal(Signals.Kill);
        }

        await Task.WhenAll(members.Select(member => member.WaitExitAsync(StopTimeout)));
        context.Counts.Add("whole cluster killed and restarted", 1);
        await FaultContext.WaitAsync(fault, heal);
        context.Release(members);
        context.Mark("cluster restart", string.Join(' ', members), from);
    }

    /// <summary>
    /// Kills each member in turn, deletes its directory, starts it with its old flags, and waits until it votes as a
    /// new member. This may outlast the fault phase, because the replacement requires a quorum.
    /// </summary>
    public static Task WipeAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        context.ChangeMembersAsync(async () =>
        {
            foreach (var member in context.Find(fault.Target).TakeWhile(_ => !heal.IsCancellationRequested))
            {
                await WipeAsync(context, member, fault, heal);
            }
        });

    /// <summary>Wipes one member, unless another fault has reserved it. No change of the members may run.</summary>
    public static async Task WipeAsync(
        FaultContext context,
        MemberProcess member,
        PlannedFault fault,
        CancellationToken heal
    )
    {
        var membership = new Membership(context.Cluster);
        var old = await membership.MemberAsync(member);
        if (!context.TryReserve(member))
        {
            return;
        }

        var from = HistoryRecorder.Now;
        member.Kill();
        Empty(member.DataDirectory);
        member.Introduce(context.Cluster.Members.Remove(member));
        await FaultContext.WaitAsync(fault, heal);
        context.Release([member]);
        await membership.WaitReplacedAsync(member, old.ID);
        context.Counts.Add("wiped and replaced", 1);
        context.Mark("wipe", member.Name, from);
    }

    /// <summary>Pauses members (SIGSTOP) and resumes them after the fault.</summary>
    public static async Task PauseAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var members = context.Reserve(fault.Target);
        var from = HistoryRecorder.Now;
        foreach (var member in members)
        {
            member.Pause();
            context.Counts.Add("SIGSTOP", 1);
        }

        await FaultContext.WaitAsync(fault, heal);
        foreach (var member in members)
        {
            member.Resume();
        }

        context.Release(members);
        context.Mark("SIGSTOP", string.Join(' ', members), from);
    }

    /// <summary>Stops and restarts each member in turn, and waits each time until the member serves.</summary>
    public static async Task RollAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        foreach (var name in context.Find(fault.Target).Select(n => n.Name))
        {
            if (heal.IsCancellationRequested)
            {
                return;
            }

            if (context.Reserve(name) is not [var member])
            {
                continue;
            }

            var from = HistoryRecorder.Now;
            var code = await member.StopAsync(StopTimeout);
            // Before its first log line, a process has no signal handler yet and is killed by the signal.
            if (code != 0 && !(code == 128 + Signals.Terminate && member.LogSinceStart.Length == 0))
            {
                context.AddViolation($"{member} exited after SIGTERM with code {code}\n{member.LogTail}");
            }

            context.Counts.Add("restart in order", 1);
            context.Release([member]);
            await WaitServingAsync(context, member, heal);
            context.Mark("restart", member.Name, from);
        }
    }

    /// <summary>Temporarily shifts the wall clock of one member by the fault's amount, in seconds.</summary>
    public static async Task ShiftClockAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var member = context.Find(fault.Target)[0];
        var from = HistoryRecorder.Now;
        Set(member, fault.Amount);
        context.Counts.Add("wall clock shifted", 1);
        await FaultContext.WaitAsync(fault, heal);
        Set(member, 0);
        context.Mark($"clock {fault.Amount:+#;-#} s", member.Name, from);
    }

    /// <summary>
    /// Returns the wrapper command that lets a test shift the member's wall clock. The monotonic clock and timers are
    /// not affected.
    /// </summary>
    public static IReadOnlyList<string> ClockWrapper(MemberProcess member)
    {
        Set(member, 0);
        return
        [
            "env",
            $"LD_PRELOAD={FaultTools.FakeTime}",
            $"FAKETIME_TIMESTAMP_FILE={ClockFile(member)}",
            "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1",
            // Otherwise libfaketime 0.9.10 ends each timed wait of the runtime at once.
            "FAKETIME_FORCE_MONOTONIC_FIX=0",
            "FAKETIME_DONT_RESET=1",
            "NO_FAKE_STAT=1",
        ];
    }

    /// <summary>Keeps the directory itself, which may be a mount point.</summary>
    private static void Empty(string directory)
    {
        Array.ForEach(Directory.GetFiles(directory), File.Delete);
        Array.ForEach(Directory.GetDirectories(directory), inner => Directory.Delete(inner, recursive: true));
    }

    private static void Set(MemberProcess member, int seconds) =>
        File.WriteAllText(ClockFile(member), $"{seconds:+0;-0;+0}\n");

    private static string ClockFile(MemberProcess member) => member.LogFile + ".clock";

    private static async Task WaitServingAsync(FaultContext context, MemberProcess member, CancellationToken heal)
    {
        var end = HistoryRecorder.Now + 10_000_000_000;
        using var client = context.Cluster.Connect(member);
        while (!heal.IsCancellationRequested && HistoryRecorder.Now < end)
        {
            try
            {
                await client.ReadRevisionAsync(TimeSpan.FromSeconds(1));
                return;
            }
            catch (Grpc.Core.RpcException)
            {
                await FaultContext.WaitAsync(TimeSpan.FromMilliseconds(50), heal);
            }
        }
    }
}
