using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Simulator.SplitBrain;
using PaxosStore.Testing;
using Xunit.Abstractions;

namespace PaxosStore.Simulator.Tests;

/// <summary>Enumerates histories over the product's rules, and over each mutant that lacks one of them.</summary>
public class SplitBrainTests(ITestOutputHelper output)
{
    public enum Defect
    {
        CopyIsSameStore,
        ReplacementIsAnotherStore,
        GenerationIgnoresClock,
        GenerationTrustsClock,
        GenerationIgnoresAnswers,
        ReplacesBesideLeader,
        ReplacesBesideMajority,
        IgnoresLaterGeneration,
        CallsNoReplica,
        CallsNoFormerMember,
        TellsNoPeer,
        StrikesOffBeforeFenceIsDurable,
        WaitsForNoStandby,
        WaitsForReplicas,
        TakesAnyAnswerForStandby,
        SecondBootstrapStays,
        ClusterWithoutLeaderStopsBootstrap,
        AnyMemberStopsForAnotherStore,
    }

    [Fact]
    public void No_short_history_breaks_a_guarantee()
    {
        var steps = Profile.Choose(quick: 3, ci: 4, full: 5);

        var (states, violation) = SplitBrainModel.Check(new SplitBrainRules(), steps);

        Assert.True(violation is null, violation);
        Assert.True(states > 1_000, $"only {states} states");
        output.WriteLine($"{steps} steps lead to {states} states");
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(Defect.CopyIsSameStore, "stopped without cause")]
    [InlineData(Defect.ReplacementIsAnotherStore, "two generations serve")]
    [InlineData(Defect.GenerationIgnoresClock, "stopped without cause")]
    [InlineData(Defect.GenerationTrustsClock, "stopped without cause")]
    [InlineData(Defect.GenerationIgnoresAnswers, "stopped without cause")]
    [InlineData(Defect.ReplacesBesideLeader, "replaced beside a leader")]
    [InlineData(Defect.ReplacesBesideMajority, "replaced beside a majority")]
    [InlineData(Defect.IgnoresLaterGeneration, "two generations serve")]
    [InlineData(Defect.CallsNoReplica, "two generations serve")]
    [InlineData(Defect.CallsNoFormerMember, "two generations serve")]
    [InlineData(Defect.TellsNoPeer, "not told by a peer")]
    [InlineData(Defect.StrikesOffBeforeFenceIsDurable, "two generations serve")]
    [InlineData(Defect.WaitsForNoStandby, "elected a leader after the takeover")]
    [InlineData(Defect.WaitsForReplicas, "waits without cause")]
    [InlineData(Defect.TakesAnyAnswerForStandby, "elected a leader after the takeover")]
    [InlineData(Defect.SecondBootstrapStays, "bootstrapped twice")]
    [InlineData(Defect.ClusterWithoutLeaderStopsBootstrap, "stopped without cause")]
    [InlineData(Defect.AnyMemberStopsForAnotherStore, "stopped without cause")]
    public void Each_rule_is_needed(Defect defect, string property)
    {
        var (_, violation) = SplitBrainModel.Check(new Mutant(defect), maxSteps: 5);

        output.WriteLine(violation ?? "no violation");
        Assert.Contains(property, violation, StringComparison.Ordinal);
    }

    private sealed class Mutant(Defect defect) : SplitBrainRules
    {
        public override Generation CreateGeneration(
            Generation? replaced,
            IEnumerable<Greeting> answers,
            ulong clusterId,
            long unixMs
        ) =>
            (defect, replaced) switch
            {
                (Defect.CopyIsSameStore, _) => base.CreateGeneration(replaced, answers, clusterId, unixMs) with
                {
                    StoreId = 1,
                },
                (Defect.ReplacementIsAnotherStore, _) => Generation.First(clusterId, unixMs),
                (Defect.GenerationIgnoresClock, not null) => base.CreateGeneration(replaced, answers, clusterId, 0),
                (Defect.GenerationTrustsClock, { } old) => new Generation(old.StoreId, unixMs, clusterId),
                (Defect.GenerationIgnoresAnswers, _) => base.CreateGeneration(replaced, [], clusterId, unixMs),
                _ => base.CreateGeneration(replaced, answers, clusterId, unixMs),
            };

        public override string? FindObjection(Generation replaced, IEnumerable<Greeting> answers, bool survivorVotes) =>
            base.FindObjection(
                replaced,
                answers.Select(answer =>
                    answer with
                    {
                        HasLeader = answer.HasLeader && defect != Defect.ReplacesBesideLeader,
                        VoterCount = defect == Defect.ReplacesBesideMajority ? 0 : answer.VoterCount,
                    }
                ),
                survivorVotes
            );

        public override FormerMember? FindFenced(SplitBrainFacts member, Greeting heard) =>
            defect == Defect.StrikesOffBeforeFenceIsDurable && heard.Fence is { } fence
                ? base.FindFenced(member, heard with { Fence = fence with { IsDurable = true } })
                : base.FindFenced(member, heard);

        public override IEnumerable<KnownPeer> GetAwaitedStandbys(SplitBrainFacts member) =>
            defect switch
            {
                Defect.WaitsForNoStandby => [],
                Defect.WaitsForReplicas => member
                    .Peers.Where(peer => peer is { Kind: MemberKind.ReadReplica, IsConnected: false })
                    .Concat(base.GetAwaitedStandbys(member)),
                Defect.TakesAnyAnswerForStandby => base.GetAwaitedStandbys(member).Where(s => s.LastAnswer is null),
                _ => base.GetAwaitedStandbys(member),
            };

        protected override Fence? FindLaterGeneration(SplitBrainFacts member, Greeting heard) =>
            defect == Defect.IgnoresLaterGeneration ? null : base.FindLaterGeneration(member, heard);

        protected override Fence? FindOwnMemberEntry(SplitBrainFacts member, Greeting heard) =>
            defect switch
            {
                Defect.SecondBootstrapStays => null,
                Defect.ClusterWithoutLeaderStopsBootstrap => base.FindOwnMemberEntry(
                    member,
                    heard with
                    {
                        HasLeader = true,
                    }
                ),
                Defect.AnyMemberStopsForAnotherStore => base.FindOwnMemberEntry(
                    member with
                    {
                        IsBootstrappedByFlags = true,
                    },
                    heard
                ),
                _ => base.FindOwnMemberEntry(member, heard),
            };

        protected override IEnumerable<string> GetCalledPeers(SplitBrainFacts member) =>
            defect == Defect.CallsNoReplica && !member.IsCold
                ? base.GetCalledPeers(member with { Peers = member.Peers.RemoveAll(p => p.Kind != MemberKind.Voter) })
                : base.GetCalledPeers(member);

        protected override IEnumerable<string> GetCalledOnceFenced(SplitBrainFacts member) =>
            defect == Defect.TellsNoPeer ? [] : base.GetCalledOnceFenced(member);

        protected override IEnumerable<string> GetCalledFormerMembers(SplitBrainFacts member) =>
            defect == Defect.CallsNoFormerMember ? [] : base.GetCalledFormerMembers(member);
    }
}
