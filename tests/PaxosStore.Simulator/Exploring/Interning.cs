using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>An interned message between two roles, with its sender and receiver.</summary>
/// <param name="Id">Number among all packets.</param>
/// <param name="Index">Number among the packets to the same role of the same node.</param>
/// <param name="From">Index of the sending node.</param>
/// <param name="Sender">Sending role.</param>
/// <param name="To">Index of the receiving node.</param>
/// <param name="Receiver">Receiving role.</param>
/// <param name="Message">The message.</param>
internal sealed record Packet(int Id, int Index, int From, Role Sender, int To, Role Receiver, Message Message)
{
    public bool IsLocal => From == To;

    /// <summary>Gets the number of the lane between two roles of a node. Messages in a lane stay in order.</summary>
    public int Lane => ((int)Sender * 4) + (int)Receiver;

    public override string ToString() => $"n{From + 1}.{Sender} > n{To + 1}.{Receiver} {Trace.Describe(Message)}";
}

/// <summary>Interns the packets of an exploration.</summary>
internal sealed class PacketTable(Fingerprint fingerprint)
{
    private readonly Dictionary<(UInt128, int, Role, int, Role), Packet> _known = [];
    private readonly Dictionary<(int, Role), int> _counts = [];
    private readonly List<Packet> _all = [];

    public Packet this[int id] => _all[id];

    public Packet Of(int from, Role sender, Outgoing outgoing)
    {
        var to = (int)outgoing.To.Value - 1;
        var key = (fingerprint.Of(outgoing.Message), from, sender, to, outgoing.Role);
        if (_known.TryGetValue(key, out var packet))
        {
            return packet;
        }

        var index = _counts[(to, outgoing.Role)] = _counts.GetValueOrDefault((to, outgoing.Role)) + 1;
        _all.Add(
            _known[key] = packet = new Packet(_all.Count, index, from, sender, to, outgoing.Role, outgoing.Message)
        );
        return packet;
    }
}

/// <summary>Gives each sequence of numbers an ID; 0 is the empty sequence.</summary>
internal sealed class Sequences
{
    private readonly Dictionary<int[], int> _ids = new(new ContentComparer());
    private readonly List<int[]> _all = [];

    public Sequences() => Of([]);

    public int[] this[int id] => _all[id];

    public int Of(ReadOnlySpan<int> content)
    {
        var lookup = _ids.GetAlternateLookup<ReadOnlySpan<int>>();
        if (lookup.TryGetValue(content, out var id))
        {
            return id;
        }

        id = _all.Count;
        var copy = content.ToArray();
        _ids[copy] = id;
        _all.Add(copy);
        return id;
    }

    private sealed class ContentComparer
        : IEqualityComparer<int[]>,
            IAlternateEqualityComparer<ReadOnlySpan<int>, int[]>
    {
        public bool Equals(int[]? x, int[]? y) => x.AsSpan().SequenceEqual(y);

        public int GetHashCode(int[] obj) => GetHashCode((ReadOnlySpan<int>)obj);

        public bool Equals(ReadOnlySpan<int> alternate, int[] other) => alternate.SequenceEqual(other);

        public int GetHashCode(ReadOnlySpan<int> alternate)
        {
            var hash = 17;
            foreach (var number in alternate)
            {
                hash = unchecked((hash * 0x2C1B3C6D) ^ number);
            }

            return hash;
        }

        public int[] Create(ReadOnlySpan<int> alternate) => alternate.ToArray();
    }
}

/// <summary>
/// Assigns an ID to each set of packets on the network; 0 is the empty set. Packets stay on the network after delivery
/// and may arrive any number of times in any order, so loss, duplication and reordering need no separate steps.
/// </summary>
internal sealed class Networks
{
    // A set is an earlier set plus one packet. Its key does not depend on the order of the packets.
    private readonly List<(int Before, int Packet, UInt128 Key)> _all = [(-1, -1, 0)];
    private readonly Dictionary<UInt128, int> _ids = [];

    public int Count => _all.Count;

    public int With(int network, int packet)
    {
        if (Contains(network, packet))
        {
            return network;
        }

        var key = _all[network].Key ^ new UInt128(SplitMix64((ulong)packet * 2), SplitMix64(((ulong)packet * 2) + 1));
        if (_ids.TryGetValue(key, out var id))
        {
            return id;
        }

        _ids[key] = id = _all.Count;
        _all.Add((network, packet, key));
        return id;
    }

    /// <summary>Returns the ID of the set of these packets.</summary>
    public int Of(List<int> packets)
    {
        packets.Sort();
        var network = 0;
        foreach (var packet in packets)
        {
            network = With(network, packet);
        }

        return network;
    }

    public bool Contains(int network, int packet)
    {
        for (; network > 0; network = _all[network].Before)
        {
            if (_all[network].Packet == packet)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Appends the packets of a set.</summary>
    public void List(int network, List<int> packets)
    {
        for (; network > 0; network = _all[network].Before)
        {
            packets.Add(_all[network].Packet);
        }
    }

    private static ulong SplitMix64(ulong number) => new SplitMix(number * 0xD1342543DE82EF95).Next();
}
