using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Bootstraps, starts, joins and stops nodes.</summary>
internal sealed partial class Simulation
{
    private readonly HashSet<int> _expected = [];
    private ulong _incarnations;

    /// <summary>Starts a founding member, with an empty journal or as if it had been admitted long ago.</summary>
    private void StartFoundingMember(SimNode node)
    {
        node.Identity = new Identity(++_incarnations, false, LogBase.Initial(_initialConfiguration), null);
        if (!_plan.Extras.Fresh)
        {
            ImmutableArray<JournalRecord> journal = [.. KnownPeerRecords(node), new AdmittedRecord()];
            node.Journal.Replace(journal);
            OnDurable(node, journal);
        }

        Start(node);
    }

    /// <summary>
    /// Returns the journal records of the peers that this node vouched for. The incarnations of the founding members
    /// are known in advance.
    /// </summary>
    private IEnumerable<PeerIncarnationRecord> KnownPeerRecords(SimNode node)
    {
        for (var i = 0; i < _plan.FirstNodes; i++)
        {
            var others = _initialConfiguration.Voters.Where(v => (int)v.Value != i + 1).ToArray();
            var vouch = Enumerable
                .Range(i, (others.Length / 2) + 1)
                .Select(k => others.Length == 0 ? default : others[k % others.Length]);
            if (vouch.Contains(node.Id))
            {
                yield return new PeerIncarnationRecord(new NodeId((ulong)i + 1), (ulong)i + 1);
            }
        }
    }

    private void RecordAdmission(SimNode node)
    {
        node.AdmissionNoted = true;
        var wasUnderRepair = node.Acceptor.Loss != JournalLoss.None;
        if (wasUnderRepair)
        {
            Counters.Readmitted++;
        }

        _trace.Note(_now, node.Index, $"is admitted as {node.Identity!.Incarnation}");
        _checker.OnAdmitted(
            node.Index,
            node.Identity!.Incarnation,
            wasUnderRepair,
            node.Acceptor.Configurations,
            node.Acceptor.Chosen
        );
    }

    private void Start(SimNode node)
    {
        try
        {
            node.Start(_now);
        }
        catch (InvariantViolationException x)
        {
            throw new ViolationException("core invariant", $"n{node.Index + 1} {x.Message}");
        }

        node.Gone = StopReason.None;
        _processes[node.Id] = new MemberProcess(_now, _checker.AppliedAnywhere);
        Counters.Doubts += node.Journal.HasUnreadableTail ? 1 : 0;
        _trace.Note(
            _now,
            node.Index,
            $"starts, promised {node.Acceptor.Promised}, chosen {node.Acceptor.Chosen}, base "
                + $"{node.Acceptor.Base}, applied #{node.State.Applied}"
        );
        DrawLateStarts(node);
        _workload.OnStarted(node);
        var startedIncarnation = node.Incarnation;
        Perform(node, Role.Acceptor, node.Replica.Begin());
        foreach (var ready in node.Replica.BeginLearner(node.Instant(_now)))
        {
            if (node.Up && node.Incarnation == startedIncarnation)
            {
                Perform(node, Role.Learner, ready);
            }
        }

        if (!node.Up || node.Incarnation != startedIncarnation)
        {
            return;
        }

        After(
            _localRandom.Below((int)TickInterval),
            new Event(EventKind.Tick, Node: node.Index, Role: Role.Proposer, Incarnation: node.Incarnation)
        );
    }

    private void StopPermanently(SimNode node, StopReason reason)
    {
        _trace.Note(_now, node.Index, $"stops for good: {reason}");
        if (reason == StopReason.Removed)
        {
            Counters.Removed++;
        }
        else
        {
            Counters.JournalsLost++;
        }

        _checker.OnStopped(node.Index, reason, node.Identity!.JoinedAt ?? 0, node.Wiped);
        Die(node);
        node.Gone = reason;

        // A service manager may restart the node. The node must then stop again.
        if (!_healed && _storageRandom.Below(3) == 0)
        {
            After(
                _storageRandom.Below(2 * (int)Plan.ElectionTimeout),
                new Event(EventKind.Restart, Node: node.Index, Incarnation: node.Incarnation)
            );
        }
    }

    // Joining.

    /// <summary>Schedules the first start of each new node in a configuration.</summary>
    private void ExpectJoiners(Configuration configuration)
    {
        foreach (var id in configuration.Nodes)
        {
            if (Node(id).Identity is null && _expected.Add(Node(id).Index))
            {
                After(_storageRandom.Below((int)Plan.ElectionTimeout), new Event(EventKind.Join, Node: Node(id).Index));
            }
        }
    }

    /// <summary>
    /// Starts a new node with the configurations received from a member. Retries later if no member knows the node yet.
    /// </summary>
    private void Join(SimNode node)
    {
        if (node.Identity is not null || _checker.Pending.Append(_checker.Newest).All(c => c.Find(node.Id) is null))
        {
            return;
        }

        if (AskToJoin(node) is { } joinBase)
        {
            Counters.Joined++;
            node.Identity = new Identity(
                ++_incarnations,
                false,
                joinBase,
                joinBase.Configurations[^1].Configuration.Version
            );
            Start(node);
        }
        else
        {
            After(Plan.ElectionTimeout / 2, new Event(EventKind.Join, Node: node.Index));
        }
    }

    private LogBase? AskToJoin(SimNode node)
    {
        var peers = _nodes
            .Where(n =>
                n.Up
                && !n.Paused
                && n != node
                && n.Learner.ActiveConfigurations[^1].Configuration.Find(node.Id) is not null
            )
            .ToArray();
        return peers.Length == 0
            ? null
            : new LogBase(Slot.Zero, default, peers[_storageRandom.Below(peers.Length)].Learner.ActiveConfigurations);
    }
}
