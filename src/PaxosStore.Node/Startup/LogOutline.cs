using PaxosStore.Consensus;
using PaxosStore.Kv;

namespace PaxosStore.Node.Startup;

/// <summary>Summarizes the log from a snapshot and journal records, which may have gaps.</summary>
internal sealed class LogOutline
{
    private readonly Dictionary<Slot, Value> _values = [];
    private readonly LogBase _newestBase;

    public LogOutline(LogBase start, IEnumerable<JournalRecord> records, LogBase? snapshot)
    {
        Base = start;
        foreach (var record in records)
        {
            switch (record)
            {
                case AcceptRecord vote:
                    _values[vote.Slot] = vote.Value;
                    break;
                case LearnRecord learned:
                    _values[learned.Slot] = learned.Value;
                    break;
                case ChosenRecord chosen:
                    Chosen = Slot.Max(Chosen, chosen.Chosen);
                    break;
                case BaseRecord cut:
                    Base = cut.Base;
                    Chosen = Slot.Max(Chosen, cut.Chosen);
                    break;
            }
        }

        LacksState = (snapshot?.Through ?? Slot.Zero) < Base.Through;
        _newestBase = snapshot is null || LacksState ? Base : snapshot;
        Members = _newestBase.Configurations[^1].Configuration;
        MembersMayHaveChanged = Members.Version > 0;
        foreach (var (slot, value) in _values.Where(entry => entry.Value.Next is not null).OrderBy(entry => entry.Key))
        {
            MembersMayHaveChanged = true;
            if (slot <= Chosen && value.Next!.Version == Members.Version + 1)
            {
                Members = value.Next;
            }
        }
    }

    /// <summary>The base at which the journal's log starts.</summary>
    public LogBase Base { get; }

    /// <summary>The last slot that the journal records as chosen.</summary>
    public Slot Chosen { get; }

    /// <summary>Whether no snapshot reaches the beginning of the log.</summary>
    public bool LacksState { get; }

    /// <summary>The newest configuration known to be chosen.</summary>
    public Configuration Members { get; }

    /// <summary>The configuration with the highest version, even if it is not known to be chosen.</summary>
    public Configuration LatestSeen =>
        _values
            .Values.Select(value => value.Next)
            .OfType<Configuration>()
            .Prepend(Members)
            .MaxBy(next => next.Version)!;

    /// <summary>Whether the member has seen a membership change, chosen or not.</summary>
    public bool MembersMayHaveChanged { get; }

    /// <summary>Returns whether a membership change, chosen or not, lists a member at an address.</summary>
    public bool MayList(MemberId member, string address) =>
        _values.Values.Any(value => value.Next?.Find(member)?.Address == address);

    /// <summary>The first chosen slot that neither the snapshot nor the journal holds; null if there is none.</summary>
    public Slot? FindMissingSlot()
    {
        var next = _newestBase.Through + (Values().Count() + 1);
        return next <= Chosen ? next : null;
    }

    /// <summary>Returns <see cref="Values"/> as batches for the state machine.</summary>
    public IEnumerable<LogBatch> Batches()
    {
        var clock = _newestBase.Clock;
        foreach (var (slot, value) in Values())
        {
            clock = clock.After(value);
            yield return new LogBatch(
                slot.Number,
                (ulong)value.Ballot.Round,
                clock.Time,
                value.WallClock,
                value.Commands
            );
        }
    }

    /// <summary>The values after the snapshot up to the first gap, chosen or not.</summary>
    public IEnumerable<(Slot Slot, Value Value)> Values()
    {
        for (var slot = _newestBase.Through.Next; _values.TryGetValue(slot, out var value); slot = slot.Next)
        {
            yield return (slot, value);
        }
    }
}
