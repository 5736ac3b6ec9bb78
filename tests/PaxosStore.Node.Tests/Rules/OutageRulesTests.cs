using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules;

namespace PaxosStore.Node.Tests.Rules;

/// <summary>Judges member 1 of three voters. Member 2 leads.</summary>
public class OutageRulesTests
{
    private readonly KvStateMachine _state = new();
    private readonly FactWriters _writers;
    private readonly MemberFacts _facts;
    private readonly OutageRules _rules;
    private TimeSpan _now;

    public OutageRulesTests()
    {
        var voters = ((ulong[])[1, 2, 3]).Select(id => new Member(new(id), MemberKind.Voter, $"http://m{id}"));
        _writers = new FactWriters(
            new MemberIdentity(ClusterId: 1, new MemberId(1), 1),
            new Configuration(0, alpha: 4, voters),
            new FactChanges(TimeProvider.System)
        );
        _facts = new MemberFacts(_writers);
        _rules = new OutageRules(_facts, requestTimeout: TimeSpan.FromSeconds(7), NullLogger.Instance);
        _writers.HasCaughtUp.Publish(true);
        _writers.Leadership.Publish(new LeaderFacts(new MemberId(2)));
        Hear([2, 3], applied: 0);
    }

    [Fact]
    public void A_member_that_hears_its_leader_but_applies_nothing_goes_out_of_service_and_returns()
    {
        Hear([2, 3], applied: 10);

        Assert.Equal(Outage.None, Run(seconds: 1.5));
        Assert.Equal(Outage.Lagging, Run(seconds: 1));
        Assert.Equal(0UL, _facts.LeaderForClients);
        Assert.Equal(TimeSpan.FromSeconds(2.4), _facts.GetStaleness(_now));

        Apply(slots: 9);
        Assert.Equal(Outage.Lagging, Run(seconds: 0.1));
        Apply(slots: 1);
        Assert.Equal(Outage.None, Run(seconds: 0.1));
    }

    [Fact]
    public void A_long_command_that_one_peer_has_finished_is_no_outage_until_requests_time_out()
    {
        Hear([2], applied: 1);

        Assert.Equal(Outage.None, Run(seconds: 6));
        Assert.Equal(Outage.Lagging, Run(seconds: 2));
    }

    [Fact]
    public void A_slow_member_that_advances_keeps_its_clients()
    {
        for (var second = 0; second < 30; second++)
        {
            Hear([2, 3], applied: second + 5);
            Apply(slots: 1);
            Assert.Equal(Outage.None, Run(seconds: 1));
        }
    }

    [Fact]
    public void The_same_trouble_on_all_members_is_no_outage()
    {
        _writers.Applied.Publish(_facts.Applied with { ChosenSlot = 100 });
        _writers.PendingRepairs.Publish(5000);
        Hear([2, 3], applied: 0, repairs: 5000);
        Assert.Equal(Outage.None, Run(seconds: 60));

        _writers.Leadership.Publish(new LeaderFacts());
        for (var second = 0; second < 60; second++)
        {
            Hear([2, 3], applied: 0, leader: 0);
            Assert.Equal(Outage.None, Run(seconds: 1));
        }
    }

    [Fact]
    public void A_partition_is_noticed_although_the_last_status_of_a_peer_named_no_leader()
    {
        Hear([3], applied: 0, leader: 0);
        _writers.Leadership.Publish(new LeaderFacts());

        Assert.Equal(Outage.Partitioned, Run(seconds: 4.5));
    }

    [Fact]
    public void A_pause_of_the_process_is_no_outage()
    {
        Hear([2, 3], applied: 1);
        Run(seconds: 0.1);
        _now += TimeSpan.FromMinutes(1);

        Assert.Equal(Outage.None, Run(seconds: 0.5));
    }

    [Fact]
    public void A_member_without_a_leader_is_partitioned_unless_its_peers_have_stopped()
    {
        _writers.Leadership.Publish(new LeaderFacts());
        Assert.Equal(Outage.Partitioned, Run(seconds: 2.5));

        _rules.OnPeerDown(new MemberId(3), _now);
        Assert.Equal(Outage.None, Run(seconds: 60));
    }

    [Fact]
    public void A_stopped_peer_may_serve_again_once_its_host_is_silent()
    {
        _rules.OnPeerDown(new MemberId(3), _now);
        _writers.Leadership.Publish(new LeaderFacts());
        Assert.Equal(Outage.None, Run(seconds: 60));

        _rules.OnPeerSilent(new MemberId(3));

        Assert.Equal(Outage.Partitioned, Run(seconds: 2.5));
    }

    [Theory]
    [InlineData(LinkState.Up, Outage.Partitioned)]
    [InlineData(LinkState.Unknown, Outage.None)]
    [InlineData(LinkState.Down, Outage.None)]
    public void A_silent_leader_is_a_partition_only_if_it_answers_the_other_follower(LinkState link, Outage outage)
    {
        var leader = _facts.GetPeer(new(2)).OnAsked(_now).OnAsked(_now + TimeSpan.FromSeconds(5));
        var status = _facts.GetPeer(new(3)).Last!.Value.Status with { Links = [new PeerLink(2, link)] };
        _writers.Peers.Publish(_facts.Peers.SetItem(new(2), leader));
        for (var second = 0; second < 5; second++)
        {
            _writers.Peers.Publish(_facts.Peers.SetItem(new(3), new() { Last = (status, _now) }));
            Run(seconds: 1);
        }

        Assert.Equal(outage, _facts.Outage);
    }

    [Fact]
    public void A_member_stays_partitioned_when_the_network_rejects_its_connections_to_silent_peers()
    {
        _writers.Leadership.Publish(new LeaderFacts());
        Assert.Equal(Outage.Partitioned, Run(seconds: 6));

        _rules.OnPeerDown(new MemberId(2), _now);
        _rules.OnPeerDown(new MemberId(3), _now);

        Assert.Equal(Outage.Partitioned, Run(seconds: 60));
    }

    [Fact]
    public void A_member_that_starts_among_silent_peers_is_partitioned_until_it_has_a_leader()
    {
        Restart();
        Assert.Equal(Outage.None, Run(seconds: 1.5));
        Assert.Equal(Outage.Partitioned, Run(seconds: 1));

        // Its requests wait while it catches up.
        _writers.Leadership.Publish(new LeaderFacts(new MemberId(2)));
        Hear([2, 3], applied: 100);
        Assert.Equal(Outage.None, Run(seconds: 60));
    }

    [Fact]
    public void A_starting_member_waits_for_peers_that_do_not_listen_yet_or_replay_their_journals()
    {
        Restart();
        _rules.OnPeerAbsent(new MemberId(3));
        Assert.Equal(Outage.None, Run(seconds: 60));

        _rules.OnPeerSilent(new MemberId(3));
        for (var second = 0; second < 5; second++)
        {
            var replaying = PeerFacts.None.OnStranger(new MemberStatus { Name = "peer", Version = "" }, _now);
            _writers.Peers.Publish(_facts.Peers.SetItem(new(3), replaying));
            Assert.Equal(Outage.None, Run(seconds: 1));
        }

        Assert.Equal(Outage.Partitioned, Run(seconds: 4));
    }

    [Fact]
    public void Many_damaged_values_are_an_outage_and_a_few_are_not()
    {
        _writers.PendingRepairs.Publish(5000);
        Assert.Equal(Outage.Repairing, Run(seconds: 2.5));

        _writers.PendingRepairs.Publish(5);
        Assert.Equal(Outage.None, Run(seconds: 2.5));
    }

    private void Restart()
    {
        _writers.HasStarted.Publish(true);
        _writers.HasCaughtUp.Publish(false);
        _writers.Leadership.Publish(new LeaderFacts());
        _writers.Peers.Publish(_facts.Peers.Clear());
    }

    private void Hear(ulong[] peers, long applied, ulong leader = 2, int repairs = 0)
    {
        var status = new MemberStatus
        {
            Name = "peer",
            Version = "",
            LeaderId = leader,
            AppliedSlot = applied,
            Storage = new StorageStatus { PendingRepairs = repairs },
        };
        foreach (var peer in peers)
        {
            _writers.Peers.Publish(_facts.Peers.SetItem(new(peer), new() { Last = (status, _now), HeardAt = _now }));
        }
    }

    private void Apply(int slots)
    {
        for (var i = 0; i < slots; i++)
        {
            _state.Apply(new LogBatch(_state.View.AppliedSlot + 1, 1, _now, 0, []));
        }

        _writers.Applied.Publish(_facts.Applied with { View = _state.View });
    }

    private Outage Run(double seconds)
    {
        for (var end = _now + TimeSpan.FromSeconds(seconds); _now < end; )
        {
            _now += TimeSpan.FromMilliseconds(100);
            _writers.Leadership.Publish(_facts.Leadership with { ContactAt = _now });
            _rules.Tick(_now);
            _writers.Service.Publish(_rules.Facts);
        }

        return _facts.Outage;
    }
}
