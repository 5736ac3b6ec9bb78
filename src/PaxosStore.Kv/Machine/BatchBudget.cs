using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Limits the work of one batch, as <see cref="KvState.Work"/> counts it. Each caller has a share, and a caller is one
/// user or one address at one member. A command that starts within the share completes, so a request of any size
/// succeeds. The batch also ends at a fixed sum of written bytes, whoever wrote them. Renewals have smaller shares of
/// their own, which no other command can spend.
/// </summary>
internal sealed class BatchBudget(KvState state)
{
    private readonly Pool _writes = new();
    private readonly Pool _renewals = new();
    private (ulong Session, string Name) _caller;
    private bool _isRenewal;
    private long _left;
    private long _startedAt;
    private long _endsAtWrittenUnits;

    /// <summary>Whether the current caller may start another command.</summary>
    public bool HasCapacity => state.Work - _startedAt < _left && (_isRenewal || WrittenUnits < _endsAtWrittenUnits);

    /// <summary>The name of the current command's caller.</summary>
    public string Caller => _caller.Name;

    private Pool Current => _isRenewal ? _renewals : _writes;

    private long WrittenUnits => state.Store.WrittenUnits + (state.Auth.Bytes / Costs.WrittenBytesPerUnit);

    public void BeginBatch(long share)
    {
        _writes.Fill(share);
        _renewals.Fill(Math.Max(1, share / Costs.SharesPerBatch));

        // One caller can write its share plus one more command, because a command that has started completes. The
        // batch's limit covers both, or a single large writer could end every batch before the others get a turn.
        var commandUnits = state.Quota.WriteLimitBytes / Costs.WrittenBytesPerUnit;
        _endsAtWrittenUnits = WrittenUnits + Math.Max(Costs.SharesPerBatch * share, share + commandUnits);
    }

    /// <summary>Starts a command, or returns false if it must wait for a later batch.</summary>
    public bool TryBegin(ulong session, KvCommand command)
    {
        _caller = (session, command.GetCallerName());
        _isRenewal = command.IsRenewal();
        _left = Current.GetLeft(_caller);
        _startedAt = state.Work;
        return HasCapacity;
    }

    /// <summary>Charges the current command. Its excess over the share takes nothing from other callers.</summary>
    public void End() => Current.Spend(_caller, Math.Min(state.Work - _startedAt, _left));

    private sealed class Pool
    {
        private readonly Dictionary<(ulong Session, string Name), long> _spentBy = [];
        private long _share;
        private long _left;

        public void Fill(long share)
        {
            _spentBy.Clear();
            _share = share;
            _left = Costs.SharesPerBatch * share;
        }

        public long GetLeft((ulong, string) caller) => Math.Min(_left, _share - _spentBy.GetValueOrDefault(caller));

        public void Spend((ulong, string) caller, long units)
        {
            _spentBy[caller] = _spentBy.GetValueOrDefault(caller) + units;
            _left -= units;
        }
    }
}
