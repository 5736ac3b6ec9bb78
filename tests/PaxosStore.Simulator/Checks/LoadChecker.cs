using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Checks flow control and liveness while the clients keep the links full; see <see cref="LoadPlans"/>. These runs
/// lose no message between living members, so nothing excuses a resend.
/// </summary>
internal sealed class LoadChecker(Plan plan)
{
    // The part of the link's bandwidth that a snapshot must get.
    private const double MinSnapshotShare = 0.25;

    // The arrival time of each value sent, by receiver. A promise's entries count for each sender.
    private readonly Dictionary<(int To, int PromisedBy, Ballot Ballot, Slot Slot), long> _arrivals = [];
    private readonly Dictionary<(int To, Slot Snapshot, int Index), long> _pieceArrivals = [];

    // The members whose votes fill their memory, so that they cast no more, and the newest data that each has fetched.
    private readonly HashSet<int> _full = [];
    private readonly Dictionary<int, (Slot Slot, int Piece)> _fetched = [];
    private long _gapShrankAt;

    private Ballot _ballot;
    private int _elections;
    private long _lastWriteAt;
    private long _snapshotBeganAt;
    private (int Source, long At) _lastPiece;

    /// <summary>Gets the bound of a link's queue: a window of votes, one of promises, a fetch, and writes.</summary>
    private long MaxQueuedBytes => (2L * plan.Options.PipelineBytes) + ((2L + plan.Clients) * LoadPlans.ValueBytes);

    private bool ExpectsElection => plan.Load is Load.LeaderDies or Load.LeaderStalls;

    public void OnSent(int from, int to, Message message, long queuedBytes, long arrival, long now)
    {
        if (queuedBytes > MaxQueuedBytes)
        {
            throw new ViolationException("unbounded queue", $"{queuedBytes} B wait from n{from + 1} to n{to + 1}");
        }

        RecordCatchUp(to, message, arrival);
        switch (message)
        {
            case Accept m:
                _ballot = m.Ballot;
                RecordValues(to, m.Ballot, m.First, m.Values.Length, arrival, now);
                break;

            // Across an election, a learner may need a value that the new leader proposes again.
            case Entries m when !ExpectsElection && now > LoadPlans.FaultAt:
                RecordValues(to, _ballot, m.First, m.Values.Length, arrival, now);
                break;
            case SnapshotPiece m:
                // The wait for a source that has crashed says nothing about the use of the link.
                _snapshotBeganAt +=
                    from != _lastPiece.Source && HasCrashSince(_lastPiece.At, now) ? now - _lastPiece.At : 0;
                _snapshotBeganAt = m.Index == 0 ? now : _snapshotBeganAt;
                _lastPiece = (from, now);
                if (plan.Load == Load.StallingFollower)
                {
                    RecordPiece(to, m, arrival, now);
                }

                break;
            case Promise m:
                foreach (var entry in m.Entries)
                {
                    Record((to, from, m.Ballot, entry.Slot), arrival, now);
                }

                break;
        }
    }

    public void OnInstalled(int node, int bytes, long now)
    {
        var share = bytes * 1e6 / (now - _snapshotBeganAt) / plan.Bandwidths![node];
        if (share < MinSnapshotShare && plan.Load != Load.StallingFollower)
        {
            throw new ViolationException("slow catch-up", $"the snapshot for n{node + 1} used {share:P0} of the link");
        }
    }

    /// <summary>
    /// Checks the memory of a member's votes that are not chosen: its limit, and a window beyond it.
    /// </summary>
    public void OnVoted(int node, long unchosenBytes)
    {
        var isFull = unchosenBytes >= Math.Max(plan.Options.LogMemoryBytes, plan.Options.PipelineBytes);
        _ = isFull ? _full.Add(node) : _full.Remove(node);
        if (unchosenBytes > plan.Options.LogMemoryBytes + (2 * plan.Options.PipelineBytes))
        {
            throw new ViolationException("unbounded log", $"n{node + 1} can't evict {unchosenBytes} B of votes");
        }
    }

    public void OnElected(long now) => _elections += now > LoadPlans.FaultAt ? 1 : 0;

    public void OnWritten(long now) => _lastWriteAt = now;

    /// <summary>Checks the run when the load ends.</summary>
    public void Finish()
    {
        if (Math.Max(_lastWriteAt, _gapShrankAt) < plan.FaultsEnd * 3 / 4)
        {
            throw new ViolationException("no progress under load", $"the last write completed at {_lastWriteAt} us");
        }

        if (ExpectsElection && _elections == 0)
        {
            throw new ViolationException("leader does not hand over", "its disk has stopped");
        }

        if (!ExpectsElection && _elections > 0)
        {
            throw new ViolationException("needless election", $"{_elections} new leaders although none failed");
        }
    }

    /// <summary>
    /// A follower that lags far casts no vote until it has closed its gap, so writes may wait for as long as that
    /// takes. Without writes the gap does not grow. The wait therefore ends if the follower keeps getting data that it
    /// lacked.
    /// </summary>
    private void RecordCatchUp(int to, Message message, long arrival)
    {
        (Slot, int)? reached = message switch
        {
            Entries { Values.IsEmpty: false } m => (m.First + m.Values.Length, 0),
            SnapshotPiece m => (m.Base.Through, m.Index),
            _ => null,
        };
        if (reached?.CompareTo(_fetched.GetValueOrDefault(to)) > 0)
        {
            _fetched[to] = reached.Value;
            _gapShrankAt = _full.Contains(to) ? Math.Max(_gapShrankAt, arrival) : _gapShrankAt;
        }
    }

    private void RecordPiece(int to, SnapshotPiece piece, long arrival, long now)
    {
        var key = (to, piece.Base.Through, piece.Index);
        if (_pieceArrivals.GetValueOrDefault(key) > now)
        {
            throw new ViolationException("resent in transit", $"piece {piece.Index} is still on its way to n{to + 1}");
        }

        _pieceArrivals[key] = arrival;
    }

    private void RecordValues(int to, Ballot ballot, Slot first, int count, long arrival, long now)
    {
        for (var i = 0; i < count; i++)
        {
            Record((to, -1, ballot, first + i), arrival, now);
        }
    }

    private void Record((int To, int PromisedBy, Ballot Ballot, Slot Slot) key, long arrival, long now)
    {
        if (_arrivals.GetValueOrDefault(key) > now)
        {
            throw new ViolationException("resent in transit", $"{key.Slot} is still on its way to n{key.To + 1}");
        }

        _arrivals[key] = arrival;
    }

    private bool HasCrashSince(long since, long now) =>
        plan.Faults.Any(fault => fault.Kind == FaultKind.CrashFollower && fault.At >= since && fault.At <= now);
}
