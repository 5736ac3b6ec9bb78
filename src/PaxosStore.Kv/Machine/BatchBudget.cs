using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Limits the work of one batch, as <see cref="KvState.Work"/> counts it. Each caller has a share, and a caller is one
/// user at one member. A command that starts within the share completes, so a request of any size succeeds.
/// The batch also ends at a fixed sum of written bytes, whoever wrote them.
/// </summary>
/// <remarks>
/// These constants decide which commands run, so changing them requires a new <see cref="FeatureLevel"/>.
/// </remarks>
internal sealed class BatchBudget(KvState state)
{
    /// <summary>The work of visiting 262,144 records, or of writing 4 MiB.</summary>
    public const long DefaultShare = 1 << 18;

    /// <summary>A batch holds this many shares.</summary>
    public const int Shares = 4;

    private readonly Dictionary<(ulong Session, string? User), long> _spentBy = [];
    private (ulong Session, string? User) _caller;
    private long _share;
    private long _left;
    private long _leftToCaller;
    private long _startedAt;
    private long _endsAtWrittenUnits;

    /// <summary>Whether the current caller may start another command.</summary>
    public bool HasRoom =>
        state.Work - _startedAt < Math.Min(_leftToCaller, _left) && WrittenUnits < _endsAtWrittenUnits;

    private long WrittenUnits => state.Store.WrittenUnits + (state.Auth.Bytes / MvccStore.WrittenBytesPerUnit);

    public void BeginBatch(long share)
    {
        _spentBy.Clear();
        _share = share;
        _left = Shares * share;

        // The sum is more than one caller can write, so no caller alone can keep the others waiting.
        var commandUnits = state.Quota.WriteLimitBytes / MvccStore.WrittenBytesPerUnit;
        _endsAtWrittenUnits = WrittenUnits + Math.Max(_left, share + commandUnits);
    }

    /// <summary>Starts a command, or returns false if it must wait for a later batch.</summary>
    public bool TryBegin(ulong session, Caller? caller)
    {
        _caller = (session, caller?.User);
        _leftToCaller = _share - _spentBy.GetValueOrDefault(_caller);
        _startedAt = state.Work;
        return HasRoom;
    }

    /// <summary>Charges the current command. Its excess over the share takes nothing from other callers.</summary>
    public void End()
    {
        var spent = Math.Min(state.Work - _startedAt, _leftToCaller);
        _spentBy[_caller] = _share - _leftToCaller + spent;
        _left -= spent;
    }
}
