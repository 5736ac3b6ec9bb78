using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>
/// Checks the invariants. A value is chosen when a quorum of disks hold votes for it under one ballot.
/// </summary>
internal sealed partial class World
{
    private readonly Dictionary<ulong, (Ballot Ballot, int Value)[]> _chosen = [];
    private readonly List<int> _found = [];

    private int Quorum => (_bounds.Nodes / 2) + 1;

    private DiskState DiskOf(ReadOnlySpan<int> state, int node) => _disks[state[(node * PerNode) + Disk]];

    /// <summary>
    /// Returns the chosen value of each slot (0 for none), with the first ballot that chose it. Durable votes are never
    /// removed, so a value stays chosen.
    /// </summary>
    private (Ballot Ballot, int Value)[] Chosen(ReadOnlySpan<int> state)
    {
        ulong key = 0;
        for (var node = 0; node < _bounds.Nodes; node++)
        {
            key = (key << 21) | (uint)state[(node * PerNode) + Disk];
        }

        if (_chosen.TryGetValue(key, out var chosen))
        {
            return chosen;
        }

        chosen = new (Ballot, int)[_bounds.Slots];
        var votes = new List<(Slot Slot, Ballot Ballot, int Value)>();
        for (var node = 0; node < _bounds.Nodes; node++)
        {
            votes.AddRange(DiskOf(state, node).Votes);
        }

        foreach (
            var quorum in votes
                .GroupBy(v => v)
                .Where(g => g.Count() >= Quorum)
                .Select(g => g.Key)
                .OrderBy(v => v.Ballot)
        )
        {
            ref var slot = ref chosen[quorum.Slot.Number - 1];
            if (slot.Value == 0)
            {
                slot = (quorum.Ballot, quorum.Value);
            }
            else if (slot.Value != quorum.Value)
            {
                throw new ViolationException(
                    "agreement",
                    $"{quorum.Slot} chosen under {slot.Ballot} and differently under {quorum.Ballot}"
                );
            }
        }

        return _chosen[key] = chosen;
    }

    /// <summary>
    /// Checks that each slot has one chosen value, and that every quorum of acceptors has a member that would report it
    /// in a promise.
    /// </summary>
    private void CheckChosen(ReadOnlySpan<int> state)
    {
        var chosen = Chosen(state);
        for (var slot = 0; slot < chosen.Length; slot++)
        {
            if (chosen[slot].Value == 0)
            {
                continue;
            }

            var ignorant = 0;
            for (var node = 0; node < _bounds.Nodes; node++)
            {
                var held = _roles[state[(node * PerNode) + (int)Role.Acceptor]].Votes[slot];
                if (held.Value != chosen[slot].Value || held.Ballot < chosen[slot].Ballot)
                {
                    ignorant++;
                }
            }

            if (ignorant >= Quorum)
            {
                throw new ViolationException(
                    "chosen value lost",
                    $"#{slot + 1} is held by {_bounds.Nodes - ignorant} acceptors"
                );
            }
        }
    }

    /// <summary>
    /// Checks that a node uses a ballot once, leads under it once, and has the promises of a quorum on disk when it
    /// begins to lead.
    /// </summary>
    private void CheckProposer(ReadOnlySpan<int> state, RoleState before, Outcome outcome)
    {
        var node = before.Node;
        var next = outcome.Next;
        if (
            next.Ballot != before.Ballot
            && IsOnNetwork(state, l => l.From == node && l.Message is Prepare p && p.Ballot == next.Ballot)
        )
        {
            throw new ViolationException(
                "ballot used twice",
                $"n{node + 1} prepares {next.Ballot} again after a restart"
            );
        }

        if (
            next.Phase != ProposerPhase.Leading
            || (before.Phase == ProposerPhase.Leading && before.Ballot == next.Ballot)
        )
        {
            return;
        }

        if (IsOnNetwork(state, l => l.From == node && l.Message is Accept a && a.Ballot == next.Ballot))
        {
            throw new ViolationException("led twice under one ballot", $"n{node + 1} under {next.Ballot}");
        }

        var promised = 0;
        for (var other = 0; other < _bounds.Nodes; other++)
        {
            promised += DiskOf(state, other).Promised >= next.Ballot ? 1 : 0;
        }

        if (promised < Quorum)
        {
            throw new ViolationException(
                "leads without a quorum",
                $"n{node + 1} under {next.Ballot}, promised on {promised} disks"
            );
        }
    }

    private bool IsOnNetwork(ReadOnlySpan<int> state, Func<Packet, bool> condition)
    {
        _found.Clear();
        _networks.List(state[Network], _found);
        return _found.Exists(l => condition(_packets[l]));
    }

    /// <summary>
    /// Checks that a node writes no vote below a ballot that it has promised or accepted in messages.
    /// </summary>
    private void CheckSubmitted(ReadOnlySpan<int> state, int node, JournalRecord record)
    {
        var acknowledged = _ballots[state[(node * PerNode) + HighestAcknowledged]];
        if (record is AcceptRecord r && r.Ballot < acknowledged)
        {
            throw new ViolationException(
                "vote below what was promised to others",
                $"n{node + 1} {r.Ballot} at {r.Slot} after {acknowledged}"
            );
        }
    }

    private void CheckSent(Span<int> state, Packet packet)
    {
        switch (packet.Message)
        {
            case Promise m:
                CheckAcknowledgement(state, packet, m.Ballot);
                break;
            case Accepted m:
                CheckAcknowledgement(state, packet, m.Ballot);
                CheckVoted(state, packet.From, m);
                break;
            case Accept m:
                CheckAnnounced(state, packet, m.Chosen);
                CheckProposed(state, packet, m);
                break;
            case ChosenUpTo m:
                CheckAnnounced(state, packet, m.Chosen);
                break;
        }
    }

    /// <summary>
    /// Checks that an acceptor's message matches its disk and does not contradict an earlier message.
    /// </summary>
    private void CheckAcknowledgement(Span<int> state, Packet packet, Ballot ballot)
    {
        ref var acknowledged = ref state[(packet.From * PerNode) + HighestAcknowledged];
        if (ballot < _ballots[acknowledged])
        {
            throw new ViolationException(
                "promise taken back",
                $"n{packet.From + 1} says {ballot} after {_ballots[acknowledged]}"
            );
        }

        var onDisk = DiskOf(state, packet.From).Promised;
        if (onDisk < ballot)
        {
            throw new ViolationException("said before durable", $"{packet}, on disk {onDisk}");
        }

        acknowledged = _ballots.IndexOf(ballot);
        if (acknowledged >= 0)
        {
            return;
        }

        acknowledged = _ballots.Count;
        _ballots.Add(ballot);
    }

    private void CheckVoted(ReadOnlySpan<int> state, int node, Accepted m)
    {
        var disk = DiskOf(state, node);
        var chosen = Chosen(state);
        for (var slot = m.First; slot < m.First + m.Count; slot = slot.Next)
        {
            var index = (int)slot.Number - 1;
            var kept =
                disk.Votes.Any(v => v.Slot == slot && v.Ballot == m.Ballot)
                || (chosen[index].Value != 0 && disk.Held[index].Value == chosen[index].Value);
            if (!kept)
            {
                throw new ViolationException(
                    "said before durable",
                    $"n{node + 1} accepted {slot} under {m.Ballot}, which is not on its disk"
                );
            }
        }
    }

    /// <summary>Checks that a leader proposes one value per slot and ballot.</summary>
    private void CheckProposed(ReadOnlySpan<int> state, Packet packet, Accept m)
    {
        if (!IsOnNetwork(state, l => l.Message is Accept other && other.Ballot == m.Ballot && Differ(m, other)))
        {
            return;
        }

        throw new ViolationException("two values under one ballot", packet.ToString());
    }

    private static bool Differ(Accept a, Accept b)
    {
        for (var i = 0; i < a.Values.Length; i++)
        {
            var j = a.First + i - b.First;
            if (j >= 0 && j < b.Values.Length && !a.Values[i].Equals(b.Values[(int)j]))
            {
                return true;
            }
        }

        return false;
    }

    private void CheckAnnounced(ReadOnlySpan<int> state, Packet packet, Slot through)
    {
        if (through == Slot.Zero)
        {
            return;
        }

        var chosen = Chosen(state);
        for (var slot = 0; slot < through.Number; slot++)
        {
            if (chosen[slot].Value == 0)
            {
                throw new ViolationException("announced what is not chosen", $"{packet}, but #{slot + 1} is not");
            }
        }
    }

    /// <summary>Checks that a learner hands chosen values to the state machine, in order.</summary>
    private void CheckDelivered(ReadOnlySpan<int> state, RoleState before, Outcome outcome, Slot slot, int value)
    {
        var place = before.Delivered + 1 + Array.FindIndex(outcome.Delivered, d => d == (slot, value));
        if (slot != place)
        {
            throw new ViolationException("applied out of order", $"n{before.Node + 1} at {slot} instead of {place}");
        }

        var chosen = Chosen(state)[slot.Number - 1].Value;
        if (chosen == 0)
        {
            throw new ViolationException("applied what is not chosen", $"n{before.Node + 1} at {slot}");
        }

        if (chosen != value)
        {
            throw new ViolationException("applied another value than the chosen", $"n{before.Node + 1} at {slot}");
        }
    }
}
