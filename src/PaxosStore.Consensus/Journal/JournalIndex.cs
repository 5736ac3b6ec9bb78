namespace PaxosStore.Consensus;

/// <summary>
/// Maps each slot to the durable journal write that holds its newest value. The acceptor writes nothing more for a slot
/// once it is chosen, so for a slot through <see cref="Chosen"/> that value is the chosen one.
/// </summary>
internal sealed class JournalIndex
{
    // A read scans all journal writes from its first value to its last. It stops before a value that lies more than
    // this many writes after the previous one, so that it does not scan long stretches that it does not need.
    private const int MaxWriteGap = 8;

    private readonly SlotMap<Location> _locations = new();

    /// <summary>Gets the highest durable chosen watermark.</summary>
    public Slot Chosen { get; private set; }

    /// <summary>Records a durable write.</summary>
    public void Add(JournalWrite write)
    {
        foreach (var record in write.Records)
        {
            switch (record)
            {
                case AcceptRecord r:
                    Set(r.Slot, new Location(write.Number, r.Value.Size));
                    break;
                case LearnRecord r:
                    Set(r.Slot, new Location(write.Number, r.Value.Size));
                    break;
                case ChosenRecord r:
                    Chosen = Slot.Max(Chosen, r.Chosen);
                    break;
                case BaseRecord r:
                    Chosen = Slot.Max(Chosen, r.Chosen);
                    _locations.DropThrough(r.Base.Through);
                    break;
            }
        }
    }

    /// <summary>Returns the number of the write that holds a slot's value, or null.</summary>
    public long? FindWrite(Slot slot) => Find(slot)?.Write;

    /// <summary>Forgets the value of a slot.</summary>
    public void Remove(Slot slot) => _locations.Remove(slot);

    /// <summary>Plans a read of consecutive values. Returns null if the first is unknown.</summary>
    /// <param name="peer">The member that needs the values.</param>
    /// <param name="first">The first slot to read.</param>
    /// <param name="last">The last slot that may be read.</param>
    /// <param name="chosen">The acceptor's chosen watermark.</param>
    /// <param name="maxBytes">The size limit of the values, unless a single value is larger.</param>
    public JournalRead? Locate(MemberId peer, Slot first, Slot last, Slot chosen, int maxBytes)
    {
        if (Find(first) is not { } start)
        {
            return null;
        }

        var count = 1;
        var bytes = start.Bytes;
        var lastWrite = start.Write;
        while (first + count <= last && Find(first + count) is { } next)
        {
            if (next.Write - lastWrite is < 0 or > MaxWriteGap || bytes + next.Bytes > maxBytes)
            {
                break;
            }

            count++;
            bytes += next.Bytes;
            lastWrite = next.Write;
        }

        return new JournalRead(peer, first, count, chosen, start.Write, lastWrite);
    }

    private Location? Find(Slot slot) => _locations.TryGet(slot, out var location) ? location : null;

    private void Set(Slot slot, Location location)
    {
        if (slot >= _locations.First)
        {
            _locations.Set(slot, location);
        }
    }

    private readonly record struct Location(long Write, int Bytes);
}
