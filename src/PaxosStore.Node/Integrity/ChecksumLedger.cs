using PaxosStore.Consensus;

namespace PaxosStore.Node.Integrity;

/// <summary>
/// Compares this node's state checksum with those of the other members at the same slots. Equal logs produce equal
/// states, so a state is corrupt if a majority of the voters agree on a different checksum. If no checksum has a
/// majority, all of the states are treated as corrupt.
/// </summary>
internal sealed class ChecksumLedger
{
    private const int SlotInterval = 256;
    private const int MaxSlots = 64;

    // Invariant: at most MaxSlots slots, the highest ones.
    private readonly SortedDictionary<Slot, Dictionary<NodeId, UInt128>> _peerChecksums = [];
    private readonly SortedDictionary<Slot, UInt128> _localChecksums = [];

    /// <summary>Whether the members compare the state after this slot.</summary>
    public static bool IsDue(Slot slot) => slot.Number % SlotInterval == 0;

    public void AddLocal(Slot slot, UInt128 checksum)
    {
        _localChecksums[slot] = checksum;
        if (_localChecksums.Count > MaxSlots)
        {
            _localChecksums.Remove(_localChecksums.Keys.First());
        }
    }

    public void AddPeer(NodeId node, Slot slot, UInt128 checksum)
    {
        if (!_peerChecksums.TryGetValue(slot, out var reported))
        {
            _peerChecksums[slot] = reported = [];
        }

        reported[node] = checksum;
        if (_peerChecksums.Count > MaxSlots)
        {
            _peerChecksums.Remove(_peerChecksums.Keys.First());
        }
    }

    /// <summary>
    /// Returns the first slot at which this node's state is corrupt, or null. Discards fully verified slots.
    /// </summary>
    public Slot? FindCorruptSlot(NodeId self, Configuration configuration)
    {
        foreach (var (slot, reported) in _peerChecksums.ToArray())
        {
            if (!_localChecksums.TryGetValue(slot, out var own))
            {
                continue;
            }

            var votes = configuration
                .Voters.Where(v => v != self && reported.ContainsKey(v))
                .Select(v => reported[v])
                .ToList();
            if (configuration.IsVoter(self))
            {
                votes.Add(own);
            }

            if (votes.Count(v => v == own) >= configuration.QuorumSize || reported.Values.All(v => v == own))
            {
                if (votes.Count == configuration.Voters.Length)
                {
                    _peerChecksums.Remove(slot);
                }

                continue;
            }

            var contradicted = votes.GroupBy(v => v).Any(g => g.Key != own && g.Count() >= configuration.QuorumSize);
            if (contradicted || votes.Count == configuration.Voters.Length)
            {
                return slot;
            }
        }

        return null;
    }
}
