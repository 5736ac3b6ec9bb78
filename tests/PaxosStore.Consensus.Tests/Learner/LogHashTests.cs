namespace PaxosStore.Consensus.Tests;

public class LogHashTests
{
    private static readonly MemberId N1 = new(1);
    private static readonly Value Plain = new(new Ballot(1, N1), TimeSpan.Zero, 0, [new byte[9]]);

    [Fact]
    public void Every_part_of_a_value_changes_the_hash_of_all_later_slots()
    {
        Value[] variants =
        [
            Plain,
            Plain with
            {
                Ballot = new Ballot(2, N1),
            },
            Plain with
            {
                Ballot = new Ballot(1, new MemberId(2)),
            },
            Plain with
            {
                Stopwatch = TimeSpan.FromTicks(1),
            },
            Plain with
            {
                WallClock = 1,
            },
            Plain with
            {
                Next = new Configuration([N1]),
            },
            Plain with
            {
                Commands = [],
            },
            Plain with
            {
                Commands = [new byte[8], new byte[1]],
            },
            Plain with
            {
                Commands = [new byte[] { 1, 0, 0, 0, 0, 0, 0, 0, 0 }],
            },
            Plain with
            {
                Commands = [new byte[] { 0, 0, 0, 0, 0, 0, 0, 0, 1 }],
            },
        ];

        Assert.Distinct(variants.Select(first => default(LogHash).After(first).After(Plain)));
    }

    /// <summary>
    /// Members of different versions compare this hash. With another algorithm, the first member of a rolling upgrade
    /// would differ from all others, and stop as corrupt.
    /// </summary>
    [Fact]
    public void The_hash_matches_its_golden_values()
    {
        var ballot = new Ballot(2, new MemberId(3));
        var commands = new Value(ballot, TimeSpan.FromTicks(4), 5, ["eleven byte"u8.ToArray(), "x"u8.ToArray()]);
        var next = new Configuration(version: 6, alpha: 64, [new Member(N1, MemberKind.Voter)], change: 7);

        var first = default(LogHash).After(commands);
        var second = first.After(commands with { Commands = [], Next = next });

        Assert.Equal("C264CB00C018249E A1CB4013B5B41F5A", $"{first.Bits:X16} {second.Bits:X16}");
    }

    [Fact]
    public void The_hash_continues_across_a_restart_and_an_installed_snapshot()
    {
        var start = LogBase.Initial(new Configuration([N1]));
        var learner = new Learner(N1, start, new PaxosOptions());
        learner.Step(N1, new Entries(new Slot(1), [Plain], new Slot(1)), TimeSpan.Zero);
        var restarted = new Learner(N1, learner.Base, new PaxosOptions());
        var lagging = new Learner(N1, start, new PaxosOptions());
        lagging.Install(learner.Base, TimeSpan.Zero);

        foreach (var each in new[] { learner, restarted, lagging })
        {
            var effects = each.Step(N1, new Entries(new Slot(2), [Plain], new Slot(2)), TimeSpan.Zero);
            Assert.Equal(default(LogHash).After(Plain).After(Plain), Assert.Single(effects.Deliver).Hash);
        }
    }
}
