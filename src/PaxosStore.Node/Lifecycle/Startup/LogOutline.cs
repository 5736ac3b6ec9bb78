using PaxosStore.Consensus;
using PaxosStore.Kv;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Describes the log from a snapshot and a journal, which may have gaps.</summary>
internal sealed class LogOutline
{
    private readonly JournalSummary _journal;
    private readonly LogBase _newestBase;

    public LogOutline(LogBase start, JournalSummary? journal, LogBase? snapshot)
    {
        _journal = journal ?? JournalSummary.From([]);
        Base = _journal.Base ?? start;
        LacksState = (snapshot?.Through ?? Slot.Zero) < Base.Through;
        _newestBase = snapshot is null || LacksState ? Base : snapshot;
        End = _journal.FindGap(_newestBase.Through).Previous;
        Members = _newestBase.Configurations[^1].Configuration;
        MembersMayHaveChanged = Members.Version > 0;
        foreach (var (slot, next) in _journal.Changes)
        {
            MembersMayHaveChanged = true;
            if (slot <= Chosen && next.Version == Members.Version + 1)
            {
                Members = next;
            }
        }
    }

    /// <summary>The base at which the journal's log starts.</summary>
    public LogBase Base { get; }

    /// <summary>The last slot that the journal records as chosen.</summary>
    public Slot Chosen => _journal.Chosen;

    /// <summary>The last slot before the first gap after the snapshot.</summary>
    public Slot End { get; }

    /// <summary>Whether no snapshot reaches the beginning of the log.</summary>
    public bool LacksState { get; }

    /// <summary>The newest configuration known to be chosen.</summary>
    public Configuration Members { get; }

    /// <summary>The configuration with the highest version, even if it is not known to be chosen.</summary>
    public Configuration LatestSeen =>
        _journal.Changes.Select(change => change.Next).Prepend(Members).MaxBy(next => next.Version)!;

    /// <summary>Whether the member has seen a membership change, chosen or not.</summary>
    public bool MembersMayHaveChanged { get; }

    /// <summary>The first chosen slot that neither the snapshot nor the journal holds; null if there is none.</summary>
    public Slot? MissingSlot => End < Chosen ? End.Next : null;

    /// <summary>
    /// The last slot before the first gap after the chosen slots. It is after <see cref="End"/> if one of them is
    /// missing.
    /// </summary>
    public Slot LastIntact => End < Chosen ? _journal.FindGap(Chosen).Previous : End;

    /// <summary>Returns whether a membership change, chosen or not, lists a member at an address.</summary>
    public bool MayList(MemberId member, string address) =>
        _journal.Changes.Any(change => change.Next.Find(member)?.Address == address);

    /// <summary>Reads the values after the snapshot, chosen or not. A missing value yields an empty batch.</summary>
    /// <param name="through">The last slot, which is at most <see cref="LastIntact"/>.</param>
    /// <param name="source">The journal.</param>
    public IEnumerable<LogBatch> ReadBatches(Slot through, JournalSource source)
    {
        var clock = _newestBase.Clock;
        for (var last = _newestBase.Through; last < through; )
        {
            foreach (var (slot, value) in _journal.ReadValues(last, through, source))
            {
                last = slot;
                clock = clock.After(value);
                var round = (ulong)value.Ballot.Round;
                yield return new LogBatch(slot.Number, round, clock.Time, value.WallClock, value.Commands);
            }

            if (last < through)
            {
                last = last.Next;
                yield return new LogBatch(last.Number, 0, clock.Time, 0, []);
            }
        }
    }
}
