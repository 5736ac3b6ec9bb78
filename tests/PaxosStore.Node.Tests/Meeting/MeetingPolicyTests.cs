using PaxosStore.Consensus;
using PaxosStore.Formats;
using PaxosStore.Node.Meeting;

namespace PaxosStore.Node.Tests.Meeting;

/// <summary>The member "a" of cluster 10 has the peers "b" and "c", and a place at "x" that nobody has taken.</summary>
public sealed class MeetingPolicyTests
{
    private static readonly Lineage Own = new(Root: 1, Order: 5);

    private static readonly MeetingPolicy Member = new()
    {
        ClusterId = 10,
        Lineage = Own,
        Token = "token",
        Name = "a",
        PeerUrl = "a",
        IsFounder = true,
        Peers =
        [
            new Member(new MemberId(2), MemberKind.Voter, "b", Directory: 2),
            new Member(new MemberId(3), MemberKind.ReadReplica, "c", Directory: 3),
            new Member(new MemberId(4), MemberKind.Candidate, "x"),
        ],
        NameOf = member => $"m{member}",
    };

    private static readonly AddressClaim Stranger = new(20, new Lineage(Root: 2), "token", "s", "a", VoterName: "a");

    [Fact]
    public void A_member_claims_the_places_that_have_a_directory_and_names_only_voters() =>
        Assert.Equal([("b", "m2"), ("c", "")], Member.Claims.Select(claim => (claim.Address, claim.VoterName)));

    [Theory]
    [InlineData(20, 4)]
    [InlineData(9, 5)]
    public void A_predecessor_that_calls_is_told(ulong cluster, long order)
    {
        var step = Member.OnClaim(Stranger with { ClusterId = cluster, Lineage = Own with { Order = order } });

        Assert.Equal(("s", new Superseded(cluster, 10, "a")), Assert.Single(step.Notices));
        Assert.Null(step.Stop);
    }

    [Theory]
    [InlineData(9, 6)]
    [InlineData(20, 5)]
    public void The_claim_of_a_successor_stops_only_the_member_at_that_address(ulong cluster, long order)
    {
        var step = Member.OnClaim(Stranger with { ClusterId = cluster, Lineage = Own with { Order = order } });

        Assert.Empty(step.Notices);
        Assert.Equal(new Displaced(Displacement.Superseded, cluster, "s"), step.Stop);
    }

    [Fact]
    public void A_superseded_member_tells_its_other_peers()
    {
        var notice = new Superseded(10, 20, "b");

        var step = Member.OnSuperseded(notice);

        Assert.Equal(("c", notice), Assert.Single(step.Notices));
        Assert.Equal(new Displaced(Displacement.Superseded, 20, "b"), step.Stop);
    }

    [Theory]
    [InlineData(10, "given away")]
    [InlineData(10, "x")]
    [InlineData(11, "b")]
    public void A_notice_about_another_cluster_or_an_address_without_a_member_stops_nobody(ulong id, string address) =>
        Assert.Same(MeetingStep.None, Member.OnSuperseded(new Superseded(id, 20, address)));

    [Fact]
    public void An_unrelated_cluster_stops_only_a_founder_with_the_token_and_the_name_of_its_voter()
    {
        Assert.Equal(new Displaced(Displacement.FoundedTwice, 20, "s"), Member.OnClaim(Stranger).Stop);
        Assert.Same(MeetingStep.None, (Member with { IsFounder = false }).OnClaim(Stranger));
        Assert.Same(MeetingStep.None, Member.OnClaim(Stranger with { Token = "other" }));
        Assert.Same(MeetingStep.None, Member.OnClaim(Stranger with { VoterName = "" }));
    }

    [Fact]
    public void A_successor_follows_its_predecessor_whatever_the_clock_says() =>
        Assert.True(Own.Next(unixMs: -1).Order > Own.Order);
}
