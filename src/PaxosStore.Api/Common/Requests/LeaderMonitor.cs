using Microsoft.Extensions.Options;
using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>
/// Cancels streams that require a leader when this member has had no leader for the grace period. All streams share one
/// timer. Each stream uses the cancellation token that was current when it began.
/// </summary>
internal sealed class LeaderMonitor : IDisposable
{
    private readonly IKvStore _store;
    private readonly TimeProvider _time;
    private readonly TimeSpan _gracePeriod;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    private CancellationTokenSource _leaderLost = new();
    private long _lastSeen;

    public LeaderMonitor(IKvStore store, IOptions<CommonOptions> options, TimeProvider time)
    {
        _store = store;
        _time = time;
        _gracePeriod = options.Value.LeaderLossGrace;
        _lastSeen = _time.GetTimestamp();
        var period = TimeSpan.FromMilliseconds(Math.Max(10, _gracePeriod.TotalMilliseconds / 6));
        _timer = _time.CreateTimer(_ => Check(), null, period, period);
    }

    /// <summary>Gets a token that is cancelled when this member has had no leader for the grace period.</summary>
    internal CancellationToken LeaderLost
    {
        get
        {
            lock (_gate)
            {
                return _leaderLost.Token;
            }
        }
    }

    private void Check()
    {
        CancellationTokenSource? toCancel = null;
        lock (_gate)
        {
            if (_store.Status.LeaderId != 0)
            {
                _lastSeen = _time.GetTimestamp();
            }
            else if (_time.GetElapsedTime(_lastSeen) >= _gracePeriod)
            {
                toCancel = _leaderLost;
                _leaderLost = new CancellationTokenSource();
                _lastSeen = _time.GetTimestamp();
            }
        }

        toCancel?.Cancel();
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_gate)
        {
            _leaderLost.Dispose();
        }
    }
}
