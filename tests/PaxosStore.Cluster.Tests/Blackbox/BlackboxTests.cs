using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Performs short black-box runs with two faults each. Use <c>scripts/campaign.sh blackbox</c> for longer runs.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class BlackboxTests(ITestOutputHelper output)
{
    [SkippableTheory]
    [InlineData("kill", "leader", "one-way", "leader", 0, JournalChoice.Files)]
    [InlineData("pause", "leader", "reset", "all", 200, JournalChoice.Files)]
    [InlineData("isolate", "leader", "restart-cluster", "all", 0, JournalChoice.Sqlite)]
    public async Task A_short_run_shows_no_violation(
        string first,
        string firstTarget,
        string second,
        string secondTarget,
        int compactEvery,
        JournalChoice journal
    )
    {
        Skip.If(Target.UnderTest.IsEtcd, "the runs compare hashes and logs that differ in etcd");
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            Journal = journal,
            Flags = ["--snapshot-count", "500"],
            Before = 2,
            Faulty = 6,
            After = 2.5,
            CompactEvery = compactEvery,
            Faults =
            [
                new PlannedFault(0.2, first, firstTarget, 2),
                new PlannedFault(2.5, second, secondTarget, 2, Amount: second == "reset" ? 400 : 1),
            ],
        };

        var outcome = await RunAsync(output, plan, $"{first} and {second}");

        Assert.Contains(HttpLockClient.AcceptedWrites, outcome.Faults.Keys);
        Assert.Contains(HttpLockClient.RefusedWrites, outcome.Faults.Keys);
        Assert.All((string[])[first, second], kind =>
            Assert.Contains(outcome.Faults, f =>
                f.Key.Contains(Evidence(kind), StringComparison.Ordinal) && f.Value > 0
            )
        );
    }

    [SkippableFact]
    public async Task A_cluster_replaces_its_leader_while_disks_and_links_stay_slow()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the runs compare hashes and logs that differ in etcd");
        Programs.Require("strace");
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            Flags = ["--snapshot-count", "500"],
            Before = 2,
            Faulty = 2,
            After = 1,
            Faults =
            [
                new PlannedFault(0, "slow-disk", "follower", 1, Amount: 800),
                new PlannedFault(0, "delay", "leader", 1, Amount: 300),
            ],
        };

        var outcome = await RunAsync(output, plan, "slow disks and links");

        Assert.Contains(outcome.Faults, f => f is { Key: "progress checked while slow", Value: 1 });
    }

    [SkippableFact]
    public async Task An_old_cluster_is_restored_while_each_member_in_turn_loses_its_directory()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd needs an operator");
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            Flags = ["--snapshot-count", "500"],
            IsOld = true,
            Before = 2,
            After = 1,

            // The phase ends with its faults. The first replacement is cut off for a while.
            Faulty = 180,
            Faults =
            [
                new PlannedFault(0.2, "wipe", "all", 0.1),
                new PlannedFault(3, "isolate", "n1", 2),
                new PlannedFault(6, "restore", "all", 1),
            ],
        };

        var outcome = await RunAsync(output, plan, "wipes");

        Assert.Equal(3, outcome.Faults["wiped and replaced"]);
        Assert.Equal(
            1,
            outcome.Faults.GetValueOrDefault("backup restored")
                + outcome.Faults.GetValueOrDefault("restores of unknown outcome")
        );
    }

    [SkippableFact]
    public async Task Damaged_bytes_in_messages_greetings_and_snapshots_change_no_state()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no checksums on its links");
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            Flags = ["--snapshot-count", "50"],
            IsOld = true,
            Before = 1,
            After = 1,
            Faulty = 180,

            // The wiped member greets the others. It needs a snapshot, because an old cluster's log begins with one.
            Faults =
            [
                new PlannedFault(0, "damage", "all", 5, Amount: 300),
                new PlannedFault(0.5, "wipe", "follower", 0.1),
            ],
        };

        var outcome = await RunAsync(output, plan, "damaged bytes");

        Assert.All((string[])[LinkDamage.Messages, LinkDamage.Greetings, LinkDamage.Snapshots], evidence =>
            Assert.True(outcome.Faults.GetValueOrDefault(evidence) > 0, evidence)
        );
    }

    /// <summary><c>scripts/campaign.sh akka</c> also has faults that last until a node is downed.</summary>
    [SkippableFact]
    public async Task The_facade_actors_of_an_Akka_cluster_are_linearizable_and_confirm_one_owner_of_a_key()
    {
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            IsAkka = true,
            Flags = ["--snapshot-count", "500"],
            Before = 3,
            Faulty = 10,
            After = 3,
            Faults = [new PlannedFault(0.2, "isolate", "leader", 5), new PlannedFault(7, "kill", "leader", 2)],
        };

        var outcome = await RunAsync(output, plan, "facade actors");

        Assert.All(
            (string[])["partition", "kill -9", AkkaNodes.RemoteAnswers, AkkaNodes.Owners, AkkaNodes.PlainWorkers],
            evidence => Assert.True(outcome.Faults.GetValueOrDefault(evidence) > 0, evidence)
        );
        Assert.True(outcome.Clients[ClientKind.Akka].Sessions > 1, "the key never changed its owner");
    }

    /// <summary><c>scripts/campaign.sh broken</c> builds servers with these deliberate bugs.</summary>
    [Fact]
    public void Every_deliberate_bug_applies_to_the_current_sources()
    {
        foreach (var bug in InjectedBug.All)
        {
            var (file, broken) = bug.ApplyTo(Repository.Root);
            Assert.NotEqual(File.ReadAllText(file), broken);
        }
    }

    internal static async Task<RunOutcome> RunAsync(ITestOutputHelper output, RunPlan plan, string what)
    {
        var options = new RunOptions { Failures = Path.Combine(Repository.Results, "blackbox") };
        var outcome = await BlackboxRun.RunAsync(plan, options);
        Measurements.Report(
            output,
            $"black box, {what}: {outcome.Acknowledged} of {outcome.Operations} answered, "
                + $"{outcome.Rate:F0}/s before, {outcome.WatchEvents} watch events, "
                + $"{outcome.Faults.GetValueOrDefault(HttpLockClient.AcceptedWrites)} fenced writes accepted and "
                + $"{outcome.Faults.GetValueOrDefault(HttpLockClient.RefusedWrites)} refused"
        );
        Assert.True(
            outcome.Verdict == RunVerdict.Passed,
            $"{outcome.Verdict} at {outcome.Rate:F0} operations/s; files in {outcome.Directory}\n"
                + $"{string.Join('\n', outcome.Findings.Take(20))}"
        );
        return outcome;
    }

    /// <summary>Returns the name of the counter that proves that a fault of this kind was injected.</summary>
    private static string Evidence(string kind) =>
        kind switch
        {
            "kill" => "kill -9",
            "restart-cluster" => "whole cluster",
            "pause" => "SIGSTOP",
            "reset" => "connections reset",
            "isolate" => "partition",
            "one-way" => "one-way cut",
            _ => kind,
        };
}
