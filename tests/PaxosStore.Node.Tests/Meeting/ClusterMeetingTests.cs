using PaxosStore.Consensus;
using PaxosStore.Formats;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Meeting;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Tests.Meeting;

/// <summary>The member "a" of cluster 10 has the peers "b" and "c", and a place at "x" that nobody has taken.</summary>
public sealed class ClusterMeetingTests
{
    private static readonly Lineage Own = new(Root: 1, Order: 5, FoundedAtUnixMs: 5);
    private static readonly TimeSpan Later = TimeSpan.FromMinutes(1);
    private static readonly Superseded Notice = new(10, 20, "b");

    private static readonly MeetingFacts Member = new()
    {
        ClusterId = 10,
        Lineage = Own,
        Token = "token",
        Name = "a",
        PeerUrl = "a",
        IsFounder = true,
        IsVoter = true,
        HasLeader = true,
        IsBehind = false,
        Peers =
        [
            new Member(new MemberId(2), MemberKind.Voter, "b", Directory: 2),
            new Member(new MemberId(3), MemberKind.ReadReplica, "c", Directory: 3),
            new Member(new MemberId(4), MemberKind.Candidate, "x"),
        ],
        AttributesOf = member => member.Value == 2 ? new MemberAttributes("m2", [], "b") : null,
    };

    private static readonly AddressClaim Stranger = new(20, new Lineage(Root: 2), "token", "s", "a")
    {
        MemberName = "a",
        IsFromVoter = true,
        HasLeader = true,
    };

    private static readonly AddressClaim Successor = Stranger with { Lineage = Own.Next(unixMs: -1) };

    private readonly ClusterMeeting _meeting = new(new PaxosOptions());

    [Fact]
    public void A_member_claims_the_places_that_have_a_directory()
    {
        _meeting.Tick(Member, TimeSpan.Zero);

        Assert.Equal(
            [("b", "m2"), ("c", "")],
            _meeting.Outbox.Select(sent => (sent.To, ((AddressClaim)sent.Message).MemberName))
        );
    }

    [Fact]
    public void A_member_claims_no_updated_address_before_its_peer_runs_there()
    {
        var updated = Member with { Peers = [Member.Peers[0] with { Address = "typo" }] };

        _meeting.Tick(updated, TimeSpan.Zero);
        _meeting.OnSuperseded(updated, Notice with { Address = "typo" }, TimeSpan.Zero);

        Assert.Empty(_meeting.Outbox);
        Assert.Null(_meeting.Verdict);
    }

    [Theory]
    [InlineData(20, 4)]
    [InlineData(9, 5)]
    public void A_predecessor_that_calls_is_told(ulong cluster, long order)
    {
        _meeting.OnClaim(Member, Stranger with { ClusterId = cluster, Lineage = Own with { Order = order } });

        Assert.Equal(("s", new Superseded(cluster, 10, "a")), Assert.Single(_meeting.Outbox));
        Assert.Null(_meeting.Verdict);
    }

    [Fact]
    public void The_claim_of_a_successor_stops_only_the_member_at_that_address()
    {
        _meeting.OnClaim(Member, Successor);

        Assert.Empty(_meeting.Outbox);
        Assert.Equal(new Displaced(Displacement.Superseded, 20, "s"), _meeting.Verdict);
    }

    [Fact]
    public void A_member_without_a_vote_or_a_leader_stops_no_cluster_that_began_with_data()
    {
        foreach (var claim in new[] { Stranger, Successor })
        {
            Assert.Null(Judge(Member, claim with { IsFromVoter = false }));
            Assert.Null(Judge(Member, claim with { HasLeader = false }));
        }
    }

    [Fact]
    public void Only_a_lone_founder_that_began_empty_gives_way_to_a_voter_without_a_leader()
    {
        var empty = Member with { Lineage = new Lineage(Root: 10) };
        var alone = empty with { Peers = Member.Peers[1..] };

        Assert.NotNull(Judge(alone, Stranger with { HasLeader = false }));
        Assert.Null(Judge(alone, Stranger with { IsFromVoter = false }));
        Assert.Null(Judge(alone with { Lineage = Own }, Stranger with { HasLeader = false }));
        Assert.Null(Judge(empty, Stranger with { HasLeader = false }));
    }

    [Fact]
    public void Only_a_lone_founder_that_began_empty_gives_way_to_a_younger_cluster()
    {
        var empty = Member with { Lineage = new Lineage(Root: 10, FoundedAtUnixMs: 5) };
        var younger = Stranger with { Lineage = new Lineage(Root: 2, FoundedAtUnixMs: 6) };

        Assert.Null(Judge(empty, younger));
        Assert.NotNull(Judge(empty with { Peers = [] }, younger));
    }

    [Fact]
    public void An_unrelated_cluster_stops_only_a_founder_with_the_token_and_the_name_of_its_member()
    {
        Assert.Equal(new Displaced(Displacement.FoundedTwice, 20, "s"), Judge(Member, Stranger));
        Assert.Null(Judge(Member with { IsFounder = false }, Stranger));
        Assert.Null(Judge(Member, Stranger with { Token = "other" }));
        Assert.Null(Judge(Member, Stranger with { MemberName = "" }));
    }

    [Fact]
    public void A_superseded_member_tells_its_other_peers_at_once_and_stops_when_it_has_caught_up()
    {
        _meeting.OnSuperseded(Member, Notice, TimeSpan.Zero);
        Assert.Equal(("c", Notice), Assert.Single(_meeting.Outbox));
        Assert.Equal(new Displaced(Displacement.Superseded, 20, "b", IsFinal: false), _meeting.Verdict);

        _meeting.Tick(Member with { IsBehind = true }, Later);
        Assert.False(_meeting.Verdict!.IsFinal);

        _meeting.Tick(Member, Later);
        Assert.True(_meeting.Verdict!.IsFinal);
    }

    [Fact]
    public void A_member_that_learns_of_the_removal_at_that_address_serves_again()
    {
        _meeting.OnSuperseded(Member, Notice, TimeSpan.Zero);

        _meeting.Tick(Member with { Peers = Member.Peers[1..] }, Later);

        Assert.Null(_meeting.Verdict);
    }

    [Theory]
    [InlineData(10, "given away")]
    [InlineData(10, "x")]
    [InlineData(11, "b")]
    public void A_notice_about_another_cluster_or_an_address_without_a_member_stops_nobody(ulong id, string address)
    {
        _meeting.OnSuperseded(Member, new Superseded(id, 20, address), TimeSpan.Zero);

        Assert.Null(_meeting.Verdict);
    }

    [Fact]
    public void The_later_of_two_successors_at_the_old_addresses_stops_the_earlier_one_with_its_new_members()
    {
        var earlier = Succeed(Own, at: "a", unixMs: 10);

        var notice = Assert.Single(Call(earlier, Succeed(Own, at: "b", unixMs: 20)));

        _meeting.OnSuperseded(earlier with { PeerUrl = "new" }, notice, TimeSpan.Zero);
        _meeting.Tick(earlier with { PeerUrl = "new" }, Later);
        Assert.Equal(new Displaced(Displacement.Superseded, 20, "b"), _meeting.Verdict);
    }

    [Fact]
    public void An_inherited_address_concerns_only_a_later_sibling_that_serves_and_knows_the_caller()
    {
        var earlier = Succeed(Own, at: "a", unixMs: 10);
        var later = Succeed(Own, at: "b", unixMs: 20);

        Assert.Empty(Call(later, earlier));
        Assert.Empty(Call(earlier, later with { HasLeader = false }));
        Assert.Empty(Call(earlier, Succeed(earlier.Lineage, at: "b", unixMs: 20)));
        Assert.Empty(Call(earlier, later with { Lineage = Own.Next(20, ["b", "c"], ["b"]) }));
        Assert.Empty(Call(earlier, later with { Lineage = Own.Next(20, ["a", "b"], ["elsewhere"]) }));
    }

    /// <summary>Returns the only member of a successor of a cluster that ran at "a" and "b".</summary>
    private static MeetingFacts Succeed(Lineage predecessor, string at, long unixMs) =>
        Member with
        {
            ClusterId = (ulong)unixMs,
            Lineage = predecessor.Next(unixMs, ["a", "b"], [at]),
            PeerUrl = at,
            Peers = [],
        };

    /// <summary>Delivers a member's only claim, which must not stop the receiver. Returns the answers.</summary>
    private static IEnumerable<Superseded> Call(MeetingFacts from, MeetingFacts to)
    {
        var (caller, receiver) = (new ClusterMeeting(new PaxosOptions()), new ClusterMeeting(new PaxosOptions()));
        caller.Tick(from, TimeSpan.Zero);
        var (address, claim) = Assert.Single(caller.Outbox);
        Assert.Equal(to.PeerUrl, address);
        receiver.OnClaim(to, (AddressClaim)claim);
        Assert.Null(receiver.Verdict);
        return receiver.Outbox.Select(sent => (Superseded)sent.Message);
    }

    private static Displaced? Judge(MeetingFacts member, AddressClaim claim)
    {
        var meeting = new ClusterMeeting(new PaxosOptions());
        meeting.OnClaim(member, claim);
        return meeting.Verdict;
    }
}
