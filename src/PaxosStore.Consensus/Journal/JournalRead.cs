using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Collects chosen values from the journal for a peer. The host passes the writes from <see cref="FirstWrite"/> through
/// <see cref="LastWrite"/> to <see cref="Add"/>, in order, and sends the result of <see cref="Complete"/>.
/// </summary>
public sealed class JournalRead
{
    private readonly Value?[] _values;
    private long _nextWrite;

    internal JournalRead(MemberId peer, Slot first, int count, Slot chosen, long firstWrite, long lastWrite)
    {
        Peer = peer;
        First = first;
        Chosen = chosen;
        _values = new Value?[count];
        _nextWrite = firstWrite;
        FirstWrite = firstWrite;
        LastWrite = lastWrite;
    }

    /// <summary>Gets the member that has asked.</summary>
    public MemberId Peer { get; }

    /// <summary>Gets the first slot that the peer needs.</summary>
    public Slot First { get; }

    /// <summary>Gets the acceptor's chosen watermark at the time of the request.</summary>
    public Slot Chosen { get; }

    /// <summary>Gets the number of the first journal write to read.</summary>
    public long FirstWrite { get; }

    /// <summary>Gets the number of the last journal write to read.</summary>
    public long LastWrite { get; }

    /// <summary>Gets the number of values.</summary>
    internal int Count => _values.Length;

    /// <summary>Takes the values from the next write. Ignores any other write.</summary>
    public void Add(JournalWrite write)
    {
        if (write.Number != _nextWrite || write.Number > LastWrite)
        {
            return;
        }

        _nextWrite++;
        foreach (var record in write.Records)
        {
            switch (record)
            {
                case AcceptRecord r:
                    Take(r.Slot, r.Value);
                    break;
                case LearnRecord r:
                    Take(r.Slot, r.Value);
                    break;
            }
        }
    }

    /// <summary>
    /// Returns the reply, or null if a write was missing, as after a concurrent truncation. The missing write may have
    /// replaced a vote that was read, so no part of the result is usable.
    /// </summary>
    public Outgoing? Complete() =>
        _nextWrite > LastWrite && _values.All(value => value is not null)
            ? new Outgoing(Peer, Role.Learner, new Entries(First, ImmutableArray.Create<Value>(_values!), Chosen))
            : null;

    /// <summary>Returns the reply for values that can't be read. It makes the peer fetch a snapshot instead.</summary>
    public Outgoing Fail() => new(Peer, Role.Learner, new Truncated(First, Chosen));

    private void Take(Slot slot, Value value)
    {
        var index = slot - First;
        if (index >= 0 && index < _values.Length)
        {
            _values[index] = value;
        }
    }
}
