using PaxosStore.Kv;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Remembers since when this member has renewed a session for a client that has not signed in. The protocol resumes a
/// session before the sign-in, so a deleted user could otherwise keep its locks by reconnecting.
/// </summary>
internal sealed class UnadmittedSessions(IKvStore store, ZooKeeperOptions options, TimeProvider time)
{
    private const int MinPruneCount = 64;

    // A session that outlives so many timeouts has signed in at another member.
    private const int TimeoutsToForget = 20;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, long> _since = [];
    private int _pruneAt = MinPruneCount;

    /// <summary>Returns whether the session's client has had less than a time to sign in.</summary>
    public bool MayRenew(long session, TimeSpan limit)
    {
        lock (_gate)
        {
            if (_since.Count >= _pruneAt)
            {
                var view = store.View;
                foreach (var ended in _since.Keys.Where(id => !ZnodeSession.Exists(view, id)))
                {
                    _since.Remove(ended);
                }

                _pruneAt = Math.Max(MinPruneCount, 2 * _since.Count);
            }

            var isRecent =
                _since.TryGetValue(session, out var since)
                && time.GetElapsedTime(since).TotalMilliseconds < (double)TimeoutsToForget * options.MaxTimeoutMs;
            _since[session] = isRecent ? since : time.GetTimestamp();
            return !isRecent || time.GetElapsedTime(since) < limit;
        }
    }

    public void OnAdmitted(long session)
    {
        lock (_gate)
        {
            _since.Remove(session);
        }
    }
}
