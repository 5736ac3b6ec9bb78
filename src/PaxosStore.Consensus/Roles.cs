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
    /// <summary>The journal, oldest write first.</summary>
    public IReadOnlyList<JournalWrite> Journal { get; init; } = [];

    /// <summary>
    /// The slot through which the values in <see cref="Journal"/> lack their commands, to save memory. The snapshot
    /// must cover it. The acceptor evicts these values before its first step.
    /// </summary>
    public Slot OmittedThrough { get; init; }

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
    private ImmutableArray<Message> _recoveredMessages;

    // Written by one role, read by others.
    private volatile bool _isDiskBehind;
    private volatile bool _isCatchUpPaused;
    private volatile bool _isStopped;

    /// <summary>
    /// Builds the roles from the journal and the snapshot. Call <see cref="Begin"/> and <see cref="BeginLearner"/>
    /// before any other step.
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
        _truncation = new JournalTruncation(rules);
        foreach (var write in start.Journal)
        {
            _truncation.OnWritten(write.Number, write.Records);
        }

        var isNewJournal = start.Journal.Count == 0;
        var logBase = isNewJournal ? start.Snapshot ?? start.Log : start.Log;
        Acceptor = new Acceptor(_self, logBase, options, start.Run, rules);
        Acceptor.Recover([.. start.Journal.SelectMany(write => write.Records)]);
        Acceptor.Positions.Start(_truncation.LastWrite);
        _index = new JournalIndex(options.MessageBytes);
        foreach (var write in start.Journal)
        {
            _index.Add(write);
        }

        QueueStartupRecords(start, logBase);

        var snapshotSlot = start.Snapshot?.Through ?? Slot.Zero;
        InvariantViolationException.ThrowUnless(
            Slot.Max(start.OmittedThrough, Acceptor.Base) <= snapshotSlot,
            "no snapshot covers the slots before the log"
        );
        Acceptor.EvictThrough(start.OmittedThrough);
        Learner = new Learner(_self, start.Snapshot ?? logBase, options, start.JoinedAt, rules);
        _recoveredMessages = [.. Acceptor.GetRecoveredLog(Learner.LastDeliveredSlot)];
        Acceptor.OnDurable(_index.Chosen);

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

    /// <summary>Whether the write backlog has reached <see cref="PaxosOptions.BacklogBytes"/>.</summary>
    public bool IsDiskBehind => _isDiskBehind;

    /// <summary>Runs the acceptor's first step, which writes the records queued at startup.</summary>
    public RoleOutput Begin()
    {
        var output = Clear(Role.Acceptor);
        output.RecordsToWrite = _journal.Next();
        return output;
    }

    /// <summary>
    /// Runs the learner's first steps, which replay the journal after the snapshot. Process each result before
    /// requesting the next.
    /// </summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public IEnumerable<RoleOutput> BeginLearner(Instant now)
    {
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

        if (message is not (JournalReport or JournalReceipt) && Introduce(from) is { } report)
        {
            output.MessagesToSend = [report];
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
                return ShouldDropCatchUp(from, message)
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
    /// Returns the report to send in place of an answer, or null if the sender has confirmed that this member's journal
    /// is not outdated. Until then the member ignores the sender, which repeats its message. Thread-safe.
    /// </summary>
    public Outgoing? Introduce(MemberId sender) =>
        sender == _self || _rules.MayHeed(Acceptor.Positions.IsConfirmedBy(sender))
            ? null
            : new Outgoing(sender, Role.Acceptor, Acceptor.Positions.FirstReport);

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
        output.DeleteThroughWrite = _truncation.Next();
        return AdvanceJournal(output, _releasedMessages);
    }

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
        if (start.Journal.Count == 0)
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
            output.EntriesToServe = _index.Locate(peer, first, last, Acceptor.Chosen);
        }

        _journal.Add(effects.Records, effects.AfterDurable);
        return AdvanceJournal(output, effects.ImmediateMessages);
    }

    private RoleOutput AdvanceJournal(RoleOutput output, List<Outgoing> released)
    {
        output.RecordsToWrite = _journal.Next();
        _journal.Release(released);
        _isDiskBehind = _journal.Bytes >= _options.BacklogBytes;
        _isCatchUpPaused = _journal.FetchedBytes >= _options.BacklogBytes;
        return output;
    }

    private RoleOutput Learn(RoleOutput output, Effects effects)
    {
        output.PieceToStore = effects.PieceToStore;
        if (_isCatchUpPaused)
        {
            effects.ImmediateMessages.RemoveAll(o => ShouldDropCatchUp(o.To, o.Message));
        }

        return Dispatch(output, effects);
    }

    /// <summary>
    /// Returns whether to drop a catch-up message because too many fetched values wait for the disk. The learner
    /// retries later. Votes do not count, because a leader that needs them can keep a slow disk busy forever.
    /// </summary>
    private bool ShouldDropCatchUp(MemberId peer, Message message) =>
        _isCatchUpPaused && peer != _self && message is Fetch or Entries;
}
