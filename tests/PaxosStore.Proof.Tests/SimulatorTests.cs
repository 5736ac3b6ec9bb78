using PaxosStore.Consensus;
using PaxosStore.Simulator;
using Xunit.Abstractions;

namespace PaxosStore.Proof.Tests;

/// <summary>The compiled rules allow all that the simulated members do, and they catch the mutants alone.</summary>
public sealed class SimulatorTests(ITestOutputHelper output)
{
    private const ulong MaxSeeds = 20_000;

    [Theory]
    [InlineData("mix", 300)]
    [InlineData("corners", 10)]
    [InlineData("late-replies", 10)]
    [InlineData("laggards", 10)]
    [InlineData("stale-stamps", 10)]
    [InlineData("store", 5)]
    public void The_rules_allow_every_run(string world, ulong seeds) => Judge(World.Find(world), 0, seeds);

    [Fact]
    [Trait("Shard", "Nightly")]
    public void The_rules_allow_thousands_of_runs() => Judge(World.ProtocolMix, 300, 3_000);

    [Theory]
    [InlineData("accepts-anything")]
    [InlineData("any-local-vote-is-chosen")]
    [InlineData("any-pair-is-a-quorum")]
    [InlineData("confirmation-of-other-ballot")]
    [InlineData("confirms-any-ballot")]
    [InlineData("counts-votes-of-two-ballots")]
    [InlineData("duplicates-count")]
    [InlineData("first-vote-not-reported")]
    [InlineData("half-is-a-quorum")]
    [InlineData("leads-again-under-old-ballot")]
    [InlineData("lowest-ballot-adopted")]
    [InlineData("nothing-adopted")]
    [InlineData("old-confirmation-counts")]
    [InlineData("one-vote-is-chosen")]
    [InlineData("pair-during-change")]
    [InlineData("pair-without-leader")]
    [InlineData("part-of-promise-is-enough")]
    [InlineData("prepares-newest-only")]
    [InlineData("prepares-oldest-only")]
    [InlineData("promise-read-early")]
    [InlineData("promises-anything")]
    [InlineData("read-without-barrier")]
    [InlineData("reads-miss-learners")]
    [InlineData("reads-open-at-once")]
    [InlineData("reads-without-quorum")]
    [InlineData("reports-cut-log")]
    [InlineData("stale-promise-counts")]
    [InlineData("unsafe-change-allowed")]
    [InlineData("vote-of-other-ballot-counts")]
    [InlineData("votes-recovered-as-chosen")]
    [InlineData("watermark-skips-gap")]
    public void The_rules_catch_a_mutant_in_its_own_plan(string name) => Catch(name);

    /// <summary>
    /// The simulator sees these faults on the disk at once, so their plans end before they do harm. The rules see only
    /// messages, and must wait for a run in which a crash or a rival makes a member contradict itself.
    /// </summary>
    [Theory]
    [Trait("Shard", "Nightly")]
    [InlineData("accept-does-not-promise")]
    [InlineData("ballot-reused-after-restart")]
    [InlineData("base-loses-promise")]
    [InlineData("cuts-votes")]
    [InlineData("governs-at-once")]
    [InlineData("leaves-with-write-under-way")]
    [InlineData("pair-ignores-promises")]
    [InlineData("promise-before-durable")]
    [InlineData("promise-not-recorded")]
    [InlineData("truncates-unchosen")]
    [InlineData("vote-before-durable")]
    [InlineData("vote-not-recorded")]
    [InlineData("votes-recovered-without-promise")]
    [InlineData("write-error-ignored")]
    public void The_rules_catch_a_mutant_once_it_does_harm(string name) => Catch(name);

    private static void Judge(World world, ulong from, ulong seeds)
    {
        var kinds = new HashSet<Type>();
        for (var seed = from; seed < from + seeds; seed++)
        {
            var bridge = new Bridge();
            var outcome = Runner.Run(world.Draw(seed), observer: bridge);
            Assert.False(outcome.Failed, $"{outcome.Options}: {outcome.Detail}");
            kinds.UnionWith(bridge.Steps.Select(step => step.GetType()));
        }

        Assert.Superset(new HashSet<Type> { typeof(Model.Step_Lead), typeof(Model.Step_Apply) }, kinds);
    }

    /// <summary>A member that forgets something soon restarts, and then gets messages from before its crash.</summary>
    private static Plan DrawCrashes(ulong seed)
    {
        const long End = 25 * Plan.ElectionTimeout;
        var random = new SplitMix(seed);
        FaultKind[] kinds = [FaultKind.Crash, FaultKind.Crash, FaultKind.PowerLoss, FaultKind.DiskError];
        var faults = Enumerable
            .Range(0, 20)
            .Select(_ => new Fault(Plan.Pick(random, kinds))
            {
                At = random.Below((int)End),
                Node = random.Below(3),
                For = 1_000 + random.Below((int)Plan.Heartbeat),
            });
        return new Plan
        {
            Seed = seed,
            SnapshotEvery = Plan.Pick(random, 0, 1, 3),
            Duplicate = 0.3,
            Tail = 0.2,
            DiskMean = 2_000,
            DiskFactors = [Plan.Pick(random, 1, 20), 1, 1],
            Faults = [.. faults.OrderBy(fault => fault.At)],
            FaultsEnd = End + Plan.ElectionTimeout,
            Core = [0, 1, 2],
            ThinkMean = Plan.Pick(random, 3_000, 30_000),
            ReadShare = 0.7,
        };
    }

    /// <summary>Tries the mutant's plan, and then in turn seeds of that plan's world and runs full of crashes.</summary>
    private void Catch(string name)
    {
        var mutant = Mutant.All.Single(mutant => mutant.Name == name);
        var defects = mutant.Defects with { HidesFromProtocolChecker = true };
        var plan = MutantPlans.Find(mutant, out _)!.Plan;
        var world = World.Find(plan.World!);
        for (var seed = 0UL; seed < MaxSeeds; plan = seed++ % 2 == 0 ? world.Draw(seed / 2) : DrawCrashes(seed))
        {
            if (Runner.Run(plan, defects, observer: new Bridge()) is { Invariant: Bridge.Check } caught)
            {
                output.WriteLine($"after {seed} seeds: {caught.Detail}");
                Assert.Null(Runner.Run(plan, observer: new Bridge()).Detail);
                return;
            }
        }

        Assert.Fail($"the mutant survives {MaxSeeds} seeds of the world {world.Name}");
    }
}
