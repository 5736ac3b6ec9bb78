using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Retired;

/// <summary>
/// Replays the log of a data directory of format 1, whose commands are older than feature level 1.
/// </summary>
/// <remarks>
/// The members of such a cluster have snapshots at different slots, so each replays another part of the log. They reach
/// the same state only if the replay is exact. Two kinds of rules differ:
/// <list type="bullet">
/// <item>The owners of leases, the keys of indexes, and the timers of znodes and of agents' checks. These follow
/// <see cref="LevelRules.Format1"/> until an <see cref="EndFormat1Command"/>.</item>
/// <item>The limits of space and work. A replay is exact as long as none of them decides anything, and reports a
/// <see cref="Difference"/> otherwise.</item>
/// </list>
/// </remarks>
public sealed class Format1Replay : IApplyObserver
{
    private const string Limit = "a write near a limit of the store or of a quota";

    private Before _before;

    private Format1Replay() { }

    /// <summary>The first thing that the replay has met whose effect may differ from that in format 1.</summary>
    public string? Difference { get; private set; }

    /// <summary>Marks a state that has been loaded from format 1, and serves no client yet.</summary>
    public static void Mark(KvStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        machine.Rebuild(state => state.Cluster = state.Cluster with { DataVersion = DataVersion.Format1 });
    }

    /// <summary>Marks such a state, and looks for a <see cref="Difference"/> in all batches that it applies.</summary>
    public static Format1Replay Begin(KvStateMachine machine)
    {
        Mark(machine);
        var replay = new Format1Replay();
        machine.Observer = replay;
        return replay;
    }

    void IApplyObserver.OnExpiring(KvState state)
    {
        _before = Measure(state);
        Difference ??= FindCompaction(state);
    }

    void IApplyObserver.OnExpired(KvState state) => Difference ??= FindDifference(state, _before);

    void IApplyObserver.OnApplying(KvState state) => _before = Measure(state);

    void IApplyObserver.OnApplied(KvState state, KvCommand command, AppliedCommand applied) =>
        Difference ??= FindDifference(state, _before, command, applied);

    private static Before Measure(KvState state) =>
        new(
            state.Store.Revision,
            state.Store.Leases.Table.Count,
            state.Auth.Bytes,
            IsWithinLimits(state),
            state.Restore is not null
        );

    /// <summary>Describes why the expiry of leases may have had another effect in format 1, or returns null.</summary>
    private static string? FindDifference(KvState state, Before before)
    {
        var hasWritten =
            state.Store.Revision != before.Revision
            || state.Store.Leases.Table.Count > before.Leases
            || state.Auth.Bytes > before.AuthBytes;
        return hasWritten && !(before.IsWithinLimits && IsWithinLimits(state)) ? Limit : null;
    }

    /// <summary>Describes why a command may have had another effect in format 1, or returns null.</summary>
    private static string? FindDifference(KvState state, Before before, KvCommand command, AppliedCommand applied) =>
        command switch
        {
            _ when before.IsRestoring && state.Restore is null => "a restore or a migration",
            _ when applied.IsDeferred => "more work than one batch may do",
            _ when !applied.Repeat && IsRefusedByLimit(applied.Result) => Limit,

            // In a full store, these drop the output of a check, and so write nothing.
            CheckStatusCommand or ProbeCommand when !before.IsWithinLimits => Limit,
            _ => FindDifference(state, before),
        };

    /// <summary>Describes a compaction for lack of space that format 1 has made here, or returns null.</summary>
    private static string? FindCompaction(KvState state)
    {
        var (store, settings) = (state.Store, state.Cluster.Settings);
        var history = GetSuperseded(state) + Footprint.InMemory(store.LastTombstoneBytes);
        var minHistory = settings.Limit.Select(static limit => limit / Costs.PartDivisor);

        // The first test spares the walk through the leases.
        return settings.Retention.IsAutomatic && Exceeds(store.Leases.Bytes) && Exceeds(MeasureLocks(state))
            ? "a compaction for lack of space"
            : null;

        bool Exceeds(long lockBytes) =>
            !history.IsWithin(Footprint.Max(settings.Limit - GetLive(state, lockBytes), minHistory));
    }

    private static bool IsRefusedByLimit(KvResult result) =>
        result switch
        {
            SequenceResult sequence => sequence.Results.Any(IsRefusedByLimit),
            RefusedResult refused => refused.Code
                is KvErrorCode.NoSpace
                    or KvErrorCode.NoMemory
                    or KvErrorCode.QuotaExceeded
                    or KvErrorCode.QuotaDoesNotFit
                    or KvErrorCode.ShareExceeded
                    or KvErrorCode.TooCostly,
            _ => false,
        };

    /// <summary>Returns true only if the state is within all limits, by both measures.</summary>
    private static bool IsWithinLimits(KvState state)
    {
        var (store, quota, settings) = (state.Store, state.Quota, state.Cluster.Settings);
        var history = settings.Retention.IsAutomatic ? default : GetSuperseded(state);
        return (GetLive(state, lockBytes: store.Leases.Bytes) + history).IsWithin(settings.Limit)
            && quota is { AllowsCheckOutput: true, AllowsRewrite: true }
            && store.Leases.ClientLeases < quota.MaxClientLeases / 2
            && ZnodeConnectCommand.MeasureSessions(store.Reader) < quota.MaxSessionBytes / 2
            && store
                .Prefixes.Used.Zip(store.Quotas.All, (used, own) => Unpack(used).IsWithin(own.Limit))
                .All(fits => fits);

        Footprint Unpack(Footprint used) =>
            used with
            {
                MemoryBytes = used.MemoryBytes + Math.Min(used.LargeBytes, GetPackingBytes(state)),
            };
    }

    /// <summary>Format 1 packs no keys, and charges each lease and the lock delay of each lock.</summary>
    private static Footprint GetLive(KvState state, long lockBytes)
    {
        var leaseBytes = (long)state.Store.Leases.Table.Count * Costs.LeaseBytes;
        return state.Store.Data
            + new Footprint(0, GetPackingBytes(state))
            + Footprint.InMemory(leaseBytes + lockBytes + state.Auth.Bytes);
    }

    private static long GetPackingBytes(KvState state) => state.Store.Packing.All * Costs.PackingSavesBytes;

    private static Footprint GetSuperseded(KvState state) => state.Store.Superseded - state.Store.Packing.HistorySize;

    private static long MeasureLocks(KvState state) =>
        state
            .Store.Leases.Table.Values.Where(lease => lease.Ending == LeaseEnding.Catalog)
            .SelectMany(lease => lease.Keys)
            .Where(key => key[0] == (byte)KeySpace.User)
            .Sum(key => key.Length + 1L + Costs.VersionBytes);

    private readonly record struct Before(
        long Revision,
        int Leases,
        long AuthBytes,
        bool IsWithinLimits,
        bool IsRestoring
    );
}
