using PaxosStore.Consensus;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Decides when the next snapshot is due: when the log since the last one is half as large as the state. Two snapshots
/// with their logs then take about three times the state on disk, and the time of a restart grows with the state only.
/// </summary>
/// <param name="mostSlots">After this many slots, a log of an eighth of the state is enough.</param>
/// <param name="bytes">Size of the last snapshot.</param>
/// <param name="leastLogBytes">
/// Least size of the log, so that a small state is not written again after a few writes.
/// </param>
/// <param name="headStart">From 0 to 1: the share of the way to the first snapshot that counts as done.</param>
internal sealed class SnapshotTrigger(long mostSlots, long bytes, long leastLogBytes = 16 << 20, double headStart = 0)
{
    private long _slots = (long)(headStart * mostSlots);
    private long _logBytes = (long)(headStart * leastLogBytes);
    private bool _running;
    private bool _isFetched;

    /// <summary>
    /// The head start of a node, different for each voter. All voters apply the same log and would otherwise write
    /// their snapshots at the same moment. So they take turns, and the idle ones are a quorum.
    /// </summary>
    public static double HeadStart(Configuration members, NodeId node) =>
        Math.Max(0.0, members.Voters.IndexOf(node)) / members.Voters.Length;

    public void Applied(long valueBytes)
    {
        _slots++;
        _logBytes += valueBytes;
    }

    /// <summary>
    /// A peer has asked for a piece of a snapshot. Two newer snapshots would replace that one and make the peer begin
    /// anew, so the next waits until the log is as large as the last. Then a peer that fetches faster than the log
    /// grows gets all pieces, and the log still has a bound.
    /// </summary>
    public void Serving(SnapshotRequest request) => _isFetched |= request.Index > 0;

    public bool Due(long stateBytes)
    {
        if (_isFetched && _logBytes < bytes)
        {
            return false;
        }

        var weight = Math.Max(stateBytes, bytes);
        return !_running
            && (_logBytes >= Math.Max(leastLogBytes, weight / 2) || (_slots >= mostSlots && _logBytes >= weight / 8));
    }

    /// <summary>A snapshot of the current state has begun.</summary>
    public void Begun()
    {
        _running = true;
        _isFetched = false;
        _slots = 0;
        _logBytes = 0;
    }

    /// <summary>
    /// The snapshot is done. It has failed when <paramref name="size"/> is 0, and becomes due again as the log grows.
    /// </summary>
    public void Taken(long size)
    {
        _running = false;
        if (size > 0)
        {
            bytes = size;
        }
    }
}
