namespace PaxosStore.Kv.Memory;

/// <summary>
/// Something that uses memory for a client and can be cancelled, such as a connection or a backup. It is thread-safe.
/// </summary>
public abstract class MemoryHolder(MemoryAccount account) : IDisposable
{
    private const long RetainsNothing = long.MaxValue;

    private readonly Lock _gate = new();
    private long _retainsFrom = RetainsNothing;
    private long _retainedStateBytes;
    private bool _isClosed;
    private bool _isDisposed;

    /// <summary>The account that this holder is charged to.</summary>
    public MemoryAccount Account => account;

    /// <summary>The charged bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>The user that the memory counts for. All holders without a user share the empty name.</summary>
    public string Owner { get; protected set; } = "";

    /// <summary>Whether the holder is a connection that has not completed its TLS handshake.</summary>
    public bool IsConnecting { get; set; }

    /// <summary>The size of the discarded history that this holder may keep in memory.</summary>
    public long RetainedBytes => Math.Min(DiscardedBytes, _retainedStateBytes);

    /// <summary>The size of all that was discarded since the holder took its view.</summary>
    internal long DiscardedBytes => Math.Max(0, Account.DiscardedBytes - Volatile.Read(ref _retainsFrom));

    /// <summary>Whether the holder has been cancelled or disposed.</summary>
    protected bool IsClosed => Volatile.Read(ref _isClosed);

    /// <summary>
    /// The client's address. It tells apart the holders of one owner, such as callers without a user.
    /// </summary>
    protected internal virtual string Address => "";

    /// <summary>Whether the holder waits for a client that does not send or read.</summary>
    protected internal virtual bool IsStalled => false;

    /// <summary>
    /// The time since the last request. Among small holders, the longest idle one is cancelled first.
    /// </summary>
    protected internal virtual TimeSpan IdleTime => TimeSpan.Zero;

    /// <summary>
    /// Charges memory before it is allocated, and cancels other holders if necessary. Returns false, and charges
    /// nothing, if this holder is cancelled or would be the next one.
    /// </summary>
    public bool TryCharge(long bytes)
    {
        if (!TryAdd(bytes))
        {
            return false;
        }

        if (Account.Admit(this))
        {
            return true;
        }

        Release(bytes);
        return false;
    }

    /// <summary>Charges memory that cannot be refused, or cancels the holder and returns false.</summary>
    public bool ChargeOrClose(long bytes)
    {
        if (TryCharge(bytes))
        {
            return true;
        }

        Evict();
        return false;
    }

    /// <summary>Cancels the holder, because the member needs its memory.</summary>
    public void Evict()
    {
        if (!IsClosed)
        {
            Close();
            OnCancelled();
        }
    }

    /// <summary>Takes back a charge.</summary>
    public void Release(long bytes)
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                Add(-bytes);
            }
        }
    }

    /// <summary>Takes back all charges. A second call does nothing.</summary>
    public void Dispose()
    {
        Close();
        lock (_gate)
        {
            _isDisposed = true;
            Add(-Bytes);
        }

        OnDisposed();
        GC.SuppressFinalize(this);
    }

    /// <summary>Removes the holder from the account. Its charges count as closing until it releases them.</summary>
    protected internal void Close()
    {
        Account.Close(this);
        lock (_gate)
        {
            if (!_isClosed)
            {
                _isClosed = true;
                Account.Add(-Bytes);
                Account.AddClosing(Bytes);
            }
        }
    }

    /// <summary>Frees the holder's memory. It runs on any thread, also between batches, and must not block.</summary>
    protected internal abstract void OnCancelled();

    /// <summary>Enters the account. Call it once, when the holder is ready to be cancelled.</summary>
    protected void Open() => account.Open(this);

    /// <summary>Runs after the holder has left the account.</summary>
    protected virtual void OnDisposed() { }

    /// <summary>
    /// Sets whether the holder keeps a view of the present state, which then outlives its compaction.
    /// </summary>
    protected void RetainState(bool retains)
    {
        _retainedStateBytes = Account.StateBytes;
        Volatile.Write(ref _retainsFrom, retains ? Account.DiscardedBytes : RetainsNothing);
    }

    private bool TryAdd(long bytes)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                Add(bytes);
            }

            return !_isClosed;
        }
    }

    private void Add(long bytes)
    {
        Bytes += bytes;
        if (_isClosed)
        {
            Account.AddClosing(bytes);
        }
        else
        {
            Account.Add(bytes);
        }
    }
}
