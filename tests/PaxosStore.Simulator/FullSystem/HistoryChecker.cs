using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Compares what nodes apply and clients observe with the <see cref="Model"/>. Checks that writes take effect once,
/// responses match their slots, reads are consistent and not stale, leases do not expire early, and permissions are
/// enforced.
/// </summary>
internal sealed class HistoryChecker
{
    // The checker compares all keys only every few slots, because a wrong state stays wrong.
    private const int FullCheckInterval = 4;

    private static readonly RangeOp AllKeys = new(Requests.AllKeys);

    private readonly Dictionary<ReadOnlyMemory<byte>, Asked> _asked = new(new ContentComparer());

    // For each lease, the log time until which it is guaranteed to last, and the slot of that guarantee.
    private readonly Dictionary<long, (TimeSpan Until, long Slot)> _promised = [];

    // The latest grant of each ID. The store may grant an ID again, even in the slot that revokes it.
    private readonly Dictionary<long, (long Slot, Call? Call)> _granted = [];

    private readonly CatalogChecker _catalog;

    public HistoryChecker(long origin = 0)
    {
        Model = new Model(origin) { Effect = OnEffect };
        _catalog = new CatalogChecker(Model);
    }

    public Model Model { get; }

    /// <summary>Gets the highest slot whose effect some client has seen.</summary>
    public long KnownSlot { get; private set; }

    /// <summary>Gets the highest revision some client has seen.</summary>
    public long KnownRevision { get; private set; }

    // Requests.

    /// <summary>Associates encoded bytes with their command.</summary>
    public void Ask(ReadOnlyMemory<byte> bytes, Asked asked) => _asked.TryAdd(bytes, asked);

    public bool WasAsked(ReadOnlyMemory<byte> bytes) => _asked.ContainsKey(bytes);

    private void OnEffect(Asked asked, long slot, string reply)
    {
        if (asked.Call is not { } call)
        {
            return;
        }

        Check(call.Slot == 0, "applied twice", $"{call} at #{call.Slot} and #{slot}");
        Check(
            !call.Denied,
            "happened though denied",
            $"{call} took effect at #{slot} after its client was told that it never will"
        );
        call.Slot = slot;
        call.Expected = reply;
    }

    // Applied slots.

    /// <summary>Checks a slot that a node has applied.</summary>
    public void OnApplied(int node, ChosenValue chosen, KvView view, IReadOnlyList<AppliedCommand> applied)
    {
        var slot = chosen.Slot.Number;
        if (slot == Model.Last.Slot + 1)
        {
            var before = Model.Last;
            Model.Apply(chosen, bytes => _asked[bytes], applied);
            foreach (var outcome in Model.Last.Outcomes)
            {
                RecordLeaseGrant(slot, outcome);
            }

            CheckLeases(before, Model.Last, view);
            _catalog.Applied(view);
            Model.Znodes.ChosenIds = ZnodeChecker.TimerIds(view);
        }

        var expected = Model[slot];
        for (var i = 0; i < expected.Outcomes.Length; i++)
        {
            CheckReply(node, slot, expected.Outcomes[i], applied[i]);
        }

        Check(
            view.Revision == expected.Revision
                && view.CompactRevision == expected.Compacted
                && view.LogTime == expected.LogTime,
            "revision differs from the log",
            $"n{node + 1} at #{slot} stands at {view.Revision}, {view.CompactRevision}, {view.LogTime}, not "
                + $"{expected.Revision}, {expected.Compacted}, {expected.LogTime}"
        );
        ZnodeChecker.CheckEvents(node, view, Model[slot - 1].Revision, Model.Znodes);
        if (slot != Model.Last.Slot || slot % FullCheckInterval != 0)
        {
            return;
        }

        var keys = ReplyText.Of(view.Range(AllKeys));
        var should = Model.Keys.Range(AllKeys, expected.Revision);
        Check(keys == should, "state differs from the log", $"n{node + 1} at #{slot} holds {keys}, not {should}");
        if (slot % (2 * FullCheckInterval) == 0)
        {
            _catalog.CheckFullState(node, view);
        }
        else
        {
            ZnodeChecker.CheckFullState(node, view, Model.Znodes);
        }

        Check(
            view.Auth.Enabled == expected.Auth.Enabled && view.Auth.Revision == expected.Auth.Revision,
            "permission",
            $"n{node + 1} at #{slot} has other users and roles"
        );
    }

    private static void CheckReply(int node, long slot, ModelOutcome expected, AppliedCommand applied)
    {
        var actualReply = ReplyText.Of(applied.Result);
        Check(
            applied.Repeat == expected.Repeat,
            "applied twice",
            $"n{node + 1} at #{slot} takes {expected.Asked.Command} for {(applied.Repeat ? "a repeat" : "new")}"
        );
        Check(
            applied.IsDeferred == expected.IsDeferred,
            "reply differs from the log",
            $"n{node + 1} at #{slot} {(applied.IsDeferred ? "defers" : "runs")} {expected.Asked.Command}"
        );
        Check(
            IsDenial(actualReply) == IsDenial(expected.Reply),
            "permission",
            $"n{node + 1} at #{slot}: {ReplyText.Record(expected.Asked.Command)} is answered {actualReply}, not "
                + $"{expected.Reply}"
        );
        Check(
            actualReply == expected.Reply,
            "reply differs from the log",
            $"n{node + 1} at #{slot}: {ReplyText.Record(expected.Asked.Command)} is answered {actualReply}, not "
                + $"{expected.Reply}"
        );
    }

    private static bool IsDenial(string reply) =>
        new[] { KvErrorCode.PermissionDenied, KvErrorCode.UserEmpty, KvErrorCode.AuthOldRevision }.Any(c =>
            reply.StartsWith(ReplyText.Refused(c), StringComparison.Ordinal)
        );

    private void RecordLeaseGrant(long slot, ModelOutcome outcome)
    {
        if (
            outcome is not { Repeat: false, Asked: { Command: LeaseGrantCommand grant, Call: var call } }
            || outcome.Reply.StartsWith("refused", StringComparison.Ordinal)
        )
        {
            return;
        }

        _granted[grant.Id] = (slot, call);
        _promised.Remove(grant.Id);
    }

    private static ImmutableArray<KvCommand> Single(KvCommand command) =>
        command is SequenceCommand sequence ? sequence.Commands : [command];

    private void CheckLeases(ModelSlot before, ModelSlot now, KvView view)
    {
        var held = view.LeaseIds().ToHashSet();
        foreach (var id in before.Leases.Keys.Where(id => !held.Contains(id)))
        {
            Check(
                !now.Leases.ContainsKey(id),
                "lease ended early",
                $"{id} at #{now.Slot}, log time {now.LogTime}; it lasts until "
                    + $"{now.Leases.GetValueOrDefault(id)?.Deadline}"
            );
            var revoked = now
                .Outcomes.SelectMany(o => Single(o.Asked.Command))
                .Any(c => c is LeaseRevokeCommand r && r.Id == id);
            Check(
                revoked || !_promised.TryGetValue(id, out var promise) || now.LogTime >= promise.Until,
                "lease ended early",
                $"{id} at #{now.Slot}, log time {now.LogTime}, was promised until "
                    + $"{_promised.GetValueOrDefault(id).Until}"
            );
            _promised.Remove(id);
        }

        foreach (var id in held)
        {
            Check(
                now.Leases.ContainsKey(id),
                "lease outlives its time",
                $"{id} at #{now.Slot}, log time {now.LogTime}"
            );
        }

        foreach (var id in now.Leases.Keys)
        {
            Check(held.Contains(id), "lease ended early", $"{id} at #{now.Slot}, log time {now.LogTime}");
        }
    }

    // Answers.

    /// <summary>Checks the answer to a write.</summary>
    public void OnAnswered(Call call, string reply, long revision)
    {
        Check(call.Slot != 0, "acknowledged before it is in the log", $"{call}: {reply}");
        Check(
            call.Expected == reply,
            "reply differs from the log",
            $"{call} at #{call.Slot} is answered {reply}, not {call.Expected}"
        );
        Check(
            call.Slot > call.FloorSlot,
            "write before its past",
            $"{call} at #{call.Slot}, but #{call.FloorSlot} was known before it was asked"
        );
        Check(
            revision >= call.FloorRevision,
            "revision goes back",
            $"{call} at {revision}, but {call.FloorRevision} was known before it was asked"
        );
        RecordObservation(call.Slot, revision);
        if (call.Command is LeaseGrantCommand grant && !reply.StartsWith("refused", StringComparison.Ordinal))
        {
            Promise(grant.Id, grant.TtlSeconds, call);
        }
        else if (call.Command is LeaseKeepAliveCommand kept)
        {
            var text = reply[..reply.IndexOf(" at ", StringComparison.Ordinal)].Split(' ').Skip(1).ToArray();
            for (var i = 0; i < text.Length && i < kept.Ids.Length; i++)
            {
                if (long.TryParse(text[i], out var ttl) && ttl > 0)
                {
                    Promise(kept.Ids[i], ttl, call);
                }
            }
        }
    }

    private void Promise(long id, long ttl, Call call)
    {
        var isOfAnEarlierOne =
            _granted.TryGetValue(id, out var granted)
            && (call.Slot < granted.Slot || (call.Slot == granted.Slot && call != granted.Call));
        if (id == 0 || isOfAnEarlierOne || !Model.Last.Leases.ContainsKey(id))
        {
            return;
        }

        var until = Model[call.Slot].LogTime + TimeSpan.FromSeconds(ttl);
        if (!_promised.TryGetValue(id, out var known) || known.Slot < call.Slot)
        {
            _promised[id] = (until, call.Slot);
        }
    }

    /// <summary>Records that a client was notified that its request will never be applied.</summary>
    public static void OnDenied(Call call)
    {
        call.Denied = true;
        Check(
            call.Slot == 0,
            "happened though denied",
            $"{call} took effect at #{call.Slot}, its client was told that it never will"
        );
    }

    /// <summary>Checks the answer to a read.</summary>
    /// <param name="call">The request.</param>
    /// <param name="slot">The slot of the state that was read.</param>
    /// <param name="actualReply">The answer.</param>
    /// <param name="compacted">
    /// The serving node's compacted revision: an old state may lack the history below it.
    /// </param>
    /// <param name="fresh">
    /// Whether the read is linearizable, so that its state must be as new as anything known when it began.
    /// </param>
    public void OnReadAnswered(Call call, long slot, string actualReply, long compacted, bool fresh)
    {
        var state = Model[slot];
        if (fresh)
        {
            Check(
                slot >= call.FloorSlot,
                "stale read",
                $"{call} saw #{slot}, but #{call.FloorSlot} was known before it was asked"
            );
            Check(
                state.Revision >= call.FloorRevision,
                "stale read",
                $"{call} saw {state.Revision}, but {call.FloorRevision} was known before it was asked"
            );
            RecordObservation(slot, state.Revision);
        }

        var forbidden = state.Auth.May(call.Caller, call.ReadOperation!, state.FindLease);
        var expected =
            forbidden != KvErrorCode.None
                ? ReplyText.Refused(forbidden)
                : Read(call.ReadOperation!, state, state.Compacted);
        if (
            actualReply != expected
            && forbidden == KvErrorCode.None
            && actualReply == ReplyText.Refused(KvErrorCode.Compacted)
        )
        {
            expected = Read(call.ReadOperation!, state, compacted);
        }

        Check(
            IsDenial(actualReply) == IsDenial(expected),
            "permission",
            $"{call} of {call.Caller} at #{slot} is shown {actualReply}, not {expected}"
        );
        Check(
            actualReply == expected,
            "read differs from the log",
            $"{call} at #{slot}: {call.ReadOperation} shows {actualReply}, not {expected}"
        );
    }

    private string Read(KvOp op, ModelSlot state, long compacted)
    {
        if (op is RangeOp range)
        {
            var error = ModelKeys.MayRead(range.Revision, state.Revision, compacted);
            return error == KvErrorCode.None ? Model.Keys.Range(range, state.Revision) : ReplyText.Refused(error);
        }

        var txn = (TxnOp)op;
        var holds = txn.Compare.All(c => Model.Keys.Holds(c, state.Revision));
        var replies = (holds ? txn.Success : txn.Failure).Select(inner => Read(inner, state, compacted)).ToList();
        return replies.Find(r => r.StartsWith("refused", StringComparison.Ordinal)) ?? ReplyText.Txn(holds, replies);
    }

    private void RecordObservation(long slot, long revision)
    {
        KnownSlot = Math.Max(KnownSlot, slot);
        KnownRevision = Math.Max(KnownRevision, revision);
    }

    public static void Check(
        bool holds,
        string invariant,
        [System.Runtime.CompilerServices.InterpolatedStringHandlerArgument(nameof(holds))] Detail detail
    )
    {
        if (!holds)
        {
            throw new ViolationException(invariant, detail.ToString());
        }
    }

    private sealed class ContentComparer : IEqualityComparer<ReadOnlyMemory<byte>>
    {
        public bool Equals(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceEqual(y.Span);

        public int GetHashCode(ReadOnlyMemory<byte> bytes) => (int)Simulator.Snapshot.Of(bytes.Span);
    }
}
