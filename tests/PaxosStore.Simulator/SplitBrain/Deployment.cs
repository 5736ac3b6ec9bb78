using System.Runtime.InteropServices;
using System.Security.Cryptography;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Simulator.SplitBrain;

/// <summary>
/// Five hosts and their links. Each fault and command returns whether it has changed anything. Consensus is taken as
/// given: a voter that may run for leader leads once it has links to a majority. All else is asked of the rules.
/// </summary>
internal sealed class Deployment
{
    private const string Names = "ABCSX";
    private const int Standby = 3;
    private static readonly string[] Urls = [.. Names.Select(name => $"{name}")];
    private static readonly View FirstView = new(0, Voters: Set.Of(0, 1, 2), Replicas: Set.Of(Standby));

    private readonly SplitBrainRules _rules;
    private int _cutLinks;

    /// <summary>A has bootstrapped alone with plain flags, and the others were added.</summary>
    public Deployment(SplitBrainRules rules, bool hasStandby)
    {
        _rules = rules;
        HasStandby = hasStandby;
        Hosts = [.. Enumerable.Range(0, Names.Length).Select(index => new Host(index))];
        Clusters = [new Cluster(Name(replaced: null, answers: [], Clock.Right), Store: 0)];
        foreach (var index in Each(FirstView.Members))
        {
            Hosts[index].Disk = new Disk(Cluster: 0, FirstView, IsBootstrappedByFlags: index == 0);
            Start(index);
        }

        Settle();
    }

    public Host[] Hosts { get; private set; }

    /// <summary>Gets all clusters that have ever existed, the oldest first.</summary>
    public Cluster[] Clusters { get; private set; } = [];

    /// <summary>Gets whether the replica of the first cluster is a standby.</summary>
    public bool HasStandby { get; }

    public static string NameOf(int host) => Urls[host];

    public static IEnumerable<int> Each(Set hosts) => Enumerable.Range(0, Names.Length).Where(hosts.Has);

    public Deployment Clone()
    {
        var copy = (Deployment)MemberwiseClone();
        copy.Hosts = [.. Hosts];
        copy.Clusters = [.. Clusters];
        return copy;
    }

    /// <summary>Returns a digest that is equal for equal states.</summary>
    public UInt128 GetKey()
    {
        List<long> state = [_cutLinks, HasStandby ? 1 : 0];
        foreach (var host in Hosts)
        {
            state.AddRange(Pack(host.Disk), Pack(host.PreviousDisk), Bits(host.IsDiskBroken, host.IsRunning));
            state.Add(Bits(host.IsCold, host.IsLate));
        }

        foreach (var (generation, store) in Clusters)
        {
            state.AddRange((long)generation.StoreId, generation.Number, store);
        }

        state.AddRange(
            Clusters.Select(c => (c.Replaced.Bits << 8) + (c.Unfenced.Bits << 2) + Bits(c.IsTakenOver, c.HadWrongClock))
        );
        return MemoryMarshal.Read<UInt128>(SHA256.HashData(MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(state))));

        static long Bits(bool high, bool low) => (high ? 2 : 0) | (low ? 1 : 0);

        static long Pack(Disk? disk) =>
            disk is var (cluster, (version, voters, replicas, former), isBootstrappedByFlags, isFenced)
                ? (
                    (long[])
                        [
                            cluster,
                            version,
                            voters.Bits,
                            replicas.Bits,
                            former.Bits,
                            Bits(isBootstrappedByFlags, isFenced),
                        ]
                ).Aggregate(1L, (packed, part) => (packed << 8) | part)
                : 0;
    }

    public bool CanCall(int from, int to) => (_cutLinks & (1 << ((from * Names.Length) + to))) == 0;

    /// <summary>Returns whether two processes work together, which needs a link in each direction.</summary>
    public bool AreConnected(Host one, Host other) =>
        one.MayServe
        && other.MayServe
        && one.Cluster == other.Cluster
        && (one.Index == other.Index || (CanCall(one.Index, other.Index) && CanCall(other.Index, one.Index)));

    public bool HasMajority(Host voter) =>
        voter.MayServe
        && voter.View.Voters.Has(voter.Index)
        && 2 * Hosts.Count(other => voter.View.Voters.Has(other.Index) && AreConnected(voter, other))
            > voter.View.Voters.Count;

    // Faults.

    public bool Cut(Func<int, int, bool> isCut)
    {
        var before = _cutLinks;
        var links = Enumerable.Range(0, Names.Length * Names.Length);
        _cutLinks = Set.Of(links.Where(link => isCut(link / Names.Length, link % Names.Length))).Bits;
        return _cutLinks != before;
    }

    public bool Stop(int index)
    {
        var host = Hosts[index];
        Hosts[index] = new Host(index)
        {
            Disk = host.Disk,
            PreviousDisk = host.PreviousDisk,
            IsDiskBroken = host.IsDiskBroken,
        };
        return host.IsRunning;
    }

    public bool Start(int index)
    {
        ref var host = ref Hosts[index];
        if (host is not { IsRunning: false, Disk.IsFenced: false })
        {
            return false;
        }

        host.IsRunning = true;
        host.IsCold = true;
        host.IsLate = Clusters[host.Cluster].IsTakenOver && host.View.Replicas.Has(Standby);
        return true;
    }

    public bool StopFirstSite() => Stop(0) | Stop(1) | Stop(2);

    public bool StartAll() => Enumerable.Range(0, Hosts.Length).Select(Start).ToList().Contains(true);

    public bool BreakDisk(int index) => !Hosts[index].IsDiskBroken && (Hosts[index].IsDiskBroken = true);

    public bool Bootstrap(int index, Clock clock) => Create(index, source: null, clock, isBootstrappedByFlags: true);

    // Commands.

    public bool Recover(int index, Clock clock, bool isForced) =>
        Hosts[index].Disk is { IsFenced: false } source
        && Replace(index, source, clock, isForced, source.View.Voters.Has(index));

    public bool Restore(int index, bool replaces) =>
        replaces
            ? Replace(index, new Disk(Cluster: 0, FirstView), Clock.Right, isForced: false, survivorVotes: false)
            : Create(index, source: null, Clock.Right, isBootstrappedByFlags: false);

    /// <summary>The oldest cluster that can do so removes a member, which stops if it hears of that.</summary>
    public bool Remove(int index)
    {
        var leaders = Hosts.Where(host => IsLeading(host) && host.Index != index && host.View.Members.Has(index));
        if (leaders.OrderBy(host => host.Cluster).Cast<Host?>().FirstOrDefault() is not { } leader)
        {
            return false;
        }

        if (AreConnected(leader, Hosts[index]))
        {
            Stop(index);
            Hosts[index].Disk = null;
        }

        Change(leader, view =>
            view with
            {
                Voters = view.Voters.Without(index),
                Replicas = view.Replicas.Without(index),
            }
        );
        return true;
    }

    public bool Join(int index)
    {
        if (FindNewestLeader() is not { } leader || leader.View.Members.Has(index))
        {
            return false;
        }

        SetDisk(index, new Disk(leader.Cluster, leader.View));
        Start(index);
        if (!AreConnected(leader, Hosts[index]))
        {
            return false;
        }

        Change(leader, view => view with { Voters = view.Voters | Set.Of(index), Former = view.Former.Without(index) });
        Clusters[leader.Cluster] = Clusters[leader.Cluster] with
        {
            Unfenced = Clusters[leader.Cluster].Unfenced.Without(index),
        };
        return true;
    }

    public bool TakeBack(int index)
    {
        if (Hosts[index].PreviousDisk is not { } previous)
        {
            return false;
        }

        if (index == Standby)
        {
            Clusters[previous.Cluster] = Clusters[previous.Cluster] with { IsTakenOver = false };
            Hosts = [.. Hosts.Select(host => host with { IsLate = host.IsLate && host.Cluster != previous.Cluster })];
        }

        SetDisk(index, previous);
        Start(index);
        return true;
    }

    public bool Forget()
    {
        if (FindNewestLeader() is not { View.Former.Count: > 0 } leader)
        {
            return false;
        }

        Change(leader, view => view with { Former = default });
        Clusters[leader.Cluster] = Clusters[leader.Cluster] with { Unfenced = default };
        return true;
    }

    public bool Override(int index)
    {
        var wasCold = Hosts[index].IsCold;
        Hosts[index].IsCold = false;
        Hosts[index].IsLate = false;
        return wasCold;
    }

    /// <summary>Lets the members call and elect until nothing changes. Then the fenced ones exit.</summary>
    /// <exception cref="ViolationException">A property does not hold.</exception>
    public Deployment Settle()
    {
        var answers = new Generation?[Names.Length, Names.Length];
        Elect(answers, hasCalled: false);
        Host[] before;
        do
        {
            before = [.. Hosts];
            foreach (var caller in before.Where(host => host.IsRunning))
            {
                MakeCalls(caller.Index, answers);
            }

            WriteFences();
            Elect(answers, hasCalled: true);
        } while (!before.AsSpan().SequenceEqual(Hosts));

        Properties.CheckSettled(this);
        foreach (var host in Hosts.Where(host => host.Fence is not null).ToList())
        {
            Stop(host.Index);
        }

        return this;
    }

    private void MakeCalls(int caller, Generation?[,] answers)
    {
        foreach (var (url, greeting) in _rules.GetCalls(GetFacts(caller, answers)).ToList())
        {
            var callee = Array.IndexOf(Urls, url);
            if (Hosts[callee].IsRunning && CanCall(caller, callee))
            {
                Hear(callee, greeting, answers);
                var answer = SplitBrainRules.CreateGreeting(GetFacts(callee, answers));
                answers[caller, callee] = answer.Generation;
                Hear(caller, answer, answers);
            }
        }
    }

    private void Hear(int index, Greeting heard, Generation?[,] answers)
    {
        var facts = GetFacts(index, answers);
        if (_rules.FindFenced(facts, heard) is { } former && Hosts[index].HasLeader)
        {
            Change(Hosts[index], view =>
                view with
                {
                    Former = view.Former.Without(Array.IndexOf(Urls, former.PeerUrl)),
                }
            );
        }

        if (facts.Fence is null && _rules.Judge(facts, heard) is { } fence)
        {
            Properties.CheckCause(this, Hosts[index]);
            Hosts[index].Fence = fence;
            Hosts[index].HasLeader = false;
        }
    }

    private void WriteFences()
    {
        foreach (var host in Hosts.Where(host => host is { Fence.IsDurable: false, IsDiskBroken: false }).ToList())
        {
            Hosts[host.Index].Fence = host.Fence! with { IsDurable = true };
            Hosts[host.Index].Disk = host.Disk!.Value with { IsFenced = true };
            Clusters =
            [
                .. Clusters.Select(cluster => cluster with { Unfenced = cluster.Unfenced.Without(host.Index) }),
            ];
        }
    }

    /// <summary>A process makes its first calls before its first election, because that takes a timeout.</summary>
    private void Elect(Generation?[,] answers, bool hasCalled)
    {
        var leaders = Hosts.Where(host => HasMajority(host) && MayRunForLeader(host)).ToList();
        for (var index = 0; index < Hosts.Length; index++)
        {
            var host = Hosts[index];
            var connected = leaders.Where(leader => AreConnected(leader, host)).ToList();
            Hosts[index].HasLeader = connected.Count > 0;
            if (connected.Count > 0)
            {
                var newest = connected.Append(host).MaxBy(member => member.View.Version).View;
                Hosts[index].Disk = host.Disk!.Value with { View = newest };
                Hosts[index].IsCold = false;
                Hosts[index].IsLate &= connected.TrueForAll(leader => leader.IsLate);
            }
        }

        bool MayRunForLeader(Host host) =>
            !host.IsCold || (hasCalled && !_rules.GetAwaitedStandbys(GetFacts(host.Index, answers)).Any());
    }

    private SplitBrainFacts GetFacts(int index, Generation?[,] answers)
    {
        var host = Hosts[index];
        var replicaKind = HasStandby ? MemberKind.Standby : MemberKind.ReadReplica;
        return new SplitBrainFacts(Clusters[host.Cluster].Generation, Urls[index], Urls[index], Token: "")
        {
            IsVoter = host.View.Voters.Has(index),
            IsBootstrappedByFlags = host.Disk!.Value.IsBootstrappedByFlags,
            HasLeader = host.HasLeader,
            IsCold = host.IsCold,
            Peers = [.. Each(host.View.Members.Without(index)).Select(Describe)],
            FormerMembers = [.. Each(host.View.Former).Select(former => new FormerMember(Urls[former], Urls[former]))],
            Fence = host.Fence,
        };

        KnownPeer Describe(int peer) =>
            new(Urls[peer], Urls[peer], host.View.Voters.Has(peer) ? MemberKind.Voter : replicaKind)
            {
                HasStarted = true,
                HasRunThere = true,

                // A fenced member still answers its peers' requests for its status.
                IsConnected = AreConnected(host with { Fence = null }, Hosts[peer] with { Fence = null }),
                LastAnswer = answers[index, peer],
            };
    }

    private bool Replace(int index, Disk source, Clock clock, bool isForced, bool survivorVotes)
    {
        Stop(index);
        var listed = source.View.Members | source.View.Former;
        var asked = Hosts.Where(host => host.IsRunning && (IsCalled(host) || Calls(host))).ToList();
        var none = new Generation?[Names.Length, Names.Length];
        Elect(none, hasCalled: false);
        var answers = asked.ConvertAll(host => SplitBrainRules.CreateGreeting(GetFacts(host.Index, none)));
        var old = Clusters[source.Cluster];
        if (!isForced && _rules.FindObjection(old.Generation, answers, survivorVotes) is not null)
        {
            return true;
        }

        var related = asked.Select(host => Hosts[host.Index]).Where(host => Clusters[host.Cluster].Store == old.Store);
        Properties.CheckReplacement(isForced ? [] : [.. related], survivorVotes ? source.Cluster : null);
        var replaced = related.Select(host => host.Cluster).Append(source.Cluster);
        var cluster = new Cluster(Name(old.Generation, answers, clock), old.Store)
        {
            Replaced = replaced.Aggregate(Set.Of(replaced), (all, other) => all | Clusters[other].Replaced),
            Unfenced = (source.View.Members | old.Unfenced).Without(index),
        };
        var isTakeover = HasStandby && index == Standby && source.View.Replicas.Has(Standby);
        Clusters[source.Cluster] = old with { IsTakenOver = old.IsTakenOver || isTakeover };
        return Create(index, (cluster, listed.Without(index)), clock, isBootstrappedByFlags: false);

        bool IsCalled(Host host) => listed.Has(host.Index) && CanCall(index, host.Index);

        bool Calls(Host host) => (host.View.Members | host.View.Former).Has(index) && CanCall(host.Index, index);
    }

    private bool Create(int index, (Cluster Cluster, Set Former)? source, Clock clock, bool isBootstrappedByFlags)
    {
        var cluster = source?.Cluster ?? new Cluster(Name(replaced: null, answers: [], clock), Store: Clusters.Length);
        var view = new View(0, Voters: Set.Of(index), Former: source?.Former ?? default);
        SetDisk(index, new Disk(Clusters.Length, view, isBootstrappedByFlags));
        Clusters = [.. Clusters, cluster with { HadWrongClock = clock != Clock.Right }];
        return Start(index);
    }

    /// <summary>The IDs fall, so that a tie between two generations favors the wrong one.</summary>
    private Generation Name(Generation? replaced, List<Greeting> answers, Clock clock) =>
        _rules.CreateGeneration(
            replaced,
            answers,
            (ulong)(100 - Clusters.Length),
            1000 + (10 * Clusters.Length) + (long)clock
        );

    private void SetDisk(int index, Disk disk)
    {
        Stop(index);
        Hosts[index].PreviousDisk = Hosts[index].Disk;
        Hosts[index].Disk = disk;
    }

    private bool IsLeading(Host host) => host.HasLeader && HasMajority(host);

    private Host? FindNewestLeader() =>
        Hosts.Where(host => IsLeading(host) && host.Cluster == Clusters.Length - 1).Cast<Host?>().FirstOrDefault();

    /// <summary>Applies a change to the members that are connected to a member with a leader.</summary>
    private void Change(Host member, Func<View, View> change)
    {
        var view = change(member.View) with { Version = member.View.Version + 1 };
        foreach (var host in Hosts.Where(host => AreConnected(member, host)).ToList())
        {
            Hosts[host.Index].Disk = host.Disk!.Value with { View = view };
        }
    }
}
