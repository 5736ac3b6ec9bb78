using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Simulator.Files;

namespace PaxosStore.Simulator;

/// <summary>Bootstraps, starts, joins and stops nodes.</summary>
internal sealed partial class Simulation
{
    private readonly HashSet<int> _expected = [];

    /// <summary>
    /// Starts a member of the first configuration. In an old cluster it has a snapshot, as after a restore.
    /// </summary>
    public void StartInitialMember(SimMember node)
    {
        var origin = new Slot(_plan.Origin);
        var start = new LogBase(origin, default, [new EffectiveConfiguration(origin.Next, _initialMembers)]);
        node.Identity = new Identity(node.Id.Value, start);
        if (origin > Slot.Zero)
        {
            Storage.StoreSnapshot(node, Snapshot.Make(start, node.State.CreateOld(origin.Number)));
            _checker[node.Index].Base = origin;
        }

        Start(node);
    }

    public void Start(SimMember node)
    {
        try
        {
            node.Files = node.Disk is { } disk ? new MemberFiles(this, node, _plan, disk) : null;
            var roleFacts = new DelayedFacts(_plan, () => _now, Counters);
            node.Start(_now, roleFacts, node.Files?.MeasureDisk ?? Disks?.CreateMeasure(node));
        }
        catch (InvariantViolationException x)
        {
            throw new ViolationException("core invariant", $"n{node.Index + 1} {x.Message}");
        }

        node.Gone = StopReason.None;
        Disks?.OnStarted(node);
        Hosts.OnStarted(node);
        Directories.OnStarted(node);
        Counters.TornWrites += node.Journal.HasUnreadableTail ? 1 : 0;
        Trace.Note(
            _now,
            node.Index,
            $"starts, promised {node.Acceptor.Promised}, chosen {node.Acceptor.Chosen}, base "
                + $"{node.Acceptor.Base}, applied #{node.State.Applied}"
        );
        DrawLateStarts(node);
        Workload.OnStarted(node);
        var startedIncarnation = node.Incarnation;
        foreach (var step in GetFirstSteps(node))
        {
            step();
            if (!node.Up || node.Incarnation != startedIncarnation)
            {
                return;
            }
        }

        After(
            _localRandom.Below((int)TickInterval),
            new Event(EventKind.Tick, Node: node.Index, Role: Role.Proposer, Incarnation: node.Incarnation)
        );
    }

    private IEnumerable<Action> GetFirstSteps(SimMember node)
    {
        node.Files?.BeginReplay();
        foreach (var ready in node.Roles.Replay(node.Journal.Salvage))
        {
            yield return () => Perform(node, ready);
        }

        node.Files?.EndReplay();
        yield return () => Perform(node, node.Rules.Acceptor.Begin(lastWrite: 0, node.Elapsed(_now)));
        foreach (var ready in node.Rules.Learner.Begin(node.Instant(_now)))
        {
            yield return () => Perform(node, ready);
        }

        node.Files?.EndFirstSteps();
    }

    /// <summary>
    /// Ends a process after one of its roles has stopped. If facts are late, the other roles work on meanwhile: first
    /// without knowing of the stop, and then knowing.
    /// </summary>
    private void OnRoleStopped(SimMember node, StopReason reason)
    {
        if (_plan.FactDelay == 0)
        {
            StopPermanently(node, reason);
            return;
        }

        Trace.Note(_now, node.Index, $"a role stops: {reason}");
        After(
            2 * _plan.FactDelay,
            new Event(EventKind.Stop, node.Index, Incarnation: node.Incarnation, Arg: (long)reason)
        );
    }

    private void StopPermanently(SimMember node, StopReason reason)
    {
        Trace.Note(_now, node.Index, $"stops for good: {reason}");
        _checker.OnStopped(node.Index, reason, node.Identity!.JoinedAt);
        Die(node);
        if (reason == StopReason.Outdated)
        {
            Counters.Outdated++;
            var note = new JoiningDirectory(ulong.MaxValue, IsOutdated: true);
            Directories.SetAside(node, node.ReadJournal(), Plan.Heartbeat, note);
            return;
        }

        Counters.Removed++;
        node.Gone = reason;

        // A service manager may restart the node. The node must then stop again.
        if (!End.HasBegun && _storageRandom.Below(3) == 0)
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
        foreach (var id in configuration.MemberIds)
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
    public void Join(SimMember node)
    {
        if (node.Identity is not null || _checker.Proposed.Append(_checker.Newest).All(c => c.Find(node.Id) is null))
        {
            return;
        }

        if (AskToJoin(node) is { } joinBase)
        {
            Counters.Joined++;
            node.Identity = new Identity(node.Id.Value, joinBase);
            Start(node);
        }
        else
        {
            After(Plan.ElectionTimeout / 2, new Event(EventKind.Join, Node: node.Index));
        }
    }

    private LogBase? AskToJoin(SimMember node)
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
