using PaxosStore.Kv.Auth;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Limits the work of one batch, as <see cref="KvState.Work"/> counts it. Each caller has a share, and a caller is one
/// user at one member. A command that starts within the share always completes, so a request of any size succeeds.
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

    /// <summary>Whether the current caller may start another command.</summary>
    public bool HasRoom => state.Work - _startedAt < Math.Min(_leftToCaller, _left);

    public void BeginBatch(long share)
    {
        _spentBy.Clear();
        _share = share;
        _left = Shares * share;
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
