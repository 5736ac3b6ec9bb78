using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>One write found in a journal.</summary>
/// <param name="Number">Grows by one with each write.</param>
/// <param name="Records">In the order written.</param>
public readonly record struct JournalWrite(long Number, ImmutableArray<JournalRecord> Records);

/// <summary>What a replica starts from.</summary>
/// <param name="Self">This node.</param>
/// <param name="Log">The beginning of the log, unless the journal or the snapshot holds another.</param>
/// <param name="Incarnation">Drawn when the journal was made.</param>
public sealed record ReplicaStart(NodeId Self, LogBase Log, ulong Incarnation)
{
    /// <summary>The journal, oldest write first.</summary>
    public IReadOnlyList<JournalWrite> Journal { get; init; } = [];

    /// <summary>
    /// A round that the state has seen, perhaps in the cluster that it was restored from. The node leads only in later
    /// rounds.
    /// </summary>
    public long UsedRound { get; init; }

    /// <summary>The newest whole snapshot on this node's disk; null when there is none.</summary>
    public LogBase? Snapshot { get; init; }

    /// <summary>
    /// The journal has lost records: the node takes part only after all others have told it what it must know.
    /// </summary>
    public bool IsForgetful { get; init; }

    /// <summary>
    /// Version of the newest configuration in <see cref="Log"/> if a member told it; null for a founder. A base in the
    /// journal overrides it.
    /// </summary>
    public long? JoinedAt { get; init; }

    /// <summary>The node founds a cluster alone from existing data, and votes at once.</summary>
    public bool FoundsAlone { get; init; }

    /// <summary>
    /// Drawn at every start, to tell the answers to this start's introductions from answers to earlier ones.
    /// </summary>
    public ulong Nonce { get; init; }

    /// <summary>Drawn at every start, so that waits differ between nodes.</summary>
    public ulong Seed { get; init; }
}

/// <summary>
/// The three roles of one node and the rules for driving them: what waits for the disk, what the node drops while the
/// disk is behind, and when the node may lead. Actors, simulator and tests drive this class and carry out what it
/// returns. One thread at a time drives a role; different roles may run at once.
/// </summary>
public sealed class Replica
{
    private readonly NodeId _self;
    private readonly PaxosOptions _options;
    private readonly JournalQueue _journal;
    private readonly JournalCut _cut;
    private readonly Ready[] _ready = [new(), new(), new()];
    private readonly List<Outgoing> _released = [];
    private readonly Slot _stateNeeded;
    private ImmutableArray<Message> _recovered;

    // Written by one role, read by others.
    private long _applied;
    private volatile bool _diskIsBehind;
    private volatile bool _stopped;

    /// <summary>
    /// Builds the roles from the journal and the snapshot. Call <see cref="Begin"/> and <see cref="BeginLearner"/>
    /// before any other step.
    /// </summary>
    /// <exception cref="InvariantViolationException">The journal lacks what it says is chosen.</exception>
    public Replica(ReplicaStart start, PaxosOptions options)
        : this(start, options, SafetyRules.Paxos) { }

    internal Replica(ReplicaStart start, PaxosOptions options, SafetyRules rules)
    {
        _self = start.Self;
        _options = options;
        _journal = new JournalQueue(rules);
        _cut = new JournalCut(rules);
        foreach (var write in start.Journal)
        {
            _cut.Written(write.Number, write.Records);
        }

        var isNew = start.Journal.Count == 0;
        var snapshot = start.Snapshot;
        var log = isNew && snapshot is not null ? snapshot : start.Log;
        JournalRecord[] records = [.. start.Journal.SelectMany(w => w.Records)];
        var joinedAt = records.OfType<BaseRecord>().LastOrDefault() is { } last ? last.JoinedAt : start.JoinedAt;
        Acceptor = new Acceptor(
            _self,
            log,
            options,
            start.Incarnation,
            start.IsForgetful,
            joinedAt,
            start.Nonce,
            rules
        );
        Acceptor.Recover(records);
        if (isNew)
        {
            _journal.Add([new BaseRecord(log, Ballot.None, log.Through, [], joinedAt)], []);
        }

        if (start.FoundsAlone)
        {
            Acceptor.Recover([new AdmittedRecord()]);
            _journal.Add([new AdmittedRecord()], []);
        }

        // The snapshot is whole, but the node died before its journal recorded it.
        if (snapshot is not null && rules.IsNewToJournal(snapshot.Through, Acceptor.Chosen))
        {
            _journal.Add(Acceptor.Step(_self, new Installed(snapshot), TimeSpan.Zero).Records, []);
        }

        var hasState = snapshot is not null && snapshot.Through >= Acceptor.Base;
        LacksState = !hasState && Acceptor.Base > Slot.Zero;
        if (LacksState)
        {
            _stateNeeded = Acceptor.Chosen;
        }

        Learner = new Learner(
            _self,
            hasState ? snapshot!
                : LacksState ? new LogBase(Slot.Zero, TimeSpan.Zero, Acceptor.Configurations)
                : log,
            options,
            joinedAt ?? 0,
            rules
        );
        _recovered = [.. Acceptor.RecoveredLog(Learner.Delivered)];
        var used = start.UsedRound > Acceptor.Promised.Round ? new Ballot(start.UsedRound, _self) : Acceptor.Promised;
        Proposer = new Proposer(_self, Acceptor.Configurations, options, used, start.Seed, rules);
    }

    /// <summary>The role that leads or tries to.</summary>
    public Proposer Proposer { get; }

    /// <summary>The role that promises and votes.</summary>
    public Acceptor Acceptor { get; }

    /// <summary>The role that finds out which values are chosen.</summary>
    public Learner Learner { get; }

    /// <summary>
    /// The log begins after the state of every snapshot here. The state must come from a peer, and the node does not
    /// lead before.
    /// </summary>
    public bool LacksState { get; }

    /// <summary>
    /// So much waits for the disk that the node drops what would add to it; see
    /// <see cref="PaxosOptions.BacklogBytes"/>.
    /// </summary>
    public bool DiskIsBehind => _diskIsBehind;

    /// <summary>The first step of the acceptor: it writes the beginning of a new journal.</summary>
    public Ready Begin()
    {
        var ready = Clear(Role.Acceptor);
        ready.Write = _journal.Next();
        return ready;
    }

    /// <summary>
    /// The first steps of the learner: they apply what the journal holds beyond the state. Carry out each before the
    /// next.
    /// </summary>
    /// <exception cref="InvariantViolationException">The node must stop.</exception>
    public IEnumerable<Ready> BeginLearner(Instant now)
    {
        foreach (var message in _recovered)
        {
            yield return Step(Role.Learner, _self, message, now);
        }

        _recovered = [];
    }

    /// <summary>Handles one input of one role.</summary>
    /// <exception cref="InvariantViolationException">The node must stop.</exception>
    public Ready Step(Role role, NodeId from, Message message, Instant now)
    {
        var ready = Clear(role);
        if (_stopped)
        {
            return ready;
        }

        switch (role)
        {
            case Role.Proposer:
                return Dispatch(ready, Proposer.Step(from, message, now));
            case Role.Acceptor:
                return _diskIsBehind && Acceptor.DropsWhileBehind(from, message)
                    ? ready
                    : Persist(ready, Acceptor.Step(from, message, now.Elapsed));
            case Role.Learner when message is SnapshotRequest request:
                ready.Serve = (from, request);
                return ready;
            case Role.Learner when message is SnapshotPiece piece:
                if (!Learner.Awaits(from, piece))
                {
                    return ready;
                }

                Learner.Storing();
                ready.Store = piece;
                return ready;
            case Role.Learner:
                return IsTooMuch(from, message) ? ready : Learn(ready, Learner.Step(from, message, now.Elapsed));
            default:
                throw new ArgumentOutOfRangeException(nameof(role), role, "a replica has no such role");
        }
    }

    /// <summary>Time passes for one role.</summary>
    /// <exception cref="InvariantViolationException">The node must stop.</exception>
    public Ready Tick(Role role, Instant now)
    {
        var ready = Clear(role);
        if (_stopped)
        {
            return ready;
        }

        return role switch
        {
            Role.Proposer => Volatile.Read(ref _applied) < _stateNeeded.Number
                ? ready
                : Dispatch(ready, Proposer.Tick(now)),
            Role.Acceptor => Persist(ready, Acceptor.Tick(now.Elapsed)),
            _ => Learn(ready, Learner.Tick(now.Elapsed)),
        };
    }

    /// <summary>The acceptor's write is durable.</summary>
    public Ready Written()
    {
        var ready = Clear(Role.Acceptor);
        _cut.Written(_journal.Written());
        if (_stopped)
        {
            return ready;
        }

        _released.Clear();
        ready.Send = _released;
        ready.Delete = _cut.Next();
        return GoOn(ready, _released);
    }

    /// <summary>The piece of a snapshot that the learner asked to store is stored.</summary>
    public Ready Stored(SnapshotPiece piece, TimeSpan now) => Learn(Clear(Role.Learner), Learner.Stored(piece, now));

    /// <summary>
    /// A whole snapshot on this node's disk replaces the log up to its base. The state machine already holds its state.
    /// </summary>
    public Ready Install(LogBase snapshot, TimeSpan now) => Learn(Clear(Role.Learner), Learner.Install(snapshot, now));

    /// <summary>The snapshot being fetched is of no use: the learner looks again for what is missing.</summary>
    public void Abandon() => Learner.Abandon();

    private Ready Clear(Role role)
    {
        var ready = _ready[(int)role];
        ready.Clear();
        return ready;
    }

    private Ready Dispatch(Ready ready, Effects effects)
    {
        ready.Apply = effects.Deliver;
        ready.Stop = effects.Stop;

        // A node that must stop sends nothing more: it may have forgotten what its messages rest on.
        if (effects.Stop == StopReason.None)
        {
            ready.Send = effects.Now;
        }
        else
        {
            _stopped = true;
        }

        return ready;
    }

    private Ready Persist(Ready ready, Effects effects)
    {
        if (Dispatch(ready, effects).Stop != StopReason.None)
        {
            return ready;
        }

        _journal.Add(effects.Records, effects.AfterDurable);
        return GoOn(ready, effects.Now);
    }

    private Ready GoOn(Ready ready, List<Outgoing> released)
    {
        ready.Write = _journal.Next();
        _journal.Release(released);
        _diskIsBehind = _journal.Bytes >= _options.BacklogBytes;
        return ready;
    }

    private Ready Learn(Ready ready, Effects effects)
    {
        Volatile.Write(ref _applied, Learner.Delivered.Number);
        if (_diskIsBehind)
        {
            effects.Now.RemoveAll(o => IsTooMuch(o.To, o.Message));
        }

        return Dispatch(ready, effects);
    }

    /// <summary>
    /// Entries of peers make this node write. It neither asks for them nor takes them while its disk is behind, and
    /// asks again later.
    /// </summary>
    private bool IsTooMuch(NodeId peer, Message message) =>
        _diskIsBehind && peer != _self && message is Fetch or Entries;
}
