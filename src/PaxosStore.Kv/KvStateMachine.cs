using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv;

/// <summary>
/// The replicated state: a pure function of the log. One thread at a time calls <see cref="Apply"/>; any thread may use
/// <see cref="View"/> and <see cref="Watches"/>.
/// </summary>
public sealed class KvStateMachine
{
    private static readonly Author Member = new(ChangeSource.Member);

    private readonly ViewPins _pins = new();
    private readonly ByteWriter _counter = new(16, onlyCounts: true);
    private KvState _state;
    private int _movers;

    /// <summary>True after the state has been installed in another state machine.</summary>
    private bool _isTransferred;

    /// <summary>Creates an empty state: revision 1, nothing compacted, slot 0.</summary>
    public KvStateMachine()
        : this(new KvState(LeaseEndings.End)) { }

    internal KvStateMachine(KvState state)
    {
        _state = state;
        Watches = new WatchHub(state.TakeView());
        Memory.OnStateChanged(View.MemoryBytes, discardedBytes: 0);
    }

    /// <summary>The state after the last batch. <see cref="Apply"/> swaps it once per batch.</summary>
    public KvView View => Watches.View;

    /// <summary>Watchers of the event history.</summary>
    public WatchHub Watches { get; }

    /// <summary>The memory account of the member that runs this state machine.</summary>
    public MemoryAccount Memory { get; } = new();

    /// <summary>
    /// Gets or sets the store that keeps the compacted history, or null. Set it before the first batch.
    /// </summary>
    public IHistoryStore? HistoryStore
    {
        get;
        set => _state.HistorySource = field = value;
    }

    /// <summary>
    /// Gets or sets the writer that takes the large values of later batches out of memory, or null. Only the
    /// <see cref="Apply"/> thread may set it.
    /// </summary>
    public IValueWriter? Files
    {
        get => Store.Files;
        set => Store.Files = value;
    }

    /// <summary>Gets or sets the clock for <see cref="AppliedCommand.Time"/>. By default it stands still.</summary>
    public Func<TimeSpan> Clock { get; set; } = static () => TimeSpan.Zero;

    /// <summary>
    /// Gets whether a batch has ended halfway, because a command needed a damaged value. <see cref="View"/> stays at
    /// the slot before that batch, and no further batch can be applied until <see cref="Install"/> replaces the state.
    /// </summary>
    public bool NeedsSnapshot { get; private set; }

    /// <summary>Gets the pins that have not ended, also those of a replaced state. Thread-safe.</summary>
    public IReadOnlyList<KvPin> Pins => _pins.GetAll();

    /// <summary>The number of pins that <see cref="Memory"/> has cancelled.</summary>
    public long CancelledPins => _pins.Cancellations;

    /// <summary>
    /// The work that one caller may cause in a batch. The simulator lowers it on all members, so that its small
    /// requests reach the limit.
    /// </summary>
    internal long Share { get; set; } = Costs.UnitsPerShare;

    /// <summary>Gets or sets who watches the steps of each batch, or null.</summary>
    internal IApplyObserver? Observer { get; set; }

    /// <summary>The usage by which commands are refused, for each of <see cref="KvView.Quotas"/>.</summary>
    internal IReadOnlyList<Footprint> CountedUsage => Store.Prefixes.Used;

    private MvccStore Store => _state.Store;

    /// <summary>Applies the next batch of the log and returns the result of each command, in their order.</summary>
    /// <exception cref="InvalidOperationException">The batch is out of order. The state is unchanged.</exception>
    /// <exception cref="FormatException">
    /// A command cannot be decoded. The state is unchanged. The member must stop rather than skip the command.
    /// </exception>
    /// <exception cref="KvException">A value is damaged; see <see cref="NeedsSnapshot"/>.</exception>
    public IReadOnlyList<AppliedCommand> Apply(in LogBatch batch)
    {
        if (_isTransferred)
        {
            throw new InvalidOperationException("The state belongs to another machine now.");
        }

        if (NeedsSnapshot)
        {
            throw new InvalidOperationException($"Slot {_state.Slot} was applied only in part.");
        }

        if (batch.Slot != _state.Slot + 1)
        {
            throw new InvalidOperationException($"Slot {batch.Slot} does not follow slot {_state.Slot}.");
        }

        using var measurement = Metering.Meter?.Invoke(MeteredWork.Batch);
        var (workBefore, heldBefore, packedBefore) = (_state.Work, Store.Held, Store.PackingWork);
        var envelopes = Decode(batch.Commands);

        // Tests compare the batch's allocations with what it was charged. If this member loaded a snapshot in the
        // middle of a restore, the next step of that restore decodes all earlier pieces again. Allow for that memory,
        // which the restore reserved when it began.
        var reloadedBytes = _state is { Restore: { } restore, RestoreLoader: null }
            ? restore.ReceivedBytes + restore.Offer.Size.MemoryBytes
            : 0;
        AppliedCommand[] applied;
        try
        {
            applied = Run(batch, envelopes);
        }
        catch (KvException e) when (e.Code == KvErrorCode.ValueDamaged)
        {
            NeedsSnapshot = true;
            throw;
        }

        if (measurement is not null)
        {
            var inputBytes = batch.Commands.Sum(command => (long)command.Length);

            // Freeing and packing compacted versions allocates too. Allow for that here, because the writes that
            // created those versions have already paid for it.
            measurement.Charge(Math.Max(0, Store.PackingWork - packedBefore) * Costs.VersionBytes);
            measurement.Charge(Math.Max(0, (heldBefore - Store.Held).MemoryBytes));
            measurement.Charge(inputBytes + reloadedBytes + ((_state.Work - workBefore) * Costs.BytesPerUnit));
            measurement.Check(envelopes.Select(envelope => envelope.Command.GetType().Name));
        }

        return applied;
    }

    /// <summary>
    /// Frees part of the compacted history, so that an idle store releases memory. Returns whether there was anything
    /// to free. Call it between batches on the <see cref="Apply"/> thread. It does not change the replicated state.
    /// </summary>
    public bool TrimHistory()
    {
        if (_isTransferred || NeedsSnapshot)
        {
            return false;
        }

        ReportReaders();
        if (!Store.NeedsTrim)
        {
            return false;
        }

        var compactedBefore = Store.CompactedBytes;
        Store.BeginBatch(Store.WallClockUnixMs);
        Watches.Publish(_state.TakeView(), Store.History.End);
        Memory.OnStateChanged(View.MemoryBytes, Store.CompactedBytes - compactedBefore);
        return true;
    }

    /// <summary>
    /// Pins the current view, so that its history survives compactions until the pin is disposed. This method is
    /// thread-safe. Pins are local and affect only memory use. The reader of a pin that <see cref="Memory"/> has
    /// cancelled gets <see cref="KvErrorCode.Compacted"/>.
    /// </summary>
    /// <param name="isOptional">
    /// False for the member's own snapshot, which is never cancelled: the account reserves a second copy of the state.
    /// </param>
    public KvPin PinView(bool isOptional = true) => new(Memory, _pins, Watches, isOptional);

    /// <summary>
    /// Allows another thread to move the large values of the present view, until <see cref="EndMoves"/>. Call it on the
    /// <see cref="Apply"/> thread, together with the pin of that view. Later states then follow each move.
    /// </summary>
    public void BeginMoves() => Interlocked.Increment(ref _movers);

    /// <summary>Ends one <see cref="BeginMoves"/>, after its last move. Thread-safe.</summary>
    public void EndMoves() => Interlocked.Decrement(ref _movers);

    /// <summary>
    /// Takes over the state of <paramref name="newer"/>, which must not be used afterwards. Call it only on the
    /// <see cref="Apply"/> thread. Watchers continue in the new history, or get <see cref="KvErrorCode.Compacted"/> if
    /// it starts after their position.
    /// </summary>
    /// <exception cref="InvalidOperationException">The other state has a lower slot or revision.</exception>
    public void Install(KvStateMachine newer)
    {
        ArgumentNullException.ThrowIfNull(newer);
        if (ReferenceEquals(newer, this) || newer._isTransferred)
        {
            throw new InvalidOperationException("The state belongs to another machine.");
        }

        var current = View;
        var incoming = newer.View;
        if (incoming.AppliedSlot < current.AppliedSlot || incoming.Revision < current.Revision)
        {
            throw new InvalidOperationException(
                $"Slot {incoming.AppliedSlot} at revision {incoming.Revision} is older than slot "
                    + $"{current.AppliedSlot} at revision {current.Revision}."
            );
        }

        newer._isTransferred = true;
        newer.HistoryStore = HistoryStore;
        newer.Files = Files;
        _state = newer._state;
        NeedsSnapshot = newer.NeedsSnapshot;
        _pins.Clear();
        Watches.Install(NeedsSnapshot ? incoming : _state.TakeView());
        Memory.OnStateChanged(incoming.MemoryBytes, current.Used.MemoryBytes);
    }

    /// <summary>Changes a state that serves no client yet, outside the log.</summary>
    internal void Rebuild(Action<KvState> change)
    {
        change(_state);
        Watches.Install(_state.TakeView());
    }

    /// <summary>Creates the state machine of a new cluster from a stored state.</summary>
    internal static KvStateMachine ForNewCluster(KvState stored, RestoreOptions options)
    {
        var state = stored.Renew(options);
        if (options.RevisionBump != 0)
        {
            OutdatedState.Prepare(state, options.Source);
        }

        return new KvStateMachine(state);
    }

    private static CommandEnvelope[] Decode(IReadOnlyList<ReadOnlyMemory<byte>> commands)
    {
        if (commands.Count == 0)
        {
            return [];
        }

        var envelopes = new CommandEnvelope[commands.Count];
        for (var i = 0; i < envelopes.Length; i++)
        {
            envelopes[i] = CommandCodec.Decode(commands[i]);
        }

        return envelopes;
    }

    private static Author? AuthorOf(KvCommand command) =>
        command switch
        {
            { Origin: { } origin, Caller: { IsMember: false, GuestOf: null, User: var user } } => origin.As(user),
            { Origin: { } origin } => origin,
            { Caller.IsMember: true } => Member,
            _ => null,
        };

    private void ReportReaders()
    {
        Store.SetPins(_pins.GetRanges());
        Store.AreValuesMoving = Volatile.Read(ref _movers) > 0;
    }

    private AppliedCommand[] Run(in LogBatch batch, CommandEnvelope[] envelopes)
    {
        _state.Slot = batch.Slot;
        _state.Term = Math.Max(_state.Term, batch.Term);
        if (batch.LogTime > _state.LogTime)
        {
            _state.LogTime = batch.LogTime;
        }

        var storeBefore = Store;
        var awaitedJump = _state.Cluster.AwaitsRevisionJump;
        var firstEvent = Store.History.End;
        var compactedBefore = Store.CompactedBytes;
        ReportReaders();
        Store.BeginBatch(batch.WallClockUnixMs);
        _state.CommandInBatch = KvState.NoCommand;
        if (_state.Restore?.Deadline <= _state.LogTime)
        {
            _state.DropRestore();
        }

        var recorder = new TimelineRecorder(_state);
        CompactAndExpire();
        recorder.Record(author: null);
        _state.Sessions.Expire(_state.LogTime, _state.Budget);
        _state.RetryClients.Expire(_state.LogTime, _state.Budget);
        _state.Auth = _state.Auth.Expire(_state.LogTime);

        _state.BatchBudget.BeginBatch(Share);
        var applied = envelopes.Length == 0 ? [] : new AppliedCommand[envelopes.Length];
        for (var i = 0; i < envelopes.Length; i++)
        {
            Observer?.OnApplying(_state);
            applied[i] = ApplyOnce(envelopes[i], i);
            Observer?.OnApplied(_state, envelopes[i].Command, applied[i]);
        }

        StoreCompactions();
        if (Store != storeBefore)
        {
            _pins.Clear();
        }

        // A restore replaces the history or skips revisions, and produces no events. Publish wakes only the watchers of
        // new events, so the others would keep waiting with stale data. Install wakes them all.
        if (Store != storeBefore || awaitedJump != _state.Cluster.AwaitsRevisionJump)
        {
            Watches.Install(_state.TakeView());
        }
        else
        {
            Watches.Publish(_state.TakeView(), firstEvent);
        }

        Memory.OnStateChanged(View.MemoryBytes, Store.CompactedBytes - compactedBefore);
        return applied;
    }

    /// <summary>
    /// Passes the events that the batch has compacted to the history store. This must precede the new view, whose
    /// readers would otherwise find a gap in the history.
    /// </summary>
    private void StoreCompactions()
    {
        foreach (var compaction in Store.Compactions)
        {
            if (compaction.ThroughRevision > _state.Cluster.HistoryStart)
            {
                HistoryStore?.Add(
                    new CompactedRun(compaction, Store.History.View, _state.Cluster.HistoryId, _state.LogTime)
                );
            }
        }

        Store.Compactions.Clear();
    }

    private void CompactAndExpire()
    {
        // The data must not change during a migration, or while the CORRUPT alarm keeps it for inspection. Overdue
        // leases expire after the alarm is disarmed.
        if (_state.IsFrozen)
        {
            return;
        }

        Observer?.OnExpiring(_state);
        Store.Leases.GranteeOwnsAll = _state.Rules.CallerOwnsAllLeases;

        // Compact before the batch writes anything. A compaction afterwards could discard the batch's own events before
        // any watcher has had a chance to read them.
        if (_state.Rules.CompactsUnderPressure)
        {
            _state.Quota.CompactUnderPressure();
        }

        var maxWork = _state.Work + Costs.UnitsPerShare;
        for (var i = 0; i < Costs.MaxLeaseExpiriesPerBatch && _state.Work < maxWork; i++)
        {
            if (Store.Leases.FindFirstExpired(_state.LogTime) is not { } expiredLeaseId)
            {
                break;
            }

            Store.Author = LeaseEndings.CauseOf(Store.Leases.Table[expiredLeaseId]);
            _state.EndLease(expiredLeaseId);
        }

        _state.Quota.Reevaluate();
        Observer?.OnExpired(_state);
    }

    private AppliedCommand ApplyOnce(CommandEnvelope envelope, int index)
    {
        var client = envelope.ClientId;
        var number = envelope.RequestNumber;
        var session = _state.Sessions.Use(client, _state.LogTime, Store.Edit);
        if (envelope.Command is OpenClientSessionCommand)
        {
            _state.BeginIncarnation(client);
            _state.Budget.Record(Costs.UnitsPerSession);

            // Opening a session is idempotent, so its result is not cached.
            session ??= _state.Sessions.Open(client, envelope.AcknowledgedBelow, _state.LogTime, Store.Edit);
            session.Acknowledge(envelope.AcknowledgedBelow);
            return new AppliedCommand(client, number, Stamp(envelope.Command.Apply(_state)), Repeat: false);
        }

        if (session is null)
        {
            return new AppliedCommand(
                client,
                number,
                Stamp(new RefusedResult(KvErrorCode.ClientSessionExpired)),
                Repeat: false
            );
        }

        if (number < session.AcknowledgedBelow || session.Find(number) is not null)
        {
            // The result of an acknowledged request has been discarded, but the client has already received it.
            var cachedResult = session.Find(number) ?? Stamp(new RefusedResult(KvErrorCode.ClientSessionExpired));
            session.Acknowledge(envelope.AcknowledgedBelow);
            return new AppliedCommand(client, number, cachedResult, Repeat: true);
        }

        if (!_state.BatchBudget.TryBegin(client, envelope.Command))
        {
            var notApplied = Stamp(new RefusedResult(KvErrorCode.Overloaded));
            return new AppliedCommand(client, number, notApplied, Repeat: false) { IsDeferred = true };
        }

        var startedAt = Clock();
        _state.CommandInBatch = index;
        var author = Store.Author = AuthorOf(envelope.Command);
        var recorder = new TimelineRecorder(_state);
        Store.Leases.Grantee = GranteeOf(envelope.Command);
        Store.Leases.GranteeOwnsAll = _state.Rules.CallerOwnsAllLeases;
        var result = _state.Run(envelope.Command);
        Store.Leases.Grantee = default;
        recorder.Record(author);
        var resultBytes = result.Measure(_counter);
        _state.Budget.RecordBytes(resultBytes);
        _state.BatchBudget.End();
        session.Acknowledge(envelope.AcknowledgedBelow);
        session.CacheResult(number, result, resultBytes);
        var time = new CommandTime(_state.BatchBudget.Caller, envelope.Command.GetType(), Clock() - startedAt);
        return new AppliedCommand(client, number, result, Repeat: false) { Time = time };
    }

    private Grantee GranteeOf(KvCommand command) =>
        command is { Caller: null, Origin: null } ? default
        : _state.Rules.CallerOwnsAllLeases ? new Grantee(_state.BatchBudget.Caller)
        : _state.Auth.FindGrantee(command.Caller) ?? new Grantee(_state.BatchBudget.Caller);

    private KvResult Stamp(KvResult result) => result with { Revision = Store.Revision, Term = _state.Term };
}
