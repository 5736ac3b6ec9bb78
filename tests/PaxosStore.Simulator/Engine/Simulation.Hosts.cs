using PaxosStore.Consensus;
using PaxosStore.Node.Joining;

namespace PaxosStore.Simulator;

/// <summary>
/// Runs the hosts of <see cref="HealingPlans"/>. A host with an empty disk runs the server's <see cref="JoinAttempt"/>,
/// and members answer with its <see cref="JoinPolicy"/>. Messages go to addresses, so a new member also receives those
/// for the one that it replaces.
/// </summary>
internal sealed partial class Simulation
{
    private const ulong ClusterId = 1;
    private const long MinSilence = 2 * Plan.ElectionTimeout;

    private readonly List<Host> _hosts = [];
    private readonly Dictionary<int, Host> _hostOf = [];
    private readonly Dictionary<NodeId, MemberProcess> _processes = [];

    // The slot in which each member has published its name.
    private readonly Dictionary<NodeId, long> _publishedAt = [];
    private readonly HashSet<NodeId> _admittedBeforeWipe = [];
    private ulong _runs;
    private ulong _joinChanges;

    private bool HasHosts => _plan.Hosts > 0;

    private IEnumerable<SimNode> UnusedNodes => _nodes.Where(n => !_checker.WasMember(n.Id, long.MaxValue));

    private int PlaceOf(int node) => HasHosts && _hostOf.TryGetValue(node, out var host) ? host.Index : node;

    private TimeSpan HostClock => TimeSpan.FromMicroseconds(_now);

    private void StartHosts()
    {
        for (var i = 0; i < _plan.Hosts; i++)
        {
            var host = AddHost($"m{i + 1}");
            host.StartsAt = _storageRandom.Below(Plan.Pick(_storageRandom, 1, 1, 6) * (int)Plan.ElectionTimeout);
            if (i >= _plan.Voters)
            {
                continue;
            }

            _hostOf[i] = host;
            if (!_plan.Extras.Fresh)
            {
                host.Member = _nodes[i];
                _publishedAt[_nodes[i].Id] = 0;
                StartFoundingMember(_nodes[i]);
            }
        }
    }

    private Host AddHost(string name)
    {
        var host = new Host(_hosts.Count, name);
        _hosts.Add(host);
        After(_storageRandom.Below((int)Plan.Heartbeat), new Event(EventKind.HostTick, Node: host.Index));
        return host;
    }

    private void TickHost(Host host)
    {
        After(Plan.Heartbeat, new Event(EventKind.HostTick, Node: host.Index));
        if (host.Member is not { Up: true, Paused: false } || _network.IsCutAnywhere(host.Index))
        {
            host.TroubledAt = _now;
        }

        if (host.Member is { Up: true, Paused: false } member)
        {
            ReportStatus(host, member);
        }
        else if (host.Member is { Gone: StopReason.JournalLost })
        {
            // A voter that missed the question has met an earlier run of this member. The error message says to delete
            // the directory.
            EmptyDisk(host, Plan.ElectionTimeout);
        }
        else if (host.Member is null && _now >= host.StartsAt)
        {
            host.Attempt ??= CreateAttempt(host);
            Take(host, host.Attempt.Tick(HostClock));
        }
    }

    private void ReportStatus(Host host, SimNode member)
    {
        if (GetLeader(member) is not null)
        {
            _publishedAt.TryAdd(member.Id, _checker.AppliedAnywhere + 1);
        }

        Span<long> delays = stackalloc long[2];
        foreach (var other in _hosts)
        {
            if (other.Member is { Up: true, Paused: false } peer && _network.Route(host.Index, other.Index, delays) > 0)
            {
                _processes[peer.Id].HeardAt[member.Id] = _now;
            }
        }
    }

    private NodeId? GetLeader(SimNode member) =>
        member.State.Applied >= _processes[member.Id].CaughtUpAt ? member.Proposer.Leader : null;

    private JoinAttempt CreateAttempt(Host host)
    {
        var isFounder = host.Index < _plan.Voters;
        var request = new JoinRequest("token", host.Name, host.Address, ++_runs)
        {
            Founds = isFounder ? ClusterId : null,
            AllowsChange = true,
            WantsToBeAdded = !isFounder && host.Index < _plan.Hosts,
        };
        return new JoinAttempt(request, _hosts.Take(_plan.Voters).Select(peer => peer.Address), _plan.Options);
    }

    private void Take(Host host, JoinStep step)
    {
        switch (step)
        {
            case JoinStep.Ask ask:
                foreach (var peer in _hosts.Where(peer => ask.Peers.Contains(peer.Address)))
                {
                    SendToHost(host, peer, ask.Request);
                }

                break;
            case JoinStep.Found:
                StartOn(host, _nodes[host.Index], LogBase.Initial(_initialConfiguration), joinedAt: null);
                break;
            case JoinStep.Enter place:
                Counters.Joined++;
                StartOn(host, Node(place.Member), place.Cluster.Start, place.Cluster.Newest.Version);
                break;
            case JoinStep.GiveUp refusal:
                _trace.Note(_now, -1, $"{host.Address} gives up: {refusal.Reason}");
                StopAttempt(host, Plan.ElectionTimeout);
                break;
        }
    }

    private void StartOn(Host host, SimNode node, LogBase start, long? joinedAt)
    {
        if (node.Up || _admittedBeforeWipe.Contains(node.Id))
        {
            throw new ViolationException("identity used again", $"{host.Address} starts empty as n{node.Index + 1}");
        }

        _trace.Note(_now, node.Index, $"begins on {host.Address}");
        host.Attempt = null;
        host.Member = node;
        node.Retired = false;
        node.Identity = new Identity(++_incarnations, false, start, joinedAt);
        Start(node);
    }

    private void StopAttempt(Host host, long downFor)
    {
        host.Attempt = null;
        host.StartsAt = _now + downFor;
    }

    // Messages.

    private void SendToHost(Host from, Host to, object content)
    {
        Span<long> delays = stackalloc long[2];
        foreach (var delay in delays[.._network.Route(from.Index, to.Index, delays)])
        {
            After(delay, new Event(EventKind.HostMessage, to.Index, from.Index, Message: new HostMessage(content)));
        }
    }

    private void DeliverToHost(Host host, Host from, object content)
    {
        if (content is JoinAnswer answer)
        {
            host.Attempt?.OnAnswer(answer, HostClock);
        }
        else if (host.Attempt is { } attempt)
        {
            attempt.AddPeer(from.Address, HostClock);
            SendToHost(host, from, attempt.Answer((JoinRequest)content));
        }
        else if (host.Member is { Up: true, Paused: false } member)
        {
            var policy = CreatePolicy(host, member);
            SendToHost(host, from, policy.Answer((JoinRequest)content));
            ProposeChange(member, policy, from, (JoinRequest)content);
        }
    }

    /// <summary>Returns the member that receives a message for another one, because it runs at that address.</summary>
    private SimNode FindReceiver(in Event e)
    {
        var isRemote = e is { Kind: EventKind.Deliver, Incarnation: 0, Role: not Role.Facade };
        return HasHosts && isRemote && _hostOf.GetValueOrDefault(e.Node)?.Member is { } member
            ? member
            : _nodes[e.Node];
    }

    private JoinPolicy CreatePolicy(Host host, SimNode member)
    {
        var process = _processes[member.Id];
        var policy = new JoinPolicy
        {
            ClusterId = ClusterId,
            Self = member.Id,
            Name = host.Name,
            PeerUrl = host.Address,
            Token = "token",
            AllowsChange = true,
            Journal = JournalFacts.Of(member.Acceptor),
            Leader = GetLeader(member),
            NameOf = id =>
                _publishedAt.TryGetValue(id, out var slot) && slot <= member.State.Applied
                    ? _hostOf[Node(id).Index].Name
                    : null,
            SilenceOf = id =>
                TimeSpan.FromMicroseconds(_now - process.HeardAt.GetValueOrDefault(id, process.StartedAt)),
            MinSilence = TimeSpan.FromMicroseconds(MinSilence),
        };
        return _defects.Join switch
        {
            JoinDefect.ForgetsPeers => policy with { Journal = policy.Journal with { Met = [] } },
            JoinDefect.IgnoresLife => policy with { Name = "", SilenceOf = _ => TimeSpan.MaxValue },
            _ => policy,
        };
    }

    private void ProposeChange(SimNode leader, JoinPolicy policy, Host host, JoinRequest request)
    {
        if (FindNextMember(host) is not { } spare || policy.GetChange(request, spare.Id) is not var (next, replaced))
        {
            return;
        }

        _hostOf[spare.Index] = host;
        var old = replaced is null ? null : _hostOf[Node(replaced.Id).Index];
        var isCurrent = next.Version > _checker.Newest.Version;
        if (isCurrent && old?.Member is { } living && living.Id == replaced!.Id && _now - old.TroubledAt > MinSilence)
        {
            throw new ViolationException("living member displaced", $"{host.Address} replaces n{living.Index + 1}");
        }

        // The server draws a new ID for each attempt, which also identifies the change.
        next = new Configuration(next.Version, next.Alpha, next.Members, ++_joinChanges);
        _checker.OnChangeRequested(next);
        SendFromClient(leader, leader.Id, new Reconfigure(0, next));
    }

    /// <summary>A node that was proposed for a host may still become its member, so no other gets it.</summary>
    private SimNode? FindNextMember(Host host) =>
        UnusedNodes.FirstOrDefault(n => _hostOf.GetValueOrDefault(n.Index, host) == host);

    // Faults.

    /// <summary>Applies a fault that concerns a host. Returns false if the fault is one for its member.</summary>
    private bool InjectHostFault(Host host, Fault fault)
    {
        switch (fault.Kind)
        {
            case FaultKind.StartTwin:
                AddHost(host.Name);
                return true;
            case FaultKind.Wipe when MayWipe(host):
                EmptyDisk(host, fault.For);
                return true;
            case FaultKind.WipeTwo when _plan.Voters > 1 && AreHostsHealed() && UnusedNodes.Count() >= 2:
                EmptyDisk(host, fault.For);
                EmptyDisk(_hosts[(host.Index + 1) % _plan.Hosts], fault.For);
                return true;
            case FaultKind.Crash when host.Member is null:
                StopAttempt(host, fault.For);
                return true;
            default:
                return fault.Kind is FaultKind.Wipe or FaultKind.WipeTwo;
        }
    }

    /// <summary>A sole founder that is wiped and cut off can't know of its cluster, so its disk is spared.</summary>
    private bool MayWipe(Host host) =>
        host.Member is { } member
        && !(_plan.Voters == 1 && host.Index == 0)
        && UnusedNodes.Count() > _hosts.Count(other => other.Member is null)
        && !_nodes.Any(n => n.Gone == StopReason.None && IsUnderRepair(n))
        && CanSpare(member, journal: true);

    private void EmptyDisk(Host host, long downFor)
    {
        if (host.Member is not { } node)
        {
            return;
        }

        if (node.Up)
        {
            Die(node);
        }

        if (_checker[node.Index].Admitted)
        {
            _admittedBeforeWipe.Add(node.Id);
        }

        Counters.Wiped++;
        node.Wiped = true;
        node.Retired = true;
        node.Gone = StopReason.JournalLost;
        node.Snapshots.Clear();
        ReplaceJournal(node, [], wiped: true);
        _trace.Note(_now, node.Index, "has lost its disks");
        _checker.CheckDisks();
        host.Member = null;
        StopAttempt(host, downFor);
    }

    // Liveness.

    /// <summary>
    /// Checks that each name gets one running voter again. Returns false if that is impossible, because a quorum is
    /// lost or the run has no node left for a new member.
    /// </summary>
    private bool CheckHostsHeal()
    {
        RunFor(10 * Plan.ElectionTimeout, AreHostsHealed);
        RunWhileApplying(60 * Plan.ElectionTimeout, () => AreHostsHealed() || LacksNodes());
        if (AreHostsHealed())
        {
            return true;
        }

        if (LacksNodes() || NoteQuorumLost())
        {
            return false;
        }

        var waiting = _hosts.Where(h => h.Attempt is not null).Select(h => h.Attempt!.Describe(HostClock));
        throw new ViolationException("not healed", $"{_checker.Newest}: {string.Join(" | ", waiting)}");

        bool LacksNodes() => _hosts.Take(_plan.Hosts).Any(host => host.Member is null && FindNextMember(host) is null);
    }

    private bool AreHostsHealed() =>
        _checker.NewestFrom <= _checker.Watermark.Next
        && _checker.Newest.Members.Length == _plan.Hosts
        && _checker
            .Newest.Voters.Select(Node)
            .Where(n => n.Up && _checker[n.Index].Admitted && !IsUnderRepair(n))
            .DistinctBy(n => _hostOf[n.Index].Name)
            .Count() == _plan.Hosts;
}
