using PaxosStore.Kv.Machine;

namespace PaxosStore.Node;

/// <summary>The progress of the member. Each value has one writer; any thread may read it.</summary>
internal sealed class MemberProgress(KvView initial)
{
    public sealed record Point(KvView View, TimeSpan At);

    private const long Never = long.MinValue;

    private Point _applied = new(initial, TimeSpan.Zero);
    private ulong _leader;
    private long _leaderContactTicks;
    private long _chosenSlot;
    private long _lastBackupTicks = Never;
    private volatile bool _hasCaughtUp;

    /// <summary>Whether the member has completed a linearizable read since it started.</summary>
    public bool HasCaughtUp => _hasCaughtUp;

    public Actors.ApplyWatchdog Watchdog { get; } = new();

    public Joining.MemberChanges MemberChanges { get; } = new();

    public KvView View => Volatile.Read(ref _applied).View;

    /// <summary>The applied state, and the elapsed time at which the member applied its last slot.</summary>
    public Point Applied => Volatile.Read(ref _applied);

    public ulong Leader
    {
        get => Volatile.Read(ref _leader);
        set => Volatile.Write(ref _leader, value);
    }

    /// <summary>The elapsed time at which this member last led or heard from a leader.</summary>
    public TimeSpan LeaderContactAt
    {
        get => new(Volatile.Read(ref _leaderContactTicks));
        set => Volatile.Write(ref _leaderContactTicks, value.Ticks);
    }

    /// <summary>
    /// The elapsed time at which the newest verified backup began; negative if it precedes the start, null if there is
    /// none.
    /// </summary>
    public TimeSpan? LastBackupAt
    {
        get => Volatile.Read(ref _lastBackupTicks) is not Never and var ticks ? new TimeSpan(ticks) : null;
        set => Volatile.Write(ref _lastBackupTicks, value?.Ticks ?? Never);
    }

    /// <summary>Gets the highest known chosen watermark. It never decreases, even during log replay.</summary>
    public long ChosenSlot => Volatile.Read(ref _chosenSlot);

    /// <summary>Records that all slots up to this one are chosen.</summary>
    public void RecordChosen(long slot) => Volatile.Write(ref _chosenSlot, Math.Max(slot, ChosenSlot));

    public void RecordCaughtUp() => _hasCaughtUp = true;

    public void RecordApplied(KvView view, TimeSpan now) => Volatile.Write(ref _applied, new Point(view, now));

    /// <summary>Publishes a view of the same state that needs less memory.</summary>
    public void ReplaceView(KvView view) =>
        Volatile.Write(ref _applied, new Point(view, Volatile.Read(ref _applied).At));

    /// <summary>
    /// Estimates the log time at this moment, to show the remaining time of key leases on an idle cluster.
    /// </summary>
    public TimeSpan EstimateLogTime(TimeSpan now)
    {
        var point = Volatile.Read(ref _applied);
        return point.View.LogTime + (now - point.At);
    }
}
