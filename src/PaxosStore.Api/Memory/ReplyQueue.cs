using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Makes a read wait until earlier replies have freed their memory. Without it:
/// <list type="number">
/// <item>500 clients list the same keys at once, and their buffers fill the memory account.</item>
/// <item>Each further list evicts a half-sent one, with the watches and renewals on its connection.</item>
/// <item>The evicted clients reconnect and list again.</item>
/// </list>
/// The size of a reply is unknown before its read, so the queue goes by the unfinished replies of the same operation.
/// It evicts nobody. A reply that nobody reads counts as free memory, which the account takes when it needs it.
/// </summary>
/// <remarks>It is thread-safe. Each waiting request is charged to the memory account, which bounds the queue.</remarks>
internal sealed class ReplyQueue(MemoryAccount memory, TimeProvider time)
{
    // A client can leave one stream unread while its connection stays busy. Nobody waits longer for such a reply.
    private static readonly TimeSpan MaxStandstill = TimeSpan.FromSeconds(10);

    // A flow that holds nothing waits only for replies that are younger than this. Without that:
    // 1. Connections fill the account, so no memory becomes free.
    // 2. One user reads a few large lists slowly, for an hour.
    // 3. Patroni's list of one key waits for that hour, although the account could evict the large user for it.
    private static readonly TimeSpan RecentAge = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // A flow may have only so many bytes of recent replies while a crowd connects. Without this limit:
    // 1. 500 clients reconnect, and each lists its keys as soon as its handshake is done.
    // 2. The lists of the first take most of the CPU time from the handshakes of the last.
    // 3. Those can't renew their leases before they are connected, and give them up.
    private const long BytesBesideCrowd = 1 << 20;
    private const int MinCrowd = 16;

    private readonly Lock _gate = new();
    private readonly HashSet<Reply> _replies = [];
    private readonly Dictionary<Flow, Usage> _byFlow = [];
    private readonly Dictionary<string, Usage> _byOperation = [];
    private readonly WaitingLines<Flow, Reply> _waiting = new();

    // A connection has one place in each flow's line, and its further reads wait behind that. Otherwise one that opens
    // 500 streams and reads none would put them all ahead of its caller's other connections, for several standstills.
    private readonly HashSet<(Flow, ConnectionAccount)> _placed = [];
    private readonly WaitingLines<(Flow, ConnectionAccount), Reply> _behind = new();
    private long _crowdUntil;
    private long _activeBytes;
    private long _stalledBytes;
    private long _reservedBytes;
    private bool _isChecking;

    public int WaitingCount => _waiting.Count + _behind.Count;

    private bool HasCrowd => time.GetTimestamp() < Volatile.Read(ref _crowdUntil);

    // An operation below this never waits. Pings and small gets thus pass a crowd of lists, and a member that is full
    // of idle connections still answers.
    private long MinOperationBytes => memory.CapacityBytes / 32;

    // A sixteenth stays for new connections, and for the reads that have begun but are not charged yet.
    private long FreeBytes => (memory.CapacityBytes / 16 * 15) - memory.HeldBytes - _reservedBytes + _stalledBytes;

    /// <summary>
    /// Returns null if a read may begin now. Otherwise await <see cref="Reply.Admitted"/>, and call
    /// <see cref="Remove"/> when the read begins or its client has left.
    /// </summary>
    public Reply? Enqueue(Flow flow, ConnectionAccount connection)
    {
        if (Volatile.Read(ref _activeBytes) < MinOperationBytes && !HasCrowd)
        {
            return null;
        }

        lock (_gate)
        {
            if (Admits(flow))
            {
                return null;
            }

            var reply = new Reply(flow, connection)
            {
                Admitted = new(TaskCreationOptions.RunContinuationsAsynchronously),
            };
            reply.IsBehind = !_placed.Add(reply.Sender);
            reply.Place = reply.IsBehind ? _behind.Add(reply.Sender, reply) : _waiting.Add(flow, reply);
            if (!_isChecking)
            {
                _isChecking = true;
                ThreadPool.UnsafeQueueUserWorkItem(static queue => _ = queue.CheckAsync(), this, preferLocal: false);
            }

            return reply;
        }
    }

    /// <summary>
    /// Reports a successful handshake. A crowd lasts for half a second after one of its handshakes, so that peers who
    /// only begin handshakes can't fake it.
    /// </summary>
    /// <param name="others">The number of handshakes that are still in progress.</param>
    public void OnHandshakeDone(int others)
    {
        if (others >= MinCrowd)
        {
            Volatile.Write(ref _crowdUntil, time.GetTimestamp() + (time.TimestampFrequency / 2));
        }
    }

    /// <summary>Reports that a reply makes progress, and how much memory it holds now.</summary>
    public void Update(Reply reply, long bytes)
    {
        lock (_gate)
        {
            Forget(reply);
            Track(reply, bytes);
        }
    }

    /// <summary>Ends a reply or a wait, and admits the reads that fit now.</summary>
    public void Remove(Reply reply)
    {
        lock (_gate)
        {
            if (reply.IsBehind)
            {
                _behind.Remove(reply.Sender, reply.Place);
            }
            else if (reply.Place?.List is not null)
            {
                _waiting.Remove(reply.Flow, reply.Place);
                PassPlace(reply);
            }

            Forget(reply);
            AdmitWaiting();
        }
    }

    private static void Add<TKey>(Dictionary<TKey, Usage> table, TKey key, Reply reply, int sign)
        where TKey : notnull
    {
        var before = table.GetValueOrDefault(key);
        if (before.Replies + sign == 0)
        {
            table.Remove(key);
        }
        else
        {
            var bytes = sign * reply.Bytes;
            var recentBytes = reply.IsRecent ? bytes : 0;
            table[key] = new Usage(before.Bytes + bytes, before.RecentBytes + recentBytes, before.Replies + sign);
        }
    }

    private bool Admits(Flow flow)
    {
        var (heldBytes, recentBytes, _) = _byFlow.GetValueOrDefault(flow);
        var operation = _byOperation.GetValueOrDefault(flow.Operation);
        var isSmall = (heldBytes == 0 ? operation.RecentBytes : operation.Bytes) < MinOperationBytes;
        var delaysCrowd = recentBytes >= BytesBesideCrowd && HasCrowd;
        return !delaysCrowd && (isSmall || Fairness.Admits(heldBytes, FreeBytes));
    }

    /// <summary>Sends the connection's next read to the end of the line that a read has left.</summary>
    private void PassPlace(Reply left)
    {
        if (_behind.TakeFrom(left.Sender) is { } next)
        {
            next.IsBehind = false;
            next.Place = _waiting.Add(next.Flow, next);
        }
        else
        {
            _placed.Remove(left.Sender);
        }
    }

    private void AdmitWaiting()
    {
        while (_waiting.Count > 0 && _waiting.Take(Admits) is { } next)
        {
            // The read is charged only when it gets a thread. Until then it counts as an average reply, or one free
            // megabyte would admit the whole queue.
            var usage = _byOperation.GetValueOrDefault(next.Flow.Operation);
            Track(next, usage.Replies == 0 ? MinOperationBytes : usage.Bytes / usage.Replies);
            PassPlace(next);
            next.Admitted!.SetResult();
        }
    }

    private void Track(Reply reply, long bytes)
    {
        reply.Bytes = bytes;
        reply.IsStalled = false;
        reply.UpdatedAt = time.GetTimestamp();
        reply.BeganAt ??= reply.UpdatedAt;
        _replies.Add(reply);
        Count(reply, +1);
    }

    private void Forget(Reply reply)
    {
        if (_replies.Remove(reply))
        {
            Count(reply, -1);
        }
    }

    private void Count(Reply reply, int sign)
    {
        var bytes = sign * reply.Bytes;
        _reservedBytes += reply.Admitted is null ? 0 : bytes;
        if (reply.IsStalled)
        {
            _stalledBytes += bytes;
            return;
        }

        _activeBytes += bytes;
        Add(_byFlow, reply.Flow, reply, sign);
        Add(_byOperation, reply.Flow.Operation, reply, sign);
    }

    /// <summary>Finds stalled and old replies, and memory that others have freed, while anybody waits.</summary>
    private async Task CheckAsync()
    {
        do
        {
            await Task.Delay(CheckInterval);
        } while (Check());
    }

    private bool Check()
    {
        lock (_gate)
        {
            foreach (var reply in _replies)
            {
                Count(reply, -1);
                reply.IsStalled =
                    reply.Connection.IsClientStalled || time.GetElapsedTime(reply.UpdatedAt) > MaxStandstill;
                reply.IsRecent = time.GetElapsedTime(reply.BeganAt!.Value) < RecentAge;
                Count(reply, +1);
            }

            AdmitWaiting();
            _isChecking = _waiting.Count > 0;
            return _isChecking;
        }
    }

    /// <summary>The memory of one read and its reply, or the wait for that memory. Only the queue changes it.</summary>
    internal sealed class Reply(Flow flow, ConnectionAccount connection)
    {
        public Flow Flow => flow;

        public ConnectionAccount Connection => connection;

        /// <summary>Gets the end of the wait, or null for a reply that has begun.</summary>
        public TaskCompletionSource? Admitted { get; init; }

        public (Flow, ConnectionAccount) Sender => (flow, connection);

        public LinkedListNode<Reply>? Place { get; set; }

        /// <summary>Gets or sets whether it waits behind another read of its connection.</summary>
        public bool IsBehind { get; set; }

        public long Bytes { get; set; }

        public long? BeganAt { get; set; }

        public long UpdatedAt { get; set; }

        public bool IsRecent { get; set; } = true;

        public bool IsStalled { get; set; }
    }

    private readonly record struct Usage(long Bytes, long RecentBytes, int Replies);
}
