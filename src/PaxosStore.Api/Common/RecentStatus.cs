using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>
/// This node's status, cheap enough for every request. A fresh status may cost system calls, so this one is up to
/// <see cref="Age"/> old. Its readers need facts that change slowly: whether the node has a vote and a leader.
/// </summary>
internal sealed class RecentStatus(IKvStore store, TimeProvider time)
{
    private static readonly TimeSpan Age = TimeSpan.FromMilliseconds(100);

    private Sample? _last;

    internal StoreStatus Value
    {
        get
        {
            var known = Volatile.Read(ref _last);
            if (known is not null && time.GetElapsedTime(known.At) < Age)
            {
                return known.Status;
            }

            return Refresh();
        }
    }

    /// <summary>Takes and returns a fresh status, for decisions with a lasting effect.</summary>
    internal StoreStatus Refresh()
    {
        var fresh = new Sample(store.Status, time.GetTimestamp());
        Volatile.Write(ref _last, fresh);
        return fresh.Status;
    }

    private sealed record Sample(StoreStatus Status, long At);
}
