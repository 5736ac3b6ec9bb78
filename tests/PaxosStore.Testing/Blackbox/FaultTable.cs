using PaxosStore.Testing.Blackbox.Faults;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Injects a fault, and reverts it when its duration elapses or the fault phase ends.</summary>
internal delegate Task Injection(FaultContext context, PlannedFault fault, CancellationToken heal);

/// <summary>Maps each fault kind to its implementation.</summary>
internal static class FaultTable
{
    private static readonly Dictionary<string, (Injection Inject, Func<bool> IsPossible)> Table = new()
    {
        ["kill"] = (MemberFaults.KillAsync, Always),
        ["restart-cluster"] = (MemberFaults.RestartClusterAsync, Always),
        ["pause"] = (MemberFaults.PauseAsync, Always),
        ["rolling"] = (MemberFaults.RollAsync, Always),
        ["clock"] = (MemberFaults.ShiftClockAsync, () => FaultTools.FakeTime is not null),
        ["members"] = (AdminFaults.ReplaceMemberAsync, Always),
        ["resize"] = (AdminFaults.ResizeAsync, Always),
        ["restore"] = (RestoreFaults.RestoreAsync, Always),
        ["wipe"] = (MemberFaults.WipeAsync, Always),
        ["auth"] = (AdminFaults.ToggleAuthAsync, Always),
        ["move-leader"] = (AdminFaults.MoveLeaderAsync, Always),
        ["isolate"] = (LinkFaults.IsolateAsync, Always),
        ["one-way"] = (LinkFaults.OneWayAsync, Always),
        ["partition"] = (LinkFaults.PartitionAsync, Always),
        ["delay"] = (LinkFaults.DelayAsync, Always),
        ["reset"] = (LinkFaults.ResetAsync, Always),
        ["bandwidth"] = (LinkFaults.ThrottleAsync, Always),
        ["damage"] = (LinkFaults.DamageAsync, Always),
        ["packet-loss"] = (LinkFaults.LosePacketsAsync, () => FaultTools.Sandbox),
        ["disk-error"] = (DiskFaults.FailAsync, () => FaultTools.Strace),
        ["disk-no-space"] = (DiskFaults.FailAsync, () => FaultTools.Strace),
        ["kill-at-sync"] = (DiskFaults.KillAtSyncAsync, () => FaultTools.Strace),
        ["slow-disk"] = (DiskFaults.SlowAsync, () => FaultTools.Strace),
        ["full-disk"] = (DiskFaults.FillAsync, () => FaultTools.Sandbox),
        ["database-drop"] = (DatabaseFaults.DropConnectionsAsync, Always),
        ["database-restart"] = (DatabaseFaults.RestartAsync, Always),
        ["database-failover"] = (DatabaseFaults.FailOverAsync, Always),
    };

    /// <summary>Gets the names of all kinds.</summary>
    public static IReadOnlyCollection<string> Kinds => Table.Keys;

    /// <summary>Injects one fault, or counts it as skipped if this machine does not support it.</summary>
    public static async Task InjectAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var (inject, isPossible) = Table[fault.Kind];
        if (!isPossible())
        {
            context.Counts.Add($"skipped: {fault.Kind}", 1);
        }
        else
        {
            await inject(context, fault, heal);
        }
    }

    private static bool Always() => true;
}
