namespace PaxosStore.Consensus.Tests;

/// <summary>Changes of the voters, and voters that lag while the cluster needs them.</summary>
public class MembershipTests
{
    [Fact]
    [Trait("Suite", "Long")]
    public void A_removal_is_refused_while_the_remaining_voters_lag()
    {
        var cluster = ReturnWithoutCatchingUp(size: 5, missed: Configuration.DefaultAlpha + 1, 2, 3);

        Assert.Equal(Rejection.TooFewCaughtUp, cluster.Remove(5));

        cluster.Drops = _ => false;
        cluster.Run();
        Assert.Null(cluster.Remove(5));
    }

    [Fact]
    public void A_removal_is_refused_while_a_remaining_voter_can_not_write()
    {
        var cluster = new PureCluster(3);
        cluster.Lead(1);
        cluster[2].IsDiskStalled = true;
        cluster.Write("not stored by the second");

        Assert.Equal(Rejection.TooFewCaughtUp, cluster.Remove(3));
        Assert.Null(cluster.Remove(2));
    }

    [Fact]
    public void An_interrupted_removal_does_not_return_after_another_leader_has_served()
    {
        var cluster = new PureCluster(3, new PaxosOptions { EagerSlots = 8 });
        cluster.Lead(1);
        cluster.Drops = message => message.Message is Accept;
        Assert.False(cluster.TryWrite("first"));
        Assert.False(cluster.TryWrite("second"));
        Assert.Null(cluster.Remove(3));
        cluster.Stop(1);
        cluster.Drops = _ => false;
        cluster.Run();
        Assert.NotNull(cluster.Leader);

        cluster.Start(1);
        cluster.Lead(1);

        Assert.Equal(3, cluster.Members.Voters.Length);
    }

    [Fact]
    public void Shrinking_from_five_voters_to_three_and_losing_a_disk_loses_no_write()
    {
        var cluster = ReturnWithoutCatchingUp(size: 5, missed: 3, 2, 3);

        Assert.Null(cluster.Remove(5));
        Assert.False(cluster.IsChangeDone);
        Assert.Equal(Rejection.NotNext, cluster.Remove(4));
        Assert.Equal(StopReason.None, cluster[5].Stop);

        cluster.Drops = _ => false;
        cluster.Run();
        Assert.Null(cluster.Remove(4));
        Assert.True(cluster.IsChangeDone);
        Assert.Equal((StopReason.Removed, StopReason.Removed), (cluster[4].Stop, cluster[5].Stop));

        cluster.Stop(1);
        cluster.Write("after the loss");
        Assert.Contains("missed 0", cluster[2].Applied);
    }

    [Fact]
    public void Two_of_three_voters_restart_after_a_promotion_in_an_idle_cluster()
    {
        var cluster = new PureCluster(2);
        cluster.Add(3);
        Assert.True(cluster.IsChangeDone);
        cluster.Stop(1, 2, 3);

        cluster.Start(2, 3);

        cluster.Write("without the first voter");
    }

    [Fact]
    public void A_voter_forms_a_quorum_with_a_member_that_it_has_not_heard_of()
    {
        var cluster = new PureCluster(3);
        cluster.Lead(2);
        cluster.Stop(3);
        cluster.Add(4);
        Assert.Null(cluster.Remove(1));
        cluster.Write("unknown to the third");
        cluster.Stop(2);

        cluster.Start(3);

        cluster.Write("with the third");
        Assert.Contains("unknown to the third", cluster[3].Applied);
    }

    [Fact]
    public void A_change_can_not_move_a_vote_to_another_directory()
    {
        var before = new Configuration(
            0,
            1,
            [new Member(new MemberId(1), MemberKind.Voter, Directory: 7), Added(null)]
        );
        var claimed = before.With([before.Members[0], Added(8)], change: 1);

        Assert.True(SafetyRules.Paxos.IsSafeChange(before, claimed));
        Assert.False(SafetyRules.Paxos.IsSafeChange(claimed, claimed.With([before.Members[0], Added(9)], change: 2)));
        Assert.False(SafetyRules.Paxos.IsSafeChange(claimed, claimed.With(before.Members, change: 2)));

        static Member Added(ulong? directory) => new(new MemberId(2), MemberKind.Candidate, Directory: directory);
    }

    [Fact]
    public void Clients_wait_for_a_needed_voter_that_lags_instead_of_filling_its_memory()
    {
        var options = new PaxosOptions { LogMemoryBytes = 4_000, PipelineBytes = 2_000 };
        var cluster = ReturnWithoutCatchingUp(size: 3, missed: 1, options, 3);
        cluster.Stop(2);

        var written = Enumerable.Range(0, 20).TakeWhile(i => cluster.TryWrite($"{i, 1000}")).Count();
        var sent = CountValues();
        cluster.Run();

        Assert.InRange(written, 1, 5);
        Assert.InRange(cluster[3].Roles.Acceptor.UnchosenBytes, 4_000, 6_000);
        Assert.Equal(sent, CountValues());

        cluster.Drops = _ => false;
        cluster.Run();
        Assert.Contains($"{written, 1000}", cluster[3].Applied);

        int CountValues() => cluster.Sent.Count(message => message.Message.Message is Accept);
    }

    [Fact]
    public void A_leader_whose_learner_lags_does_not_fill_its_memory()
    {
        var cluster = new PureCluster(1, new PaxosOptions { LogMemoryBytes = 4_000, PipelineBytes = 2_000 });
        cluster.Delays = message => message.Role == Role.Learner;

        for (var i = 0; i < 20; i++)
        {
            Assert.False(cluster.TryWrite($"{i, 1000}"));
        }

        Assert.InRange(cluster.Leading.Acceptor.UnchosenBytes, 4_000, 6_000);

        cluster.Delays = _ => false;
        cluster.Run();
        Assert.Equal(20, cluster[1].Applied.Count);
    }

    [Fact]
    public void Log_time_stands_still_while_a_quorum_answers_but_does_not_write()
    {
        var cluster = new PureCluster(3);
        cluster.Write("before the stall");
        var before = cluster.Leading.Learner.Base.Clock.Time;

        cluster.Drops = message => message.Message is Accept;
        Assert.False(cluster.TryWrite("stalled"));
        for (var i = 0; i < 10; i++)
        {
            cluster.Run();
        }

        cluster.Drops = _ => false;
        cluster.Run();
        cluster.Write("after the stall");

        // Two runs of 12 s had a quorum, and eleven had none.
        Assert.InRange((cluster.Leading.Learner.Base.Clock.Time - before).TotalSeconds, 23, 25);
    }

    private static PureCluster ReturnWithoutCatchingUp(int size, int missed, params int[] laggards) =>
        ReturnWithoutCatchingUp(size, missed, new PaxosOptions(), laggards);

    /// <summary>Lets voters miss some writes. They return and vote, but their requests for those writes fail.</summary>
    private static PureCluster ReturnWithoutCatchingUp(
        int size,
        int missed,
        PaxosOptions options,
        params int[] laggards
    )
    {
        var cluster = new PureCluster(size, options);
        cluster.Lead(1);
        cluster.Stop(laggards);
        for (var i = 0; i < missed; i++)
        {
            cluster.Write($"missed {i}");
        }

        cluster.Drops = message => message.Message is Entries;
        cluster.Start(laggards);
        return cluster;
    }
}
