using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>One write read from a journal.</summary>
/// <param name="Number">The sequence number of the write.</param>
/// <param name="Records">The records in the order written.</param>
public readonly record struct JournalWrite(long Number, ImmutableArray<JournalRecord> Records);

/// <summary>The initial state of the roles.</summary>
/// <param name="Self">This member.</param>
/// <param name="Log">The log base to use if neither the journal nor the snapshot contains one.</param>
public sealed record RolesStart(MemberId Self, LogBase Log)
{
    /// <summary>The journal, or null to begin a new one.</summary>
    public JournalSummary? Journal { get; init; }

    /// <summary>
    /// The highest round in the stored state, which may come from another cluster's backup. The member uses only higher
    /// rounds.
    /// </summary>
    public long UsedRound { get; init; }

    /// <summary>The base of the newest local snapshot, or null if there is none. It must reach the log.</summary>
    public LogBase? Snapshot { get; init; }

    /// <summary>The version of the newest configuration that this member knew when it joined.</summary>
    public long JoinedAt { get; init; }

    /// <summary>A random number that identifies this process.</summary>
    public ulong Run { get; init; }

    /// <summary>A random seed generated at each start, so that timeouts differ between members.</summary>
    public ulong Seed { get; init; }
}

/// <summary>
/// Combines the proposer, acceptor and learner of one member. It holds messages back until their records are durable,
/// and drops input while the disk is behind. The host (the actors, the simulator or a test) calls it and performs the
/// returned actions. Each role must be called by one thread at a time; different roles may run concurrently.
/// </summary>
public sealed class Roles
{
    private readonly MemberId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly JournalQueue _journal;
    private readonly JournalTruncation _truncation;
    private readonly JournalIndex _index;
    private readonly RoleOutput[] _outputs = [new(), new(), new()];
    private readonly List<Outgoing> _releasedMessages = [];
    private JournalSummary? _recovered;
    private ImmutableArray<Message> _recoveredMessages;

    // The roles run on different threads. One role writes these flags, and the others read them.
    private volatile bool _isDiskBehind;
    private volatile bool _isCatchUpPaused;
    private volatile bool _isStopped;

    /// <summary>
    /// Builds the roles from the journal and the snapshot. Call <see cref="Replay"/>, <see cref="Begin"/> and
    /// <see cref="BeginLearner"/> before any other step.
    /// </summary>
    /// <exception cref="InvariantViolationException">A chosen value is missing from the journal.</exception>
    public Roles(RolesStart start, PaxosOptions options)
        : this(start, options, SafetyRules.Paxos) { }

    internal Roles(RolesStart start, PaxosOptions options, SafetyRules rules)
    {
        _self = start.Self;
        _options = options;
        _rules = rules;
        _journal = new JournalQueue(rules);
        _recovered = start.Journal ?? new JournalSummary(options.LogMemoryBytes);
        _truncation = _recovered.Truncation;
        _index = _recovered.Index;

        var logBase = _truncation.LastWrite == 0 ? start.Snapshot ?? start.Log : start.Log;
        Acceptor = new Acceptor(_self, logBase, options, start.Run, rules);
        Acceptor.Recover(_recovered.GetRecords());
        Acceptor.EvictThrough(_recovered.Evicted);
        Acceptor.Positions.Start(_truncation.LastWrite);
        QueueStartupRecords(start, logBase);

        InvariantViolationException.ThrowUnless(
            Acceptor.Base <= (start.Snapshot?.Through ?? Slot.Zero),
            "no snapshot covers the slots before the log"
        );
        Learner = new Learner(_self, start.Snapshot ?? logBase, options, start.JoinedAt, rules);
        _recoveredMessages = [.. Acceptor.GetRecoveredLog(Slot.Max(Learner.LastDeliveredSlot, Acceptor.Evicted))];
        Acceptor.OnDurable(_index.Chosen);
        MaxBacklogBytes = options.BacklogBytes;

        Proposer = new Proposer(
            _self,
            Acceptor.Configurations,
            options,
            GetHighestUsedBallot(start),
            start.Seed,
            rules
        );
    }

    /// <summary>Gets the role that runs for leader and proposes values.</summary>
    public Proposer Proposer { get; }

    /// <summary>Gets the role that promises and votes.</summary>
    public Acceptor Acceptor { get; }

    /// <summary>Gets the role that delivers chosen values.</summary>
    public Learner Learner { get; }

    /// <summary>Whether the records that wait for the disk have reached their limit.</summary>
    public bool IsDiskBehind => _isDiskBehind;

    /// <summary>
    /// Gets or sets a further limit for the records that wait for the disk. The host lowers it when the journal is
    /// short of space, because a truncation waits behind them. It belongs to the acceptor's thread.
    /// </summary>
    public long MaxBacklogBytes { get; set; }

    /// <summary>
    /// Gets or sets whether the host can apply no more values for now. The learner then drops them, as it does those
    /// beyond its window, and fetches them later. It belongs to the learner's thread.
    /// </summary>
    public bool IsApplyBehind { get; set; }

    /// <summary>Gets the approximate size of the journal. It belongs to the acceptor's thread.</summary>
    public long JournalBytes => _truncation.Bytes;

    /// <summary>
    /// Gets the part of <see cref="JournalBytes"/> that no snapshot can free yet, because it follows a vote for a slot
    /// that is not chosen. It belongs to the acceptor's thread.
    /// </summary>
    public long PinnedBytes => _truncation.GetPinnedBytes(Acceptor.Chosen);

    /// <summary>Gets whether a truncation waits for the disk. It belongs to the acceptor's thread.</summary>
    public bool IsTruncating => _journal.Bases > 0;

    /// <summary>
    /// Delivers the chosen values after the snapshot that are not in memory. It reads them as a stream, so process each
    /// result before requesting the next. The results hold no messages.
    /// </summary>
    /// <exception cref="InvariantViolationException">A value has become unreadable.</exception>
    public IEnumerable<RoleOutput> Replay(JournalSource source)
    {
        foreach (var (slot, value) in _recovered!.ReadValues(Learner.LastDeliveredSlot, _recovered.Evicted, source))
        {
            var output = Clear(Role.Learner);
            output.ValuesToApply = Learner.Step(_self, new Entries(slot, [value], slot), TimeSpan.Zero).Deliver;
            yield return output;
        }
    }

    /// <summary>Runs the acceptor's first step, which writes the records queued at startup.</summary>
    public RoleOutput Begin()
    {
        var output = Clear(Role.Acceptor);
        output.RecordsToWrite = _journal.Next();
        return output;
    }

    /// <summary>
    /// Runs the learner's first steps, which replay the rest of the journal. Process each result before
    /// requesting the next.
    /// </summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public IEnumerable<RoleOutput> BeginLearner(Instant now)
    {
        InvariantViolationException.ThrowUnless(
            Learner.LastDeliveredSlot >= _recovered!.Evicted,
            $"the journal holds nothing for the chosen slot {Learner.LastDeliveredSlot.Next}"
        );
        _recovered = null;
        foreach (var message in _recoveredMessages)
        {
            yield return Step(Role.Learner, _self, message, now);
        }

        _recoveredMessages = [];
    }

    /// <summary>Handles one input of one role.</summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public RoleOutput Step(Role role, MemberId from, Message message, Instant now)
    {
        var output = Clear(role);
        if (_isStopped)
        {
            return output;
        }

        var peer = GetPeer(from, message);
        if (message is not (JournalReport or JournalReceipt) && !IsJournalConfirmedBy(peer))
        {
            output.MessagesToSend = [CreateJournalReport(peer)];
            return output;
        }

        switch (role)
        {
            case Role.Proposer:
                return Dispatch(output, Proposer.Step(from, message, now));
            case Role.Acceptor:
                return _isDiskBehind && Acceptor.ShouldDropWhileDiskIsBehind(from, message)
                    ? output
                    : Persist(output, Acceptor.Step(from, message, now.Elapsed));
            case Role.Learner when message is SnapshotRequest request:
                output.PieceToServe = (from, request);
                return output;
            case Role.Learner:
                return ShouldDropCatchUp(from, message) || (IsApplyBehind && message is LocallyAccepted or Entries)
                    ? output
                    : Learn(output, Learner.Step(from, message, now.Elapsed));
            default:
                throw new ArgumentOutOfRangeException(
                    nameof(role),
                    role,
                    "The host handles the messages of this role."
                );
        }
    }

    /// <summary>
    /// Returns whether a peer has confirmed that this member's journal is not outdated. Until then the member answers
    /// that peer only with <see cref="CreateJournalReport"/>, and the peer repeats its message. Thread-safe.
    /// </summary>
    public bool IsJournalConfirmedBy(MemberId peer) =>
        peer == _self || _rules.MayHeed(Acceptor.Positions.IsConfirmedBy(peer));

    /// <summary>Returns the report that asks a peer to confirm this member's journal. Thread-safe.</summary>
    public Outgoing CreateJournalReport(MemberId peer) => new(peer, Role.Acceptor, Acceptor.Positions.FirstReport);

    /// <summary>Advances the timers of one role.</summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public RoleOutput Tick(Role role, Instant now)
    {
        var output = Clear(role);
        if (_isStopped)
        {
            return output;
        }

        return role switch
        {
            Role.Proposer => Dispatch(output, Proposer.Tick(now)),
            Role.Acceptor => Persist(output, Acceptor.Tick(now.Elapsed, _journal.IsWriting)),
            _ => Learn(output, Learner.Tick(now.Elapsed)),
        };
    }

    /// <summary>Reports that the current journal write is durable.</summary>
    public RoleOutput OnWritten()
    {
        var output = Clear(Role.Acceptor);
        var records = _journal.OnWritten();
        _truncation.OnWritten(records);
        var write = new JournalWrite(_truncation.LastWrite, records);
        _index.Add(write);
        Acceptor.Positions.OnWritten(write);
        Acceptor.OnDurable(_index.Chosen);
        if (_isStopped)
        {
            return output;
        }

        _releasedMessages.Clear();
        output.MessagesToSend = _releasedMessages;
        output.DeleteThroughWrite = _truncation.Next(_rules);
        return AdvanceJournal(output, _releasedMessages);
    }

    /// <summary>
    /// Returns the last write that the host must delete, or 0. A crash can leave replaced writes behind. The next write
    /// deletes them, so only a journal without free space for it needs this call. It belongs to the acceptor's thread.
    /// </summary>
    public long TakeReplacedWrites() => _isStopped ? 0 : _truncation.Next(_rules);

    /// <summary>Reports that a snapshot piece has been stored.</summary>
    public RoleOutput OnPieceStored(TimeSpan now) => Learn(Clear(Role.Learner), Learner.OnPieceStored(now));

    /// <summary>Advances the learner to a complete local snapshot that the state machine has already loaded.</summary>
    public RoleOutput Install(LogBase snapshot, TimeSpan now) =>
        Learn(Clear(Role.Learner), Learner.Install(snapshot, now));

    /// <summary>Cancels the snapshot transfer. The learner then fetches the missing slots again.</summary>
    public void AbandonSnapshotTransfer() => Learner.AbandonSnapshotTransfer();

    /// <summary>Queues the records that the journal lacks at startup, and updates the acceptor to match.</summary>
    private void QueueStartupRecords(RolesStart start, LogBase logBase)
    {
        if (_truncation.LastWrite == 0)
        {
            _journal.Add([new BaseRecord(logBase, Ballot.None, logBase.Through)], messages: []);
        }

        // The member crashed after it saved the snapshot but before the journal recorded it.
        if (start.Snapshot is { } snapshot && _rules.IsNewToJournal(snapshot.Through, Acceptor.Chosen))
        {
            var effects = Acceptor.Step(_self, new Installed(snapshot), TimeSpan.Zero);
            _journal.Add(effects.Records, messages: []);
        }
    }

    /// <summary>
    /// Returns the member that will rely on this one's answer to a message. A read sends the promise to the leader, and
    /// an outdated journal may have forgotten a higher promise.
    /// </summary>
    private static MemberId GetPeer(MemberId from, Message message) => message is BeginRead read ? read.Leader : from;

    private Ballot GetHighestUsedBallot(RolesStart start) =>
        start.UsedRound > Acceptor.Promised.Round ? new Ballot(start.UsedRound, _self) : Acceptor.Promised;

    private RoleOutput Clear(Role role)
    {
        var output = _outputs[(int)role];
        output.Clear();
        return output;
    }

    private RoleOutput Dispatch(RoleOutput output, Effects effects)
    {
        output.ValuesToApply = effects.Deliver;
        output.Stop = effects.Stop;

        // A member that must stop sends nothing, because its messages may contradict records that it has lost.
        if (effects.Stop == StopReason.None)
        {
            output.MessagesToSend = effects.ImmediateMessages;
        }
        else
        {
            _isStopped = true;
        }

        return output;
    }

    private RoleOutput Persist(RoleOutput output, Effects effects)
    {
        if (Dispatch(output, effects).Stop != StopReason.None)
        {
            return output;
        }

        if (effects.FetchFromJournal is var (peer, first, last))
        {
            output.EntriesToServe = _index.Locate(peer, first, last, Acceptor.Chosen, _options.MessageBytes);
        }

        _journal.Add(effects.Records, effects.AfterDurable);
        return AdvanceJournal(output, effects.ImmediateMessages);
    }

    private RoleOutput AdvanceJournal(RoleOutput output, List<Outgoing> released)
    {
        output.RecordsToWrite = _journal.Next();
        _journal.Release(released);
        var maxBytes = Math.Min(MaxBacklogBytes, _options.BacklogBytes);
        _isDiskBehind = _journal.Bytes >= maxBytes;
        _isCatchUpPaused = _journal.FetchedBytes >= maxBytes;
        return output;
    }

    private RoleOutput Learn(RoleOutput output, Effects effects)
    {
        output.PieceToStore = effects.PieceToStore;
        if (_isCatchUpPaused || IsApplyBehind)
        {
            effects.ImmediateMessages.RemoveAll(o => ShouldDropCatchUp(o.To, o.Message));
        }

        return Dispatch(output, effects);
    }

    /// <summary>
    /// Returns whether to drop a catch-up message because too many values wait for the disk. The learner retries
    /// later. Votes do not count, because a leader that needs them can keep a slow disk busy forever.
    /// </summary>
    private bool ShouldDropCatchUp(MemberId peer, Message message) =>
        (_isCatchUpPaused || IsApplyBehind) && peer != _self && message is Fetch or Entries;
}
