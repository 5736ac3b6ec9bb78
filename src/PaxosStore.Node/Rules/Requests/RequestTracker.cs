using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Rules.Requests;

/// <summary>
/// Tracks a member's pending writes and linearizable reads. It numbers writes within a client session, sends them to
/// the leader in batches and resends lost and deferred ones; the session deduplicates them. A write completes when this
/// member applies it, and a read when this member reaches its read barrier. Single-threaded; its only side effect is to
/// complete tasks.
/// </summary>
internal sealed class RequestTracker
{
    /// <summary>The limit for unsent writes. Above it, the largest caller's writes fail as overloaded.</summary>
    public const int MaxUnsentWrites = 20_000;

    // While two messages to the leader are in flight, new requests share the next one.
    private const int BatchesInFlight = 2;
    private const int BatchBytes = 512 << 10;

    private const int BarriersInFlight = 2;

    private readonly Func<ulong> _newClientId;
    private readonly TimeSpan _requestTimeout;
    private readonly TimeSpan _retryAfter;
    private readonly WriteQueue _renewals = new();
    private readonly WriteQueue _otherWrites = new();
    private readonly ApplyTimes _applyTimes = new();
    private readonly Dictionary<long, PendingWrite> _pendingWrites = [];
    private readonly List<(WriteQueue Queue, string Caller)> _served = [];
    private readonly List<ProposedBatch> _batches = [];
    private readonly Queue<(TimeSpan Deadline, PendingWrite Write)> _deadlines = new();

    private readonly List<PendingRead> _readsWaiting = [];
    private readonly List<(long Number, TimeSpan SentAt, bool Repeated, List<PendingRead> Reads)> _barriers = [];
    private readonly List<(Slot Slot, List<PendingRead> Reads)> _fenced = [];

    private ulong _clientId;
    private bool _isSessionOpen;
    private PendingWrite? _opening;
    private TimeSpan _sessionUsedAt;
    private long _lastNumber;
    private long _lastArrival;

    // The lowest request number that may still be pending. Each command carries it, so that the state machine can
    // discard the results that it has cached for retries of lower numbers.
    private long _firstPending = 1;
    private long _lastBatch;
    private long _lastBarrier;
    private MemberId? _leader;
    private MemberId? _lastLeader;
    private TimeSpan _pausedUntil;

    private KvView _view;

    public RequestTracker(KvView view, TimeSpan requestTimeout, TimeSpan electionTimeout, Func<ulong> newClientId)
    {
        _view = view;
        _requestTimeout = requestTimeout;
        _retryAfter = electionTimeout;
        _newClientId = newClientId;
        // Start at a random number, so that a delayed reply to an earlier run cannot supply a stale read barrier.
        _lastBatch = _lastBarrier = (long)(newClientId() >> 2);
        _clientId = newClientId();
    }

    /// <summary>This member. A member that joins learns its ID after its facade has started.</summary>
    public MemberId Self { get; set; }

    /// <summary>Messages to other roles. The caller sends them and clears the list.</summary>
    public List<Outgoing> Outbox { get; } = [];

    /// <summary>
    /// Whether the disks are too full for new data. Queued writes that add data and were never sent then fail too.
    /// </summary>
    public bool RefusesData { get; set; }

    public int PendingWrites => _pendingWrites.Count + UnsentCount;

    public int PendingReads { get; private set; }

    private int UnsentCount => _renewals.Count + _otherWrites.Count;

    private IEnumerable<PendingWrite> UnsentWrites => _renewals.All.Concat(_otherWrites.All);

    public void Write(PendingWrite write, TimeSpan now)
    {
        write.Deadline = now + _requestTimeout;
        write.Arrival = ++_lastArrival;
        _deadlines.Enqueue((write.Deadline, write));
        Enqueue(write);
        if (UnsentCount > MaxUnsentWrites)
        {
            var evicted = (_renewals.Count > _otherWrites.Count ? _renewals : _otherWrites).Evict();
            RemovePending(evicted);
            evicted.Completion.TrySetException(
                new KvException(KvErrorCode.Overloaded, GetOutcome(evicted.Attempts > 0))
            );
        }
    }

    public void Read(PendingRead read, TimeSpan now)
    {
        read.Deadline = now + _requestTimeout;
        _readsWaiting.Add(read);
        PendingReads++;
    }

    /// <summary>Sends the requests that are ready. Call it after every group of inputs.</summary>
    public void Flush(TimeSpan now)
    {
        if (_leader is not { } leader || now < _pausedUntil)
        {
            return;
        }

        FlushWrites(leader, now);
        if (_readsWaiting.Count == 0 || _barriers.Count >= BarriersInFlight)
        {
            return;
        }

        _barriers.Add((++_lastBarrier, now, false, [.. _readsWaiting]));
        _readsWaiting.Clear();
        RequestBarrier(_lastBarrier, leader);
    }

    public void OnLeaderChanged(MemberId? leader, TimeSpan now)
    {
        _leader = leader;
        _pausedUntil = TimeSpan.Zero;
        foreach (var batch in _batches.ToArray())
        {
            // If the leader is unknown, or the same one has returned, it may only have been slow and still have the
            // batch. Ask before resending, because a second copy would slow it further. A new leader gets a resend.
            if (leader is null || leader == _lastLeader)
            {
                batch.QueryAt = now;
            }
            else
            {
                Requeue(batch);
            }
        }

        _lastLeader = leader ?? _lastLeader;
        QueryBatches(now);
        RequeueReads(_ => true);
        Flush(now);
    }

    public void Step(Message message, TimeSpan now)
    {
        switch (message)
        {
            case ProposeRejected m when _batches.Find(b => b.Number == m.Batch) is { } batch:
                if (m.Reason == Rejection.Overloaded)
                {
                    Refuse(batch);
                }
                else
                {
                    Requeue(batch);
                }

                Pause(now);
                break;
            case ProposeStatus m when _batches.Find(b => b.Number == m.Batch) is { } batch:
                if (!m.IsReceived || batch.Remaining == 0)
                {
                    Requeue(batch);
                }

                break;
            case ReadBarrier m when _barriers.FindIndex(b => b.Number == m.Number) is >= 0 and var i:
                _fenced.Add((m.Slot, _barriers[i].Reads));
                _barriers.RemoveAt(i);
                CompleteReads();
                Flush(now);
                break;
            case ReadBarrierRejected m
                when m.Reason == Rejection.Overloaded
                    && _barriers.FindIndex(b => b.Number == m.Number) is >= 0 and var i:
                // The full queue may still hold an earlier copy of a repeated request.
                if (_barriers[i].Repeated)
                {
                    break;
                }

                foreach (var read in _barriers[i].Reads)
                {
                    read.Completion.TrySetException(new KvException(KvErrorCode.Overloaded));
                }

                PendingReads -= _barriers[i].Reads.Count;
                _barriers.RemoveAt(i);
                break;
            case ReadBarrierRejected m:
                RequeueReads(b => b == m.Number);
                Pause(now);
                break;
        }
    }

    /// <summary>Completes the requests that an applied batch satisfies.</summary>
    public void OnApplied(KvView view, IReadOnlyList<AppliedCommand> commands, TimeSpan now)
    {
        _view = view;
        _served.Clear();
        var hasDeferred = false;
        for (var i = 0; i < commands.Count; i++)
        {
            var command = commands[i];

            // Skip duplicates: the write completed when its first copy was applied.
            if (command.ClientId != _clientId || command.Repeat)
            {
                continue;
            }

            if (command.Time is { } time)
            {
                _applyTimes.Record(time, view.AppliedSlot);
            }

            if (!_pendingWrites.TryGetValue(command.RequestNumber, out var write))
            {
                continue;
            }

            if (command.IsDeferred)
            {
                hasDeferred = true;
                Defer(write);
            }
            else
            {
                _served.Add((QueueOf(write), write.Caller));
                Complete(write, command.Result, now);
            }
        }

        // The state machine defers (skips) commands once a batch has used up its work budget. Move the callers that
        // were served to the back of the queue. Otherwise they could use up each batch's budget again, until the
        // deferred writes time out.
        if (hasDeferred)
        {
            _served.ForEach(static served => served.Queue.EndTurn(served.Caller));
        }

        CompleteReads();
        Flush(now);
    }

    /// <summary>
    /// Completes the writes whose results are stored in an installed snapshot's session, and resends the others.
    /// </summary>
    public void OnInstalled(KvView view, TimeSpan now)
    {
        _view = view;
        var hasLostResults = _isSessionOpen && !view.HasSession(_clientId);
        foreach (var write in _pendingWrites.Values.ToArray())
        {
            var result = hasLostResults
                ? new RefusedResult(KvErrorCode.RequestForgotten)
                : view.FindCachedResult(_clientId, write.Number);
            if (result is null)
            {
                continue;
            }

            // The write may have been applied, but its result was too large to cache, or has expired with the session.
            if (result is RefusedResult { Code: KvErrorCode.RequestForgotten })
            {
                write.Completion.TrySetException(new KvException(KvErrorCode.Timeout, KvOutcome.Unknown));
            }

            Complete(write, result, now);
        }

        // Resend the rest. The snapshot may cover a slot that deferred a write or opened the session, and neither
        // leaves a cached result. This member never applies that slot, so it would wait for it in vain.
        foreach (var batch in _batches.ToArray())
        {
            Requeue(batch);
        }

        CompleteReads();
        Flush(now);
    }

    public void Tick(TimeSpan now)
    {
        while (_deadlines.TryPeek(out var next) && (next.Write.Completion.Task.IsCompleted || now >= next.Deadline))
        {
            _deadlines.Dequeue();
            // Skip a completed write, unless it is still in _pendingWrites because its caller cancelled it. Such a
            // write must be removed below, or _firstPending could never advance past it.
            if (next.Write.Completion.Task.IsCompleted && !IsPending(next.Write))
            {
                continue;
            }

            next.Write.Completion.TrySetException(
                new KvException(KvErrorCode.Timeout, GetOutcome(next.Write.Attempts > 0))
            );
            next.Write.Abandon(now);

            // No write waits for this batch any more, but its bytes may still be on a slow link. It keeps counting
            // toward BatchesInFlight until the leader answers a query, so that retries don't pile up behind it.
            if (RemovePending(next.Write) is { Remaining: 0 } abandoned)
            {
                abandoned.QueryAt = now;
            }
        }

        ExpireReads(now);
        QueryBatches(now);
        ResendBarriers(now);
        KeepSessionAlive(now);
        Flush(now);
    }

    /// <summary>Fails all pending requests. They leave the queues as cancelled ones do.</summary>
    public void FailAll(KvErrorCode code)
    {
        foreach (var write in _pendingWrites.Values.Concat(UnsentWrites).ToArray())
        {
            write.Completion.TrySetException(new KvException(code, GetOutcome(write.Attempts > 0)));
        }

        foreach (
            var read in _readsWaiting
                .Concat(_barriers.SelectMany(b => b.Reads))
                .Concat(_fenced.SelectMany(f => f.Reads))
        )
        {
            read.Completion.TrySetException(new KvException(code));
        }
    }

    /// <summary>Backs off after a rejection. A leader change ends the pause.</summary>
    private void Pause(TimeSpan now) => _pausedUntil = now + (_retryAfter / 8);

    private void FlushWrites(MemberId leader, TimeSpan now)
    {
        if (!_isSessionOpen)
        {
            // The first session of a restored store makes its revision jump, for which reads wait.
            if (_opening is null && (UnsentCount > 0 || (PendingReads > 0 && _view.Cluster.AwaitsRevisionJump)))
            {
                OpenSession(now);
            }

            if (_opening is { Batch: null } opening)
            {
                Send(leader, [opening], now);
            }

            return;
        }

        while (UnsentCount > 0 && _batches.Count < BatchesInFlight)
        {
            // Lease renewals go first, so that bulk writes can't make a lease expire. They get only half of the batch,
            // so that they can't starve the other writes.
            var writes = new List<PendingWrite>();
            var bytes = _renewals.Take(BatchBytes / 2, MayLeave, Add);
            _otherWrites.Take(Math.Max(1, BatchBytes - bytes), MayLeave, Add);
            if (writes.Count == 0)
            {
                return;
            }

            _sessionUsedAt = now;
            Send(leader, writes, now);

            bool MayLeave(PendingWrite write) =>
                write.Completion.Task.IsCompleted || _applyTimes.Find(write.Caller, write.Kind).IsOpen(now);

            int Add(PendingWrite write)
            {
                if (!TryPrepare(write))
                {
                    return 0;
                }

                write.Occupy(_applyTimes.Find(write.Caller, write.Kind));
                writes.Add(write);
                return write.Encoded.Length;
            }
        }
    }

    /// <summary>Numbers and encodes a write. Returns false if it has completed, or fails now.</summary>
    private bool TryPrepare(PendingWrite write)
    {
        if (write.Command is not { } command || write.Completion.Task.IsCompleted)
        {
            return false;
        }

        if (RefusesData && write.Attempts == 0 && command.AddsData())
        {
            write.Completion.TrySetException(new KvException(KvErrorCode.NoSpace));
            return false;
        }

        if (write.Number == 0 && !TryAssignNumber(write, command, _lastNumber + 1))
        {
            write.Completion.TrySetException(new KvException(KvErrorCode.RequestTooLarge));
            return false;
        }

        return true;
    }

    private WriteQueue QueueOf(PendingWrite write) => write.IsRenewal ? _renewals : _otherWrites;

    private void Enqueue(PendingWrite write) => QueueOf(write).Enqueue(write);

    private void Send(MemberId leader, List<PendingWrite> writes, TimeSpan now)
    {
        var batch = new ProposedBatch(++_lastBatch, now + (_retryAfter / 2)) { Remaining = writes.Count };
        var commands = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>(writes.Count);
        foreach (var write in writes)
        {
            batch.Writes.Add(write);
            write.Batch = batch;
            write.Attempts++;

            commands.Add(write.Encoded);
        }

        _batches.Add(batch);
        Outbox.Add(new Outgoing(leader, Role.Proposer, new Propose(batch.Number, commands.MoveToImmutable())));
    }

    /// <summary>Asks the leader about late batches. They may be slow, so only the answer causes a resend.</summary>
    private void QueryBatches(TimeSpan now)
    {
        foreach (var batch in _batches)
        {
            if (now >= batch.QueryAt && _leader is { } leader)
            {
                batch.QueryAt = now + (_retryAfter / 2);
                Outbox.Add(new Outgoing(leader, Role.Proposer, new ProposeQuery(batch.Number)));
            }
        }
    }

    /// <summary>
    /// Gives a write its number in the client session. Returns false for a command that no message could carry. A
    /// request can grow when an API translates it, so the APIs' limit is not enough.
    /// </summary>
    private bool TryAssignNumber(PendingWrite write, KvCommand command, long number)
    {
        while (_firstPending < number && !_pendingWrites.ContainsKey(_firstPending))
        {
            _firstPending++;
        }

        var encoded = CommandCodec.Encode(_clientId, number, _firstPending, command);
        if (encoded.Length > CommandCodec.MaxCommandBytes)
        {
            return false;
        }

        _lastNumber = number;
        write.Number = number;
        write.Encoded = encoded;
        _pendingWrites.Add(number, write);
        return true;
    }

    private void OpenSession(TimeSpan now)
    {
        var command = new OpenClientSessionCommand();
        _opening = new PendingWrite(command) { Deadline = TimeSpan.MaxValue };
        _ = TryAssignNumber(_opening, command, 1);
        _sessionUsedAt = now;
    }

    /// <summary>Keeps the session alive. The state machine expires a session after one idle hour of log time.</summary>
    private void KeepSessionAlive(TimeSpan now)
    {
        if (!_isSessionOpen || now - _sessionUsedAt < TimeSpan.FromMinutes(10))
        {
            return;
        }

        // Send an empty command, not another OpenClientSessionCommand. If this member was cut off for an hour, opening
        // would revive the expired session without its record of applied writes, and a delayed copy of a write could be
        // applied twice. RenewSession relies on an expired session rejecting all such copies.
        _sessionUsedAt = now;
        Write(new PendingWrite(new SequenceCommand([]) { Caller = Caller.Member }), now);
    }

    private void Complete(PendingWrite write, KvResult result, TimeSpan now)
    {
        if (result is RefusedResult { Code: KvErrorCode.ClientSessionExpired })
        {
            RenewSession(now);
            return;
        }

        if (RemovePending(write) is { Remaining: 0 } batch)
        {
            OnBatchApplied(batch);
        }

        if (write == _opening)
        {
            _opening = null;
            _isSessionOpen = true;
        }

        write.Completion.TrySetResult(result);
    }

    /// <summary>Queues a deferred write again. It stays ahead of its caller's newer writes.</summary>
    private void Defer(PendingWrite write)
    {
        // An earlier copy was deferred or lost, so the write is already in the queue.
        if (write.Batch is not { } batch)
        {
            return;
        }

        write.Batch = null;
        Enqueue(write);
        if (--batch.Remaining == 0)
        {
            OnBatchApplied(batch);
        }
    }

    /// <summary>
    /// Retries all pending writes in a new session. No write is applied twice: copies sent in the expired session are
    /// rejected, and a write applied earlier would already have completed on this member.
    /// </summary>
    private void RenewSession(TimeSpan now)
    {
        var toRetry = _pendingWrites
            .Values.Where(w => w != _opening)
            .Concat(UnsentWrites)
            .DistinctBy(w => w.Completion)
            .ToArray();
        _pendingWrites.Clear();
        _renewals.Clear();
        _otherWrites.Clear();
        _batches.Clear();
        _clientId = _newClientId();
        _isSessionOpen = false;
        _opening = null;
        _lastNumber = 0;
        _firstPending = 1;
        foreach (var write in toRetry)
        {
            write.Number = 0;
            write.Batch = null;
            Enqueue(write);
        }

        OpenSession(now);
    }

    private bool IsPending(PendingWrite write) =>
        _pendingWrites.TryGetValue(write.Number, out var pendingWrite) && pendingWrite == write;

    /// <summary>Stops waiting for a write. Returns the batch that carried it, or null.</summary>
    private ProposedBatch? RemovePending(PendingWrite write)
    {
        _pendingWrites.Remove(write.Number);
        write.Encoded = default;
        var batch = write.Batch;
        write.Batch = null;
        batch?.Remaining -= 1;
        return batch;
    }

    private void OnBatchApplied(ProposedBatch batch)
    {
        var index = _batches.IndexOf(batch);
        if (index < 0)
        {
            return;
        }

        _batches.RemoveAt(index);
        // The leader handles each sender's messages in order, so any older pending batch was lost.
        foreach (var older in _batches.Take(index).ToArray())
        {
            Requeue(older);
        }
    }

    private void Requeue(ProposedBatch batch)
    {
        if (!_batches.Remove(batch))
        {
            return;
        }

        foreach (var write in batch.Writes.Where(w => w.Batch == batch))
        {
            write.Batch = null;
            if (write != _opening)
            {
                Enqueue(write);
            }
        }
    }

    private void Refuse(ProposedBatch batch)
    {
        _batches.Remove(batch);
        foreach (var write in batch.Writes.Where(w => w.Batch == batch))
        {
            write.Batch = null;
            if (write == _opening)
            {
                continue;
            }

            _pendingWrites.Remove(write.Number);
            // The leader rejected this message, but an earlier copy of the write may still be in flight.
            write.Completion.TrySetException(new KvException(KvErrorCode.Overloaded, GetOutcome(write.Attempts > 1)));
        }
    }

    private static KvOutcome GetOutcome(bool mayHaveHappened) =>
        mayHaveHappened ? KvOutcome.Unknown : KvOutcome.DidNotHappen;

    private void CompleteReads()
    {
        // The revision may still be below the old cluster's, and the jump would cancel a client's new watch.
        if (_view.Cluster.AwaitsRevisionJump || _fenced.Count == 0)
        {
            return;
        }

        _fenced.RemoveAll(fence =>
        {
            if (fence.Slot.Number > _view.AppliedSlot)
            {
                return false;
            }

            foreach (var read in fence.Reads)
            {
                read.Completion.TrySetResult(_view);
            }

            PendingReads -= fence.Reads.Count;
            return true;
        });
    }

    /// <summary>Asks the leader through the local acceptor, whose promise can save the leader a round.</summary>
    private void RequestBarrier(long number, MemberId leader) =>
        Outbox.Add(new Outgoing(Self, Role.Acceptor, new BeginRead(number, leader)));

    private void RequeueReads(Predicate<long> which)
    {
        _barriers.RemoveAll(barrier =>
        {
            if (!which(barrier.Number))
            {
                return false;
            }

            _readsWaiting.AddRange(barrier.Reads);
            return true;
        });
    }

    /// <summary>
    /// Resends barrier requests with the same number. Either reply is valid, because the reads started before the first
    /// request. Reads therefore succeed even if the round trip exceeds the retry interval.
    /// </summary>
    private void ResendBarriers(TimeSpan now)
    {
        _barriers.RemoveAll(b => b.Reads.Count == 0);
        if (_leader is not { } leader)
        {
            return;
        }

        for (var i = 0; i < _barriers.Count; i++)
        {
            if (now - _barriers[i].SentAt < _retryAfter / 2)
            {
                continue;
            }

            _barriers[i] = _barriers[i] with { SentAt = now, Repeated = true };
            RequestBarrier(_barriers[i].Number, leader);
        }
    }

    private void ExpireReads(TimeSpan now)
    {
        Expire(_readsWaiting);
        foreach (var barrier in _barriers)
        {
            Expire(barrier.Reads);
        }

        foreach (var (_, reads) in _fenced)
        {
            Expire(reads);
        }

        void Expire(List<PendingRead> reads) =>
            PendingReads -= reads.RemoveAll(read =>
            {
                if (now < read.Deadline)
                {
                    return false;
                }

                read.Completion.TrySetException(new KvException(KvErrorCode.Timeout));
                return true;
            });
    }
}
