using System.Collections.Immutable;

namespace PaxosStore.Consensus.Tests;

/// <summary>
/// Tests which configuration governs each slot. Covers all positions of two changes in a short log, and all pairs of
/// voter sets in phase 1.
/// </summary>
public class ConfigurationHistoryTests
{
    private const int Slots = 12;
    private static readonly MemberId Self = new(1);
    private static readonly Ballot OwnBallot = new(9, Self);

    private static Configuration SingleVoterConfiguration(long version, int alpha) =>
        new(version, alpha, [new Member(Self, MemberKind.Voter)]);

    [Fact]
    public void A_change_takes_effect_after_alpha_slots_and_a_conflicting_change_is_ignored()
    {
        for (var alpha = 1; alpha <= 4; alpha++)
        {
            for (var first = 1; first <= Slots; first++)
            {
                for (var second = first + 1; second <= Slots; second++)
                {
                    for (var version = 1; version <= 2; version++)
                    {
                        var history = new ConfigurationHistory(
                            LogBase.Initial(SingleVoterConfiguration(0, alpha)).Configurations
                        );
                        Assert.True(
                            history.Add(new Slot(first), SingleVoterConfiguration(1, alpha), SafetyRules.Paxos)
                        );
                        Assert.Equal(
                            version == 2,
                            history.Add(new Slot(second), SingleVoterConfiguration(version, alpha), SafetyRules.Paxos)
                        );
                        for (var slot = 1; slot <= Slots + 4; slot++)
                        {
                            var afterFirstChange = slot >= first + alpha ? 1 : 0;
                            var expected = version == 2 && slot >= second + alpha ? 2 : afterFirstChange;
                            Assert.Equal(expected, history.At(new Slot(slot)).Version);
                            Assert.Equal(expected, history.From(new Slot(slot))[0].Configuration.Version);
                        }
                    }
                }
            }
        }
    }

    [Fact]
    public void Dropping_obsolete_configurations_does_not_affect_later_slots()
    {
        for (var before = 1; before <= Slots; before++)
        {
            var history = new ConfigurationHistory(LogBase.Initial(SingleVoterConfiguration(0, 2)).Configurations);
            history.Add(new Slot(3), SingleVoterConfiguration(1, 2), SafetyRules.Paxos);
            history.Add(new Slot(6), SingleVoterConfiguration(2, 2), SafetyRules.Paxos);
            var expectedVersions = Enumerable
                .Range(before, Slots)
                .Select(s => history.At(new Slot(s)).Version)
                .ToArray();

            var removedAny = history.RemoveBefore(new Slot(before));

            Assert.Equal(before >= 5, removedAny);
            Assert.Equal(
                expectedVersions,
                Enumerable.Range(before, Slots).Select(s => history.At(new Slot(s)).Version)
            );
        }
    }

    [Fact]
    public void Phase_1_needs_this_member_and_a_quorum_in_both_configurations()
    {
        for (var old = 1; old < 16; old++)
        {
            for (var next = 1; next < 16; next++)
            {
                for (var promised = 0; promised < 16; promised++)
                {
                    var both = HasQuorum(old, promised) && HasQuorum(next, promised);
                    for (var self = 0; self < 4; self++)
                    {
                        var leads = both && (old & next & promised & (1 << self)) != 0;
                        Assert.Equal(
                            leads,
                            Prepare(
                                self,
                                [
                                    new(new Slot(1), ConfigurationWithVoters(0, old)),
                                    new(new Slot(3), ConfigurationWithVoters(1, next)),
                                ],
                                promised,
                                reported: null
                            )
                        );
                        Assert.Equal(
                            leads,
                            Prepare(
                                self,
                                [new(new Slot(1), ConfigurationWithVoters(0, old))],
                                promised,
                                reported: ConfigurationWithVoters(1, next)
                            )
                        );
                    }
                }
            }
        }
    }

    [Fact]
    public void There_is_no_quorum_while_the_voters_of_the_next_slots_are_unknown()
    {
        Assert.False(Prepare(self: 0, [new(new Slot(2), ConfigurationWithVoters(5, 0b0111))], 0b0111, reported: null));
        Assert.True(Prepare(self: 0, [new(new Slot(1), ConfigurationWithVoters(5, 0b0111))], 0b0111, reported: null));
    }

    private static Configuration ConfigurationWithVoters(long version, int voters) =>
        new(version, 2, Members(voters).Select(n => new Member(n, MemberKind.Voter)));

    private static IEnumerable<MemberId> Members(int set) =>
        Enumerable.Range(0, 4).Where(i => (set & (1 << i)) != 0).Select(i => new MemberId((ulong)i + 1));

    private static bool HasQuorum(int voters, int promised) =>
        int.PopCount(voters & promised) * 2 > int.PopCount(voters);

    /// <summary>
    /// Returns whether <c>self</c> completes phase 1 with promises from <c>promised</c>. The last promise carries
    /// <c>reported</c>, if set, in slot 1.
    /// </summary>
    private static bool Prepare(
        int self,
        ImmutableArray<EffectiveConfiguration> governing,
        int promised,
        Configuration? reported
    )
    {
        var preparation = new Preparation(new MemberId((ulong)self + 1), governing, SafetyRules.Paxos);
        foreach (var member in Members(promised))
        {
            ImmutableArray<AcceptedEntry> votes =
                reported is null || member != Members(promised).Last()
                    ? []
                    :
                    [
                        new AcceptedEntry(
                            new Slot(1),
                            new Ballot(1, Self),
                            new Value(new Ballot(1, default), TimeSpan.Zero, 0, [], reported)
                        ),
                    ];
            preparation.Add(member, new Promise(OwnBallot, Slot.Zero, new Slot(1), Slot.End, votes, governing));
        }

        return preparation.HasQuorum && preparation.MayLead;
    }
}
