namespace PaxosStore.Consensus;

/// <summary>
/// Drives the <see cref="Consensus.Acceptor"/> and its journal. It holds messages back until their records are durable,
/// and drops input while the disk is behind.
/// </summary>
public sealed class AcceptorDriver : RoleDriver
{
    private readonly IRoleFacts _facts;
    private readonly PaxosOptions _options;
    private readonly JournalQueue _queue;
    private readonly JournalTruncation _truncation;
    private readonly JournalIndex _index;
    private readonly DiskReads _reads;
    private readonly List<Outgoing> _releasedMessages = [];

    internal AcceptorDriver(
        Acceptor acceptor,
        MemberId self,
        JournalSummary journal,
        PaxosOptions options,
        IRoleFacts facts,
        SafetyRules rules
    )
        : base(self, acceptor.Positions.FirstReport, rules)
    {
        Acceptor = acceptor;
        MaxBacklogBytes = options.BacklogBytes;
        _facts = facts;
        _options = options;
        _queue = new JournalQueue(rules);
        _truncation = journal.Truncation;
        _index = journal.Index;
        _reads = new DiskReads(options);
    }

    /// <summary>Gets the role that promises and votes.</summary>
    public Acceptor Acceptor { get; }

    /// <summary>Gets the fact for the other roles. Publish it after each step, before the step's messages.</summary>
    public JournalStatus Status { get; private set; } = JournalStatus.Initial;

    /// <summary>Gets whether the records that wait for the disk have reached their limit.</summary>
    public bool IsDiskBehind { get; private set; }

    /// <summary>
    /// Gets or sets a further limit for the records that wait for the disk. The host lowers it when the journal is
    /// short of space, because a truncation waits behind them.
    /// </summary>
    public long MaxBacklogBytes { get; set; }

    /// <summary>Gets the approximate size of the journal.</summary>
    public long JournalBytes => _truncation.Bytes;

    /// <summary>
    /// Gets the part of <see cref="JournalBytes"/> that no snapshot can free yet, because it follows a vote for a slot
    /// that is not chosen.
    /// </summary>
    public long PinnedBytes => _truncation.GetPinnedBytes(Acceptor.Chosen);

    /// <summary>Gets whether a truncation waits for the disk.</summary>
    public bool IsTruncating => _queue.Bases > 0;

    /// <inheritdoc/>
    public override JournalStatus Journal => Status;

    private protected override bool KnowsOfRemoval => _facts.IsRemoved;

    /// <summary>Runs the first step, which writes the records queued at startup.</summary>
    public RoleOutput Begin()
    {
        Output.Clear();
        Output.RecordsToWrite = _queue.Next();
        return Output;
    }

    /// <summary>Reports that the current journal write is durable.</summary>
    public RoleOutput OnWritten()
    {
        Output.Clear();
        var records = _queue.OnWritten();
        _truncation.OnWritten(records);
        var write = new JournalWrite(_truncation.LastWrite, records);
        _index.Add(write);
        Acceptor.Positions.OnWritten(write);
        Acceptor.OnDurable(_index.Chosen);
        if (IsStopped)
        {
            return Output;
        }

        _releasedMessages.Clear();
        Output.MessagesToSend = _releasedMessages;
        Output.DeleteThroughWrite = _truncation.Next(Rules);
        AdvanceJournal(_releasedMessages);
        return Output;
    }

    /// <summary>
    /// Returns the last write that the host must delete, or 0. A crash can leave replaced writes behind. The next write
    /// deletes them, so only a journal without free space for it needs this call.
    /// </summary>
    public long TakeReplacedWrites() => IsStopped ? 0 : _truncation.Next(Rules);

    /// <summary>Queues records for <see cref="Begin"/>.</summary>
    internal void QueueAtStartup(List<JournalRecord> records) => _queue.Add(records, messages: []);

    private protected override void OnMessage(MemberId from, Message message, Instant now)
    {
        switch (message)
        {
            case SnapshotRequest m:
                _reads.Begin(from, now.Elapsed);
                Output.MessagesToSend = [new Outgoing(Self, Role.Learner, new PieceRequested(from, m))];
                return;
            case PeerServed m:
                _reads.End(m.Peer, now.Elapsed);
                return;
            case Ping { ReplyTo: Role.Learner } when _reads.IsReadingFor(from, now.Elapsed):
                return;
        }

        if (!IsDiskBehind || !Acceptor.ShouldDropWhileDiskIsBehind(from, message))
        {
            Persist(Acceptor.Step(from, message, now.Elapsed));
        }

        if (Output.EntriesToServe is not null)
        {
            _reads.Begin(from, now.Elapsed);
        }
    }

    private protected override void OnTick(Instant now) => Persist(Acceptor.Tick(now.Elapsed, _queue.IsWriting));

    private void Persist(Effects effects)
    {
        Dispatch(effects);
        if (Acceptor.ExposedBy != Status.ExposedBy)
        {
            Status = Status with { ExposedBy = Acceptor.ExposedBy };
        }

        if (effects.Stop != StopReason.None)
        {
            Status = Status with { ConfirmedBy = Acceptor.Positions.ConfirmedBy, IsOutdated = true };
            return;
        }

        if (effects.FetchFromJournal is var (peer, first, last, maxBytes))
        {
            Output.EntriesToServe = _index.Locate(peer, first, last, Acceptor.Chosen, maxBytes);
        }

        _queue.Add(effects.Records, effects.AfterDurable);
        AdvanceJournal(effects.ImmediateMessages);
    }

    private void AdvanceJournal(List<Outgoing> released)
    {
        Output.RecordsToWrite = _queue.Next();
        _queue.Release(released);
        var maxBytes = Math.Min(MaxBacklogBytes, _options.BacklogBytes);
        IsDiskBehind = _queue.Bytes >= maxBytes;

        // The status is replaced only when it changes, so that an ordinary step allocates and publishes nothing.
        var isCatchUpPaused = _queue.FetchedBytes >= maxBytes;
        var confirmedBy = Acceptor.Positions.ConfirmedBy;
        if (isCatchUpPaused != Status.IsCatchUpPaused || confirmedBy.Count != Status.ConfirmedBy.Count)
        {
            Status = Status with { ConfirmedBy = confirmedBy, IsCatchUpPaused = isCatchUpPaused };
        }
    }
}
