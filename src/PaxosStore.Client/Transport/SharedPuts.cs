namespace PaxosStore.Client.Transport;

/// <summary>
/// Lets concurrent puts share a call, because a call costs the client and the member more than a small put does. A put
/// waits only for work that is in the thread pool's queue, and never for a timer or for another put's reply.
/// </summary>
internal sealed class SharedPuts(PaxosStoreClient client) : IThreadPoolWorkItem
{
    // With fewer puts in flight, a second one would seldom arrive in time, and the first would be delayed for nothing.
    private const int MinInFlight = 8;

    // A group must fit into one call of OrderedWrites, which would otherwise send its parts one after the other.
    private const int MaxPutBytes = 1 << 10;
    private const int MaxPuts = 128;

    private readonly object _gate = new();
    private List<PendingWrite> _waiting = [];
    private bool _isQueued;
    private int _inFlight;

    // The puts that have their results, but whose callers have not run yet. Many of those callers will put again.
    private int _resuming;

    /// <summary>Counts a put until <see cref="End"/>, and returns whether it should share a call.</summary>
    internal bool Begin(PutOperation put) =>
        Interlocked.Increment(ref _inFlight) > MinInFlight
        && put.Key.Length + put.Value.Length <= MaxPutBytes
        && client.Connection.Identity.IsRegistered;

    internal void End() => Interlocked.Decrement(ref _inFlight);

    /// <summary>Gives a put its result, unless it was canceled.</summary>
    internal void Complete(PendingWrite write, TransactionResult result)
    {
        Interlocked.Increment(ref _resuming);
        if (!write.TrySetResult(result))
        {
            OnResumed();
        }
    }

    /// <summary>Runs a put in a shared call. It has its own span, duration and cancellation.</summary>
    internal Task<PutResult> PutAsync(PutOperation put, CancellationToken cancellation) =>
        Connection.IsObserved ? Connection.ObserveAsync("Put", async activity =>
            {
                try
                {
                    return await JoinAsync(put, cancellation).ConfigureAwait(false);
                }
                finally
                {
                    var member = client.Connection.Current.Address;
                    activity?.SetTag("server.address", member.Host).SetTag("server.port", member.Port);
                }
            }) : JoinAsync(put, cancellation);

    void IThreadPoolWorkItem.Execute()
    {
        List<PendingWrite> waiting;
        lock (_gate)
        {
            waiting = _waiting;
            _waiting = [];
            _isQueued = false;
        }

        foreach (var group in waiting.Chunk(MaxPuts))
        {
            new OrderedWrites(client, group, CancellationToken.None) { Sharing = this }.Start();
        }
    }

    private async Task<PutResult> JoinAsync(PutOperation put, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        var write = new PendingWrite(Transaction.Of(put), cancellation);
        lock (_gate)
        {
            _waiting.Add(write);
            QueueIfDue();
        }

        using var canceled = cancellation.UnsafeRegister(static (it, _) => ((PendingWrite)it!).Cancel(), write);
        var result = await write.Task.ConfigureAwait(false);
        OnResumed();
        return (PutResult)result.Results[0];
    }

    private void OnResumed()
    {
        if (Interlocked.Decrement(ref _resuming) == 0)
        {
            lock (_gate)
            {
                QueueIfDue();
            }
        }
    }

    /// <summary>An idle thread would otherwise send each put alone, while a reply releases its callers.</summary>
    private void QueueIfDue()
    {
        if (!_isQueued && _waiting.Count > 0 && (Volatile.Read(ref _resuming) == 0 || _waiting.Count >= MaxPuts))
        {
            _isQueued = true;
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }
}
