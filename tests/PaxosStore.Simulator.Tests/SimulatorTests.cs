namespace PaxosStore.Simulator.Tests;

[Trait("Suite", "Long")]
public class SimulatorTests
{
    [Fact]
    public void Two_thousand_seeds_show_no_violation()
    {
        var batch = new Batch(10_000_000, 2_000, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        var totals = batch.Totals();
        Assert.True(
            totals.Chosen > 20_000 && totals.Crashes > 1_000 && totals.Partitions > 1_000 && totals.Reads > 20_000,
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void Faults_in_a_rare_order_show_no_violation()
    {
        var batch = new Batch(RarePlans.First, 1_000, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
    }

    [Fact]
    public void Equal_seeds_give_equal_traces_in_another_process()
    {
        var seeds = Enumerable.Range(500, 40).Select(i => (ulong)i).ToArray();

        var elsewhere = Verification.InAnotherProcess(seeds).ToDictionary();

        Assert.Equal(seeds.ToDictionary(s => s, s => Runner.Run(s).Hash), elsewhere);
        Assert.Equal(seeds.Length, elsewhere.Values.Distinct().Count());
    }

    [Theory]
    [MemberData(nameof(Mutants))]
    public void Every_mutant_is_caught(string name, ulong from)
    {
        var mutant = Mutant.All.Single(m => m.Name == name);

        var caught = Runner.FirstFailure(mutant.Defects, from, 200, mutant.IsFullSystem);

        Assert.True(
            caught is not null,
            $"{name} survived 200 seeds from {from} on; find another with --mutants --search {name} and write "
                + "it into Mutants.txt"
        );
    }

    public static TheoryData<string, ulong> Mutants()
    {
        var data = new TheoryData<string, ulong>();
        foreach (var mutant in Mutant.All)
        {
            data.Add(mutant.Name, Mutant.KnownSeeds.GetValueOrDefault(mutant.Name));
        }

        return data;
    }

    // Regression seeds. Each test is named after the bug that its seeds found.

    [Theory]
    [InlineData(119)]
    [InlineData(2718)]
    [InlineData(3500)]
    public void Promise_raised_by_an_accept_for_chosen_slots_was_not_on_disk(ulong seed) => Passes(seed);

    [Theory]
    [InlineData(44)]
    [InlineData(50)]
    [InlineData(102)]
    public void Learners_that_dropped_votes_outside_their_window_stalled(ulong seed) => Passes(seed);

    [Theory]
    [InlineData(3359)]
    [InlineData(3503)]
    [InlineData(4897)]
    public void Chosen_values_were_unprovable_after_a_leader_started_at_a_dead_nodes_watermark(ulong seed) =>
        Passes(seed);

    [Fact]
    public void A_new_member_with_a_snapshot_from_before_it_joined_considered_itself_removed() => Passes(3287);

    [Fact]
    public void A_node_that_fetched_only_from_lagging_members_never_caught_up() => Passes(13054);

    // A simulator bug: the nodes that it left intact no longer formed a quorum.
    [Fact]
    public void A_node_that_lost_its_journal_is_promoted_on_a_response_from_its_previous_incarnation() => Passes(54617);

    [Fact]
    public void A_delayed_response_promoted_a_node_that_had_since_lost_its_journal() => Passes(58612);

    [Fact]
    public void A_founder_that_lost_its_disk_voted_again_where_it_had_once_been_the_only_voter() => Passes(91230);

    [Fact]
    public void A_former_voter_cannot_lead_with_a_promise_that_the_acceptor_has_lost() => Passes(857822);

    [Fact]
    public void A_node_that_lost_records_reused_a_ballot_because_of_stale_responses() => Passes(1000013989);

    [Fact]
    public void Members_that_were_behind_vouched_for_a_voter_that_had_lost_its_journal() => Passes(1000216120);

    [Fact]
    public void A_node_that_lost_a_vote_reported_the_relearned_value_under_an_older_ballot() => Passes(1000449450);

    [Fact]
    public void A_leader_whose_disk_was_behind_counted_a_vote_that_had_been_forgotten() => Passes(234551);

    [Fact]
    public void A_paused_leader_stamped_a_stale_time_on_a_value_that_its_successor_adopted() => Passes(1000781362);

    [Fact]
    public void Responses_from_before_a_pause_restarted_the_leader_clock() => Passes(1099511627863);

    [Fact]
    public void A_snapshot_transfer_from_a_slow_peer_restarted_forever() => Passes(1000076853);

    [Fact]
    public void A_proposer_demoted_while_preparing_followed_no_leader() => Passes(1005906139);

    [Fact]
    public void A_new_voter_brought_back_a_log_time_that_the_others_had_forgotten_in_a_crash() => Passes(1014349777);

    [Fact]
    public void Two_founders_without_their_journals_formed_a_new_cluster() => Passes(1020552211);

    [Theory]
    [InlineData(1023412634)]
    [InlineData(1026137873)]
    public void A_late_founder_is_not_mistaken_for_one_that_lost_its_journal(ulong seed) => Passes(seed);

    [Fact]
    public void The_only_eligible_leader_was_preempted_forever_by_members_being_demoted() => Passes(1021967873);

    // These seeds found bugs in the simulator itself. It did not start a member that was added late, reused a removed
    // node's ID, checked a late founding member against later members, and gave lagging nodes too little time. It also
    // expected progress from voters that had stopped or had lost their journal or only snapshot, and after a change
    // that replaced every running voter.
    [Theory]
    [InlineData(609077)]
    [InlineData(187262)]
    [InlineData(1002624461)]
    [InlineData(1004673937)]
    [InlineData(1008528184)]
    [InlineData(1014551707)]
    [InlineData(1016049966)]
    [InlineData(1015042477)]
    [InlineData(1015759702)]
    [InlineData(1022189018)]
    [InlineData(1022065533)]
    public void Liveness_checks_require_only_achievable_progress(ulong seed) => Passes(seed);

    private static void Passes(ulong seed)
    {
        var outcome = Runner.Run(seed);
        Assert.False(outcome.Failed, outcome.Failed ? Runner.Report(outcome) : "");
    }
}
