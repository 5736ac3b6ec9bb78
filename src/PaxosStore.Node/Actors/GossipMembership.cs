using Akka.Actor;
using Akka.Cluster;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Makes the members' Akka cluster follow the replicated configuration. The Paxos leader founds that cluster if no
/// member is in it, so no address is special. Nothing flows back: gossip never affects Paxos.
/// </summary>
internal sealed class GossipMembership(NodeContext node, NodeProgress progress) : UntypedActor, IWithTimers
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Cluster _cluster = Cluster.Get(Context.System);
    private Address[] _seeds = [];

    public ITimerScheduler Timers { get; set; } = null!;

    private bool IsLeader => progress.Leader == node.Self.Value;

    protected override void PreStart() => Timers.StartPeriodicTimer("tick", Tick.Instance, Interval);

    protected override void OnReceive(object message)
    {
        if (message is not Tick || _cluster.IsTerminated)
        {
            return;
        }

        if (_cluster.State.Members.IsEmpty)
        {
            Join();
        }
        else if (IsLeader)
        {
            DownFormerMembers();
        }
    }

    // Akka lets only the first seed node found a cluster, and only if no other seed node is in one.
    private void Join()
    {
        Address[] seeds = IsLeader ? [_cluster.SelfAddress, .. Peers()] : [.. Peers()];
        if (!seeds.SequenceEqual(_seeds))
        {
            _seeds = seeds;
            _cluster.JoinSeedNodes(seeds);
        }
    }

    private void DownFormerMembers()
    {
        foreach (var address in _cluster.State.Unreachable.Select(member => member.Address).Except(Peers()))
        {
            _cluster.Down(address);
        }
    }

    private IEnumerable<Address> Peers()
    {
        foreach (var member in node.Newest.Members)
        {
            if (member.Id != node.Self && Uri.TryCreate(member.Address, UriKind.Absolute, out var url))
            {
                yield return node.RootAt(url).Path.Address;
            }
        }
    }
}
