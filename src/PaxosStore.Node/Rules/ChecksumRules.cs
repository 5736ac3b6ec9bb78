using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Rules;

/// <summary>What the host must do after <see cref="ChecksumRules.Compare"/>.</summary>
/// <param name="Messages">The messages to send.</param>
/// <param name="ServingChange">The news for the facade, or null.</param>
/// <param name="Differences">The members that were just found to differ from this one, and where.</param>
/// <param name="CorruptPeers">The voters that were just found to differ from a quorum. Each needs an alarm.</param>
/// <param name="CorruptSlot">The slot at which this member is corrupt, so that it must stop; or null.</param>
internal readonly record struct ChecksumEffects(
    Outgoing[] Messages,
    ServingChange? ServingChange,
    (MemberId Member, Slot Slot)[] Differences,
    MemberId[] CorruptPeers,
    Slot? CorruptSlot
);

/// <summary>
/// Decides when a member compares its log and state with a peer's, and what follows from the result. The
/// <see cref="ChecksumLedger"/> does the comparing.
/// </summary>
/// <param name="learner">The member's learner.</param>
/// <param name="state">Its state machine.</param>
/// <param name="member">Its facts.</param>
/// <param name="interval">The time between two reports.</param>
/// <param name="log">The log.</param>
internal sealed class ChecksumRules(
    LearnerDriver learner,
    KvStateMachine state,
    IChecksumInputs member,
    TimeSpan interval,
    ILogger log
)
{
    private readonly ChecksumLedger _ledger = new(member.Self, interval);
    private bool _mayServe;

    /// <summary>
    /// Gets whether this member differs from the others. Its learner must then ignore all messages, so that no snapshot
    /// replaces the member's data, which may hold the only copy of some writes.
    /// </summary>
    public bool IsCorrupt => _ledger.CorruptSlot is not null;

    /// <summary>Is <see cref="RoleDriver.IsJournalConfirmedBy"/>. Only the simulator's mutants replace it.</summary>
    public Func<MemberId, bool> IsJournalConfirmedBy { get; set; } = learner.IsJournalConfirmedBy;

    // A state that waits for a snapshot is behind the learner's slot, so the peers would take it for corrupt.
    private bool MayCompare => !state.NeedsSnapshot;

    /// <summary>Records the log and the state at the start, after an applied slot, and after a snapshot.</summary>
    public void Record(Slot slot, LogHash logHash, UInt128 stateChecksum)
    {
        if (MayCompare)
        {
            _ledger.Record(slot, logHash, stateChecksum);
        }
    }

    public void OnReport(MemberId from, StateChecksum report)
    {
        if (!member.Newest.IsVoter(from) && !IsJournalConfirmedBy(from))
        {
            // This member may run from an old disk image, taken before the sender joined. Comparing checksums could
            // stop it as corrupt until an operator acts. So send the journal report first: a member whose journal
            // proves outdated replaces itself. A known voter's checksum is compared at once, because that voter may
            // need the answer to learn that the others have lost its writes.
            _ledger.Outbox.Add(learner.CreateJournalReport(from));
        }
        else if (MayCompare)
        {
            _ledger.OnReport(from, report);
        }
    }

    /// <inheritdoc cref="ChecksumLedger.Tick"/>
    public void Tick(TimeSpan now)
    {
        if (MayCompare)
        {
            _ledger.Tick(now, member.Applied.Configurations[^1]);
        }
    }

    /// <summary>Returns the effects of all inputs since the last call.</summary>
    public ChecksumEffects Compare()
    {
        _ledger.Evaluate(member.Newest, member.Leader);
        foreach (var (peer, slot) in _ledger.Differences)
        {
            log.StateDiffers(peer.ToString(), slot.Number);
        }

        var change = _ledger.MayServe == _mayServe ? null : new ServingChange(_ledger.MayServe);
        _mayServe = _ledger.MayServe;
        return new ChecksumEffects(
            Take(_ledger.Outbox),
            change,
            Take(_ledger.Differences),
            Take(_ledger.CorruptPeers),
            _ledger.CorruptSlot
        );
    }

    private static T[] Take<T>(List<T> list)
    {
        var items = list.ToArray();
        list.Clear();
        return items;
    }
}
