using PaxosStore.Kv;

namespace PaxosStore.Api;

/// <summary>
/// Caches this member's status for up to <see cref="MaxAge"/>, because it describes all members. Use it for
/// values that rarely change, such as whether the member votes or has a leader.
/// </summary>
internal sealed class RecentStatus(IKvStore store, TimeProvider time)
{
    private static readonly TimeSpan MaxAge = TimeSpan.FromMilliseconds(100);

    private Sample? _last;

    internal StoreStatus Value
    {
        get
        {
            var cached = Volatile.Read(ref _last);
            if (cached is not null && time.GetElapsedTime(cached.At) < MaxAge)
            {
                return cached.Status;
            }

            var fresh = new Sample(store.Status, time.GetTimestamp());
            Volatile.Write(ref _last, fresh);
            return fresh.Status;
        }
    }

    private sealed record Sample(StoreStatus Status, long At);
}
