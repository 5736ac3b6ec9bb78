using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>A command as its client sent it, before encoding.</summary>
/// <param name="Client">The ID of the client session.</param>
/// <param name="Number">Number of the request in the session.</param>
/// <param name="AcknowledgedBelow">The client has the answers to all requests with lower numbers.</param>
/// <param name="Command">The command.</param>
/// <param name="Call">The client's request, or null for a node's own command.</param>
internal sealed record Asked(ulong Client, long Number, long AcknowledgedBelow, KvCommand Command, Call? Call);

/// <summary>A lease in the model.</summary>
internal sealed record ModelLease(long Id, long Ttl, TimeSpan Deadline, ImmutableSortedSet<string> Keys, string? Owner);

/// <summary>The result of one command in the model.</summary>
internal readonly record struct ModelOutcome(Asked Asked, string Reply, bool Repeat, bool IsDeferred = false);

/// <summary>The model's state after a slot, and the results of the slot's commands.</summary>
internal sealed record ModelSlot(
    long Slot,
    long Revision,
    long Compacted,
    TimeSpan LogTime,
    ModelAuth Auth,
    ImmutableSortedDictionary<long, ModelLease> Leases,
    int Events,
    ModelOutcome[] Outcomes
)
{
    public ModelLease? FindLease(long id) => Leases.GetValueOrDefault(id);
}

/// <summary>
/// Replays the chosen log to derive what each command must answer, what each read at any slot must show, and what each
/// watch must deliver. The model shares only the names of errors with the store. It takes commands as clients sent
/// them, not as they were encoded.
/// </summary>
internal sealed class Model
{
    /// <summary>What an old cluster has added to its revision. Its history is compacted.</summary>
    public const long OldRevisionBump = 1L << 32;

    private readonly List<ModelSlot> _slots = [];
    private readonly Dictionary<ulong, (long Below, Dictionary<long, string> Replies)> _sessions = [];
    private readonly HashSet<(ulong Client, string Name, bool IsRenewal)> _deferred = [];

    // The requests whose results an erasure may have taken, because they can hold values.
    private readonly HashSet<(ulong Client, long Number)> _erased = [];
    private ImmutableSortedDictionary<long, ModelLease> _leases = ImmutableSortedDictionary<long, ModelLease>.Empty;
    private ModelAuth _auth = ModelAuth.Initial;
    private TimeSpan _logTime;
    private ulong _term;
    private bool _hasRun;

    // The state of a node that has not received the first snapshot of an old cluster yet.
    private readonly ModelSlot _empty;

    /// <param name="origin">The slot at which the run begins; see <see cref="Plan.Origin"/>.</param>
    public Model(long origin = 0)
    {
        Keys = new ModelKeys { HasLease = id => _leases.ContainsKey(id), Moved = Move };
        Catalog = new ModelCatalog(Keys);
        Znodes = new ModelZnodes(Keys);
        _empty = new ModelSlot(0, Keys.Revision, Keys.Compacted, TimeSpan.Zero, _auth, _leases, 0, []);
        if (origin > 0)
        {
            Keys.Skip(OldRevisionBump);
        }

        _slots.Add(_empty with { Slot = origin, Revision = Keys.Revision, Compacted = Keys.Compacted });
    }

    public ModelKeys Keys { get; }

    /// <summary>Gets the leases, in the order of their IDs.</summary>
    public IEnumerable<ModelLease> Leases => _leases.Values;

    /// <summary>Gets the state of the Consul API after the last slot.</summary>
    public ModelCatalog Catalog { get; }

    /// <summary>ZooKeeper's tree and sessions after the last slot.</summary>
    public ModelZnodes Znodes { get; }

    /// <summary>Gets all pending timers.</summary>
    public IEnumerable<ModelTimer> Timers =>
        _leases
            .Values.Select(lease => new ModelTimer(lease.Deadline, lease.Id, () => End(lease)))
            .Concat(Catalog.Timers)
            .Concat(Znodes.Timers);

    public ModelSlot Last => _slots[^1];

    public ModelSlot this[long slot] => slot == 0 ? _empty : _slots[checked((int)(slot - _slots[0].Slot))];

    /// <summary>Called when a request takes effect.</summary>
    public Action<Asked, long, string> Effect { get; init; } = (_, _, _) => { };

    /// <summary>Applies the next slot of the log.</summary>
    /// <param name="chosen">The chosen value.</param>
    /// <param name="find">Maps encoded bytes to their command.</param>
    /// <param name="applied">
    /// The store's results. The model takes from them only what the store may choose: generated IDs, and how much fits
    /// into the batch.
    /// </param>
    public ModelSlot Apply(
        ChosenValue chosen,
        Func<ReadOnlyMemory<byte>, Asked> find,
        IReadOnlyList<AppliedCommand> applied
    )
    {
        var slot = Last.Slot + 1;
        var value = chosen.Value;
        Advance((ulong)value.Ballot.Round, chosen.LogTime, value.WallClock);
        _hasRun = false;
        _deferred.Clear();
        var outcomes = new ModelOutcome[value.Commands.Length];
        for (var i = 0; i < outcomes.Length; i++)
        {
            outcomes[i] = ApplyOnce(find(value.Commands[i]), slot, applied[i]);
        }

        _slots.Add(
            new ModelSlot(slot, Keys.Revision, Keys.Compacted, _logTime, _auth, _leases, Keys.Events.Count, outcomes)
        );
        return Last;
    }

    /// <summary>Begins a batch: sets the term and the clocks, and ends what has expired.</summary>
    public void Advance(ulong term, TimeSpan logTime, long wallClock)
    {
        _term = Math.Max(_term, term);
        _logTime = logTime;
        Catalog.Time = _logTime;
        Znodes.SetClocks(_logTime, wallClock);
        while (
            Timers.Where(t => t.Until <= _logTime).OrderBy(t => t.Until).ThenBy(t => t.Id).FirstOrDefault()
                is { End: { } end }
        )
        {
            end();
        }
    }

    /// <summary>Runs a command, and returns its reply. Only generated IDs come from the store's result.</summary>
    public string Execute(KvCommand command, KvResult actual) => Text(Run(command, () => ChosenId(actual)));

    private ModelOutcome ApplyOnce(Asked asked, long slot, AppliedCommand applied)
    {
        var known = _sessions.TryGetValue(asked.Client, out var session);
        if (asked.Command is OpenClientSessionCommand)
        {
            if (!known)
            {
                session = (Math.Max(0, asked.AcknowledgedBelow), []);
            }

            _sessions[asked.Client] = Acknowledge(session, asked.AcknowledgedBelow);
            return new ModelOutcome(asked, Text(ReplyText.Done), false);
        }

        if (!known)
        {
            return new ModelOutcome(asked, Text(ReplyText.Refused(KvErrorCode.ClientSessionExpired)), false);
        }

        if (asked.Number < session.Below || session.Replies.ContainsKey(asked.Number))
        {
            var cachedReply = session.Replies.GetValueOrDefault(asked.Number)
                ?? Text(ReplyText.Refused(KvErrorCode.ClientSessionExpired));
            var isForgotten =
                applied.Result is RefusedResult { Code: KvErrorCode.RequestForgotten }
                && _erased.Contains((asked.Client, asked.Number));
            _sessions[asked.Client] = Acknowledge(session, asked.AcknowledgedBelow);
            return new ModelOutcome(asked, isForgotten ? ReplyText.Of(applied.Result) : cachedReply, true);
        }

        // Each batch runs a command, and no command but a renewal overtakes a deferred one of its caller.
        var caller = (asked.Client, asked.Command.GetCallerName(), asked.Command.IsRenewal());
        if (_deferred.Contains(caller) || (applied.IsDeferred && _hasRun))
        {
            _deferred.Add(caller);
            return new ModelOutcome(asked, Text(ReplyText.Refused(KvErrorCode.Overloaded)), false, IsDeferred: true);
        }

        _hasRun = true;
        var command = (asked.Command, applied.Result) is (SequenceCommand sequence, SequenceResult ran)
            ? sequence with
            {
                Commands = [.. sequence.Commands.Take(Math.Max(1, ran.Results.Length))],
            }
            : asked.Command;
        var reply = Execute(command, applied.Result);
        session = Acknowledge(session, asked.AcknowledgedBelow);
        session.Replies[asked.Number] = reply;
        _sessions[asked.Client] = session;
        Effect(asked, slot, reply);
        return new ModelOutcome(asked, reply, false);
    }

    private static long ChosenId(KvResult result) =>
        result switch
        {
            LeaseGrantResult granted => granted.Id,
            SessionResult begun => begun.Session.Id,
            ZnodeConnectResult connected => connected.Session.Id,
            _ => 0,
        };

    private static (long, Dictionary<long, string>) Acknowledge(
        (long Below, Dictionary<long, string> Replies) session,
        long below
    )
    {
        if (below <= session.Below)
        {
            return session;
        }

        foreach (var number in session.Replies.Keys.Where(n => n < below).ToArray())
        {
            session.Replies.Remove(number);
        }

        return (below, session.Replies);
    }

    private string Text(string what) => ReplyText.Reply(what, Keys.Revision, _term);

    private IEnumerable<string> RunInTurn(SequenceCommand sequence, Func<long> chosenId)
    {
        foreach (var command in sequence.Commands)
        {
            var reply = Run(command with { Caller = sequence.Caller }, chosenId);
            yield return Text(reply);
            if (sequence.StopsAtRefusal && reply.StartsWith("refused ", StringComparison.Ordinal))
            {
                yield break;
            }
        }
    }

    private string Run(KvCommand command, Func<long> chosenId)
    {
        var forbidden = _auth.May(command, FindLease);
        if (forbidden != KvErrorCode.None)
        {
            return ReplyText.Refused(forbidden);
        }

        switch (command)
        {
            case WriteCommand c:
                var (reply, refusal) = Keys.Write(c.Op);
                return reply ?? ReplyText.Refused(refusal);
            case CompactCommand c:
                return DoneUnless(Keys.Compact(c.Revision));
            case EraseHistoryCommand:
                Keys.Compact(Keys.Revision);
                _erased.UnionWith(_sessions.SelectMany(s => s.Value.Replies.Keys.Select(number => (s.Key, number))));
                return ReplyText.Done;
            case LeaseGrantCommand c:
                return Grant(c, chosenId);
            case LeaseRevokeCommand c:
                if (!_leases.TryGetValue(c.Id, out var lease))
                {
                    return ReplyText.Refused(KvErrorCode.LeaseNotFound);
                }

                End(lease);
                return ReplyText.Revoked(lease.Keys.Count);
            case LeaseKeepAliveCommand c:
                return ReplyText.Kept(c.Ids.Select(id => KeepAlive(id, c.Caller)));
            case SequenceCommand c:
                return ReplyText.InTurn([.. RunInTurn(c, chosenId)]);
            case ConsulTxnCommand c:
                return Catalog.Run(c.Ops, c.Caller, _auth);
            case CatalogTxnCommand c:
                return Catalog.Run(c.Ops, c.Caller, _auth);
            case CatalogCommand c:
                return Catalog.Run(c, _auth, chosenId);
            case ZnodeWriteCommand or ZnodeConnectCommand or ZnodeRenewCommand or ZnodeCloseCommand:
                return Znodes.Run(command, chosenId);
            case AuthCommand c:
                (_auth, var denied) = _auth.Change(c);
                return DoneUnless(denied);
            default:
                throw new InvalidOperationException($"the model does not support {command.GetType().Name}");
        }
    }

    private static string DoneUnless(KvErrorCode code) =>
        code == KvErrorCode.None ? ReplyText.Done : ReplyText.Refused(code);

    private string Grant(LeaseGrantCommand c, Func<long> chosenId)
    {
        if (c.Id != 0 && (_leases.ContainsKey(c.Id) || Catalog.HasSession(c.Id)))
        {
            return ReplyText.Refused(KvErrorCode.LeaseExists);
        }

        // The store may choose any positive ID that is free.
        var id = c.Id != 0 ? c.Id : chosenId();
        if (id <= 0 || _leases.ContainsKey(id))
        {
            return "a free id";
        }

        var keys = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);
        _leases = _leases.Add(
            id,
            new ModelLease(
                id,
                c.TtlSeconds,
                _logTime + TimeSpan.FromSeconds(c.TtlSeconds),
                keys,
                _auth.OwnerOf(c.Caller)
            )
        );
        return ReplyText.Granted(id, c.TtlSeconds);
    }

    private long KeepAlive(long id, Caller? caller)
    {
        if (_auth.Enabled && _auth.MayLease(caller, id, FindLease) != KvErrorCode.None)
        {
            return LeaseKeepAliveResult.Denied;
        }

        if (!_leases.TryGetValue(id, out var lease))
        {
            return 0;
        }

        _leases = _leases.SetItem(id, lease with { Deadline = _logTime + TimeSpan.FromSeconds(lease.Ttl) });
        return lease.Ttl;
    }

    private void End(ModelLease lease)
    {
        _leases = _leases.Remove(lease.Id);
        Keys.DeleteAll(lease.Keys);
    }

    private ModelLease? FindLease(long id) => _leases.GetValueOrDefault(id);

    private void Move(long from, long to, string key)
    {
        if (from == to)
        {
            return;
        }

        if (_leases.TryGetValue(from, out var left))
        {
            _leases = _leases.SetItem(from, left with { Keys = left.Keys.Remove(key) });
        }

        if (_leases.TryGetValue(to, out var joined))
        {
            _leases = _leases.SetItem(to, joined with { Keys = joined.Keys.Add(key) });
        }
    }
}
