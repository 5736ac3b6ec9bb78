namespace PaxosStore.Consensus;

/// <summary>Reads a range of a journal's writes, oldest first. It may omit unreadable ones.</summary>
/// <param name="first">The number of the first write.</param>
/// <param name="last">The number of the last write.</param>
public delegate IEnumerable<JournalWrite> JournalSource(long first, long last);

/// <summary>
/// Summarizes a journal for a start. It takes the writes as a stream, and keeps only the newest values in memory.
/// <see cref="ReadValues"/> reads the others again. <see cref="RecoveredRoles"/> takes the summary over.
/// </summary>
/// <param name="memoryBytes">The size of the values from which it evicts chosen ones.</param>
public sealed class JournalSummary(int memoryBytes)
{
    private const int ReadBytes = 8 << 20;

    private readonly SlotMap<AcceptedEntry> _votes = new();
    private readonly SortedDictionary<Slot, AcceptedEntry> _changes = [];
    private readonly Dictionary<MemberId, PeerPositionRecord> _positions = [];
    private BaseRecord? _base;
    private long _bytes;

    // The highest promised ballot. A vote implies a promise, so Release adds the ballot of each vote that it removes
    // from memory. Otherwise the restarted acceptor could accept a lower ballot than it has promised.
    private Ballot _promised;

    // The votes that were not yet chosen when a damaged write was skipped. That write may have replaced them with other
    // values; see DropUnproven.
    private AcceptedEntry[] _unproven = [];

    /// <summary>Gets the number of the first write, or 0 if the journal is empty.</summary>
    public long FirstWrite { get; private set; }

    /// <summary>Gets the number of the last write, or 0 if the journal is empty.</summary>
    public long LastWrite => Truncation.LastWrite;

    /// <summary>Gets the newest log base, or null if the journal has none.</summary>
    public LogBase? Base => _base?.Base;

    /// <summary>Gets the last slot that the journal records as chosen.</summary>
    public Slot Chosen => Index.Chosen;

    /// <summary>Gets the lowest slot with a value in any write, also before the base; or null.</summary>
    public Slot? Oldest { get; private set; }

    /// <summary>Gets the highest slot with a value, or the base if that is higher.</summary>
    public Slot Last => _votes.Last;

    /// <summary>Gets the values that change the configuration, chosen or not, in the order of their slots.</summary>
    public IEnumerable<(Slot Slot, Configuration Next)> Changes =>
        _changes.Values.Select(vote => (vote.Slot, vote.Value.Next!));

    /// <summary>Gets the last slot that is not in memory. It is chosen.</summary>
    internal Slot Evicted => _votes.First.Previous;

    internal JournalIndex Index { get; } = new();

    internal JournalTruncation Truncation { get; } = new();

    /// <summary>Summarizes the writes of a journal, oldest first.</summary>
    public static JournalSummary From(IEnumerable<JournalWrite> writes, PaxosOptions? options = null)
    {
        var summary = new JournalSummary((options ?? new PaxosOptions()).LogMemoryBytes);
        foreach (var write in writes)
        {
            summary.Add(write);
        }

        return summary;
    }

    /// <summary>Takes the next write. Writes that damage has destroyed are left out.</summary>
    public void Add(JournalWrite write)
    {
        if (FirstWrite == 0)
        {
            FirstWrite = write.Number;
        }
        else if (write.Number != LastWrite + 1)
        {
            _unproven = [.. _votes.GetRange(Chosen.Next, Last).Select(vote => vote.Entry)];
        }

        foreach (var record in write.Records)
        {
            Add(record);
        }

        Index.Add(write);
        Truncation.OnWritten(write.Number, write.Records);
        if (_bytes > memoryBytes)
        {
            EvictHalf();
        }
    }

    /// <summary>Returns the first slot after a slot for which the journal has no value.</summary>
    public Slot FindGap(Slot after)
    {
        var slot = after.Next;
        while (Index.FindWrite(slot) is not null)
        {
            slot = slot.Next;
        }

        return slot;
    }

    /// <summary>Enumerates the values of a range of slots, chosen or not, up to the first gap.</summary>
    /// <exception cref="InvariantViolationException">A write has become unreadable.</exception>
    public IEnumerable<(Slot Slot, Value Value)> ReadValues(Slot after, Slot through, JournalSource source)
    {
        var slot = after.Next;
        var lastEvicted = Slot.Min(through, Evicted);
        while (slot <= lastEvicted && Index.Locate(default, slot, lastEvicted, Chosen, ReadBytes) is { } read)
        {
            foreach (var value in Read(read, source))
            {
                yield return (slot, value);
                slot = slot.Next;
            }
        }

        for (; slot <= through && _votes.TryGet(slot, out var vote); slot = slot.Next)
        {
            yield return (slot, vote.Value);
        }
    }

    /// <summary>Returns records that give an acceptor the state that the whole journal would give it.</summary>
    internal List<JournalRecord> GetRecords()
    {
        var evicted = _changes.Values.Where(vote => vote.Slot <= Evicted);
        var votes = evicted.Concat(_votes.GetRange(Evicted.Next, Last).Select(vote => vote.Entry));
        List<JournalRecord> records = [new PromiseRecord(_promised), .. votes.Select(ToRecord), .. _positions.Values];
        if (_base is not null)
        {
            records.Add(_base);
        }

        records.Add(new ChosenRecord(Chosen));
        return records;
    }

    private static JournalRecord ToRecord(AcceptedEntry vote) =>
        vote.Ballot == AcceptorLog.Decided
            ? new LearnRecord(vote.Slot, vote.Value)
            : new AcceptRecord(vote.Slot, vote.Ballot, vote.Value);

    private static AcceptedEntry? ToVote(JournalRecord record) =>
        record switch
        {
            AcceptRecord r => new AcceptedEntry(r.Slot, r.Ballot, r.Value),
            LearnRecord r => new AcceptedEntry(r.Slot, AcceptorLog.Decided, r.Value),
            _ => null,
        };

    private Value[] Read(JournalRead read, JournalSource source)
    {
        var values = new Value?[read.Count];
        foreach (var write in source(read.FirstWrite, read.LastWrite))
        {
            foreach (var record in write.Records)
            {
                if (
                    ToVote(record) is { } vote
                    && vote.Slot - read.First is >= 0 and var index
                    && index < values.Length
                    && Index.FindWrite(vote.Slot) == write.Number
                )
                {
                    values[index] = vote.Value;
                }
            }
        }

        return Array.ConvertAll(values, value =>
            value ?? throw new InvariantViolationException($"a value after {read.First} has become unreadable")
        );
    }

    private void Add(JournalRecord record)
    {
        if (_unproven.Length > 0 && record is AcceptRecord or LearnRecord or ChosenRecord or BaseRecord)
        {
            DropUnproven(unless: (record as AcceptRecord)?.Ballot);
        }

        switch (record)
        {
            case PromiseRecord r:
                Promise(r.Ballot);
                break;
            case BaseRecord r:
                _base = r;
                Promise(r.Promised);
                EvictThrough(r.Base.Through);
                break;
            case PeerPositionRecord r:
                _positions[r.Member] = r;
                break;
            case var _ when ToVote(record) is { } vote:
                Hold(vote);
                break;
        }
    }

    /// <summary>
    /// A ballot has one value for each slot. So a vote from before a missing write stands if the next vote has the same
    /// ballot. Any other vote may have been replaced, and a later watermark must not make it count as chosen.
    /// </summary>
    private void DropUnproven(Ballot? unless)
    {
        foreach (var vote in _unproven.Where(vote => vote.Ballot != unless && vote.Ballot != AcceptorLog.Decided))
        {
            Release(vote);
            _votes.Remove(vote.Slot);
            _changes.Remove(vote.Slot);
            Index.Remove(vote.Slot);
        }

        _unproven = [];
    }

    private void Hold(AcceptedEntry vote)
    {
        Oldest = Slot.Min(Oldest ?? vote.Slot, vote.Slot);
        _changes.Remove(vote.Slot);
        if (vote.Value.Next is not null)
        {
            _changes[vote.Slot] = vote;
        }

        if (_votes.TryGet(vote.Slot, out var replaced))
        {
            Release(replaced);
        }

        _bytes += AcceptorLog.SizeOf(vote.Value);
        if (vote.Slot > Evicted)
        {
            _votes.Set(vote.Slot, vote);
        }
        else
        {
            Release(vote);
        }
    }

    private void EvictHalf()
    {
        var remaining = _bytes;
        var last = Evicted;
        foreach (var (slot, vote) in _votes.GetRange(Evicted.Next, Chosen).TakeWhile(_ => remaining > memoryBytes / 2))
        {
            remaining -= AcceptorLog.SizeOf(vote.Value);
            last = slot;
        }

        EvictThrough(last);
    }

    private void EvictThrough(Slot last)
    {
        foreach (var (_, vote) in _votes.GetRange(Evicted.Next, last))
        {
            Release(vote);
        }

        _votes.DropThrough(last);
    }

    /// <summary>Accounts for a vote that leaves the memory, and keeps the promise that the vote implies.</summary>
    private void Release(AcceptedEntry vote)
    {
        _bytes -= AcceptorLog.SizeOf(vote.Value);
        if (vote.Ballot != AcceptorLog.Decided)
        {
            Promise(vote.Ballot);
        }
    }

    private void Promise(Ballot ballot) => _promised = ballot > _promised ? ballot : _promised;
}
