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
    private const ulong Founding = 1;
    private const long MinSilence = 2 * Plan.ElectionTimeout;

    private readonly List<Host> _hosts = [];
    private readonly Dictionary<int, Host> _hostOf = [];
    private readonly Dictionary<NodeId, MemberProcess> _processes = [];

    // The slot in which each member has published its name.
    private readonly Dictionary<NodeId, long> _publishedAt = [];
    private readonly HashSet<Host> _wipedBeforeFounding = [];
    private ulong _clusterId;
    private ulong _lastDirectory = Extras.MaxNodes;
    private ulong _runs;
    private ulong _joinChanges;

    private bool HasHosts => _plan.Hosts > 0;

    private IEnumerable<SimNode> UnusedNodes =>
        _nodes.Where(n => n.Identity is null && !_checker.WasMember(n.Id, long.MaxValue));

    private int PlaceOf(int node) => HasHosts && _hostOf.TryGetValue(node, out var host) ? host.Index : node;

    private TimeSpan HostClock => TimeSpan.FromMicroseconds(_now);

    private void StartHosts()
    {
        _clusterId = _plan.Extras.Fresh ? 0UL : 1;
        for (var i = 0; i < _plan.Hosts; i++)
        {
            var host = new Host(i) { Directory = (ulong)i + 1 };
            _hosts.Add(host);
            After(_storageRandom.Below((int)Plan.Heartbeat), new Event(EventKind.HostTick, Node: i));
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
        else if (host.Member is null && _now >= host.StartsAt)
        {
            host.Attempt ??= CreateAttempt(host);
            Take(host, host.Attempt.Tick(HostClock));
        }

        Administer(host);
    }

    /// <summary>
    /// Gives the hosts that are no founders their votes: it adds one in advance, and promotes the other.
    /// </summary>
    private void Administer(Host host)
    {
        var newest = _checker.Newest;
        var member = newest.Members.FirstOrDefault(m => m.Address == host.Address);
        if (host.Index < _plan.Voters || LeaderIndex() is not (>= 0 and var leader))
        {
            return;
        }

        if (member is { Kind: MemberKind.NonVoting } && !_guarantees.IsLost(member))
        {
            Request(_nodes[leader], newest.With(member.Id, MemberKind.Voter));
        }
        else if (member is null && !JoinsByItself(host) && FindNextMember(host) is { } spare)
        {
            _hostOf[spare.Index] = host;
            var added = new Member(spare.Id, MemberKind.Candidate, host.Address);
            Request(_nodes[leader], newest.With(newest.Members.Add(added), change: 0));
        }
    }

    private static bool JoinsByItself(Host host) => host.Index % 2 == 0;

    private void Request(SimNode leader, Configuration next)
    {
        // The server draws a new ID for each attempt, which also identifies the change.
        next = new Configuration(next.Version, next.Alpha, next.Members, ++_joinChanges);
        _checker.OnChangeRequested(next);
        SendFromClient(leader, leader.Id, new Reconfigure(0, next));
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
        var request = new JoinRequest("token", host.Name, host.Address, host.Directory, ++_runs)
        {
            Founding = isFounder && host.FormerPeers is null ? Founding : null,
            AllowsChange = true,
            WantsToBeAdded = !isFounder && JoinsByItself(host),
        };
        var peers = _hosts.Take(_plan.Voters).Select(peer => peer.Address).Concat(host.FormerPeers ?? []);
        return new JoinAttempt(request, peers, _plan.Options) { ListenTime = 3 * _plan.Options.HeartbeatInterval };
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
            case JoinStep.Found founding:
                Found(host, founding);
                break;
            case JoinStep.Enter place when place.Cluster.Id != _clusterId:
                throw new ViolationException("two clusters", $"{host.Address} enters one that another has replaced");
            case JoinStep.Enter place:
                Counters.Joined++;
                StartOn(host, Node(place.Member), place.Cluster.Start);
                break;
            case JoinStep.GiveUp refusal:
                _trace.Note(_now, -1, $"{host.Address} gives up: {refusal.Reason}");
                StopAttempt(host, Plan.ElectionTimeout);
                break;
        }
    }

    /// <summary>
    /// A second founding is allowed only if every directory that has entered the first cluster is lost.
    /// </summary>
    private void Found(Host host, JoinStep.Found founding)
    {
        if (_nodes.Any(n => n.Identity is not null && !n.Retired) || _checker.Chosen > 0)
        {
            throw new ViolationException("two clusters", $"{host.Address} founds one although the first has members");
        }

        // The simulator has no cluster IDs in its messages, so a founder that has run gets a new member ID.
        var self = _nodes[host.Index].Identity is null ? _nodes[host.Index] : UnusedNodes.First();
        _hostOf[self.Index] = host;
        var members = _initialConfiguration.Members.Select(m =>
            m with
            {
                Id = m.Address == host.Address ? self.Id : m.Id,
                Directory = founding.Directories[m.Address],
            }
        );
        var first = new Configuration(0, _initialConfiguration.Alpha, members);
        _clusterId++;
        _checker.OnFounded(first);
        StartOn(host, self, LogBase.Initial(first));
    }

    private void StartOn(Host host, SimNode node, LogBase start)
    {
        if (node.Identity is not null)
        {
            throw new ViolationException("identity used again", $"{host.Address} starts empty as n{node.Index + 1}");
        }

        _trace.Note(_now, node.Index, $"begins on {host.Address}");
        host.Attempt = null;
        host.Member = node;
        node.Identity = new Identity(host.Directory, start);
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
            SendToHost(host, from, attempt.Answer((JoinRequest)content, HostClock));
        }
        else if (host.Member is { Up: true, Paused: false } member)
        {
            var policy = CreatePolicy(host, member, (JoinRequest)content);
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

    private JoinPolicy CreatePolicy(Host host, SimNode member, JoinRequest request)
    {
        var process = _processes[member.Id];
        var governing = member.Learner.ActiveConfigurations;
        return new JoinPolicy
        {
            ClusterId = _clusterId,
            Self = member.Id,
            Name = host.Name,
            PeerUrl = host.Address,
            Token = "token",
            AllowsChange = true,
            DistrustsPeers = false,
            MaxNonVoting = 1,
            Governing = _defects.EntersByAddress ? [governing[^1] with { Configuration = NameDirectory() }] : governing,
            Leader = GetLeader(member),
            NameOf = id =>
                _publishedAt.TryGetValue(id, out var slot) && slot <= member.State.Applied
                    ? _hostOf[Node(id).Index].Name
                    : null,
            SilenceOf = id =>
                TimeSpan.FromMicroseconds(_now - process.HeardAt.GetValueOrDefault(id, process.StartedAt)),
            MinSilence = TimeSpan.FromMicroseconds(MinSilence),
        };

        Configuration NameDirectory()
        {
            var newest = governing[^1].Configuration;
            var members = newest.Members.Select(m =>
                m.Address == request.PeerUrl ? m with { Directory = request.Directory } : m
            );
            return new Configuration(newest.Version, newest.Alpha, members, newest.Change);
        }
    }

    private void ProposeChange(SimNode leader, JoinPolicy policy, Host host, JoinRequest request)
    {
        if (FindNextMember(host) is not { } spare || policy.GetChange(request, spare.Id) is not var (next, previous))
        {
            return;
        }

        _hostOf[spare.Index] = host;
        var isCurrent = next.Version > _checker.Newest.Version;
        if (isCurrent && host.Member is { } living && living.Id == previous?.Id && _now - host.TroubledAt > MinSilence)
        {
            throw new ViolationException("living member displaced", $"a late request replaces n{living.Index + 1}");
        }

        Request(leader, next);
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
            case FaultKind.JournalDamage or FaultKind.SnapshotDamage or FaultKind.OldImage:
                // Founders that have not entered count as lost, so the only one that has must stay intact.
                return host.Member is null
                    || !HasSpareNode
                    || _nodes.Count(n => n is { Identity: not null, Retired: false }) < 2;
            default:
                return fault.Kind is FaultKind.Wipe or FaultKind.WipeTwo;
        }
    }

    private bool HasSpareNode => UnusedNodes.Count() > _hosts.Count(host => host.Member is null);

    /// <summary>A sole founder that is wiped and cut off can't know of its cluster, so its disk is spared.</summary>
    private bool MayWipe(Host host)
    {
        var isTolerated =
            _clusterId == 0
                ? 2 * _wipedBeforeFounding.Append(host).Distinct().Count() < _plan.Voters
                : MayLose(host.Directory);
        return isTolerated && HasSpareNode && !(_plan.Voters == 1 && host.Index == 0);
    }

    private void EmptyDisk(Host host, long downFor)
    {
        Counters.Wiped++;
        if (host.Member is { } node)
        {
            Retire(node);
        }

        _wipedBeforeFounding.Add(host);
        ReplaceDirectory(host, downFor, formerPeers: null);
    }

    private void ReplaceDirectory(Host host, long downFor, IReadOnlyList<string>? formerPeers)
    {
        _guarantees.OnLost(host.Directory);
        host.Member = null;
        host.Directory = ++_lastDirectory;
        host.FormerPeers = formerPeers;
        StopAttempt(host, downFor);
    }

    // Liveness.

    /// <summary>
    /// Sometimes stops the voters that the guarantees don't need for good, and restarts the others. The founders must
    /// all have entered, and an old image must be noticed first.
    /// </summary>
    private void KeepOnlyMajorityOfHosts()
    {
        var isFormed = HasHosts && _checker.Newest.Members.Length == _plan.Hosts && _checker.Chosen > 0;
        if (
            !isFormed
            || !_guarantees.Hold
            || _nodes.Any(n => n is { HasOldImage: true, Retired: false })
            || _faultRandom.Below(2) == 0
        )
        {
            return;
        }

        var core = DrawCore();
        foreach (var node in _hosts.Select(host => host.Member).OfType<SimNode>().Where(n => !n.Retired))
        {
            if ((core & Bit(node.Id)) == 0 && _checker.Newest.IsVoter(node.Id))
            {
                _core &= ~Bit(node.Id);
                Retire(node);
            }
            else if (node.Up)
            {
                Die(node);
                Start(node);
            }
        }
    }

    /// <summary>Checks that each host gets a voter again. Returns false if the run has no node left for one.</summary>
    private bool CheckHostsHeal()
    {
        RunFor(10 * Plan.ElectionTimeout, AreHostsHealed);
        RunWhileApplying(60 * Plan.ElectionTimeout, () => AreHostsHealed() || LacksNodes());
        if (AreHostsHealed())
        {
            return true;
        }

        if (LacksNodes())
        {
            return false;
        }

        var waiting = _hosts.Where(h => h.Attempt is not null).Select(h => h.Attempt!.Describe(HostClock));
        throw new ViolationException("not healed", $"{_checker.Newest}: {string.Join(" | ", waiting)}");

        bool LacksNodes() => _hosts.Any(host => host.Member is null && FindNextMember(host) is null);
    }

    private bool AreHostsHealed() =>
        _checker.DoneVersion == _checker.Newest.Version
        && _checker.Newest.Members.Length == _plan.Hosts
        && _hosts.All(host =>
            host.Member is { HasOldImage: false } member
            && (member.Up || member.Retired)
            && _checker.Newest.IsVoter(member.Id)
        );
}
