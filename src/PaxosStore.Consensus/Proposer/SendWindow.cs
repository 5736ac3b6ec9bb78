namespace PaxosStore.Consensus;

/// <summary>
/// Tracks the values that a leader has sent to one member and that the member has not answered. The window holds no
/// values, so a slow member costs the leader no memory: it skips the slots chosen while its window has no capacity.
/// </summary>
/// <param name="maxBytes">The number of unanswered bytes at which the window is full.</param>
internal sealed class SendWindow(int maxBytes)
{
    // Each message counts as this many bytes more than its values. Otherwise the window would admit a huge number of
    // tiny messages, whose framing and buffers cost more than their content.
    private const int MessageOverhead = 1 << 10;

    // Oldest first.
    private readonly Queue<Send> _unanswered = new();
    private readonly Queue<Send> _lost = new();
    private long _bytes;

    /// <summary>Gets or sets whether the member gets no values, because it has to fetch older ones first.</summary>
    public bool IsPaused { get; set; }

    /// <summary>Gets the highest slot sent.</summary>
    public Slot Last { get; private set; }

    /// <summary>Gets the time at which the oldest unanswered message was sent, or null if there is none.</summary>
    public TimeSpan? WaitsSince => _unanswered.TryPeek(out var oldest) ? oldest.At : null;

    /// <summary>Returns whether the member may get more values.</summary>
    /// <remarks>
    /// A member that owes a vote for a chosen slot is slower than the quorum, and gets only half the window. It may
    /// fall so far behind that it needs a snapshot, and its link then carries all values in the window a second time.
    /// </remarks>
    public bool HasCapacity(Slot chosen)
    {
        var isSlow = _unanswered.TryPeek(out var oldest) && oldest.Last <= chosen;
        return !IsPaused && _bytes < (isSlow ? maxBytes / 2 : maxBytes);
    }

    /// <summary>Records a message with the values of a range of slots.</summary>
    public void Add(Slot first, Slot last, int bytes, TimeSpan now)
    {
        var send = new Send(first, last, bytes + MessageOverhead, now);
        _unanswered.Enqueue(send);
        _bytes += send.Bytes;
        Last = Slot.Max(Last, last);
    }

    /// <summary>Records a vote. An acceptor answers in order, so earlier unanswered messages were lost.</summary>
    public void OnAccepted(Slot first)
    {
        var earlier = IndexOf(first);
        if (earlier < 0)
        {
            return;
        }

        for (; earlier > 0; earlier--)
        {
            _lost.Enqueue(Dequeue());
        }

        Dequeue();
    }

    /// <summary>Records that every message sent before a ping has had its answer or was lost.</summary>
    public void OnPong(TimeSpan pingSentAt)
    {
        while (WaitsSince < pingSentAt)
        {
            _lost.Enqueue(Dequeue());
        }
    }

    /// <summary>Stops waiting for the answers about chosen slots.</summary>
    public void ForgetThrough(Slot chosen)
    {
        while (_unanswered.TryPeek(out var oldest) && oldest.Last <= chosen)
        {
            Dequeue();
        }
    }

    /// <summary>Takes the slots of the next lost message that are not chosen yet, or returns null.</summary>
    public (Slot First, Slot Last)? TakeLost(Slot chosen)
    {
        while (_lost.TryDequeue(out var send))
        {
            if (send.Last > chosen)
            {
                return (Slot.Max(send.First, chosen.Next), send.Last);
            }
        }

        return null;
    }

    private int IndexOf(Slot first)
    {
        var index = 0;
        foreach (var send in _unanswered)
        {
            if (send.First == first)
            {
                return index;
            }

            index++;
        }

        return -1;
    }

    private Send Dequeue()
    {
        var send = _unanswered.Dequeue();
        _bytes -= send.Bytes;
        return send;
    }

    private readonly record struct Send(Slot First, Slot Last, int Bytes, TimeSpan At);
}
