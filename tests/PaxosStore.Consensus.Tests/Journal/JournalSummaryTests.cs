namespace PaxosStore.Consensus.Tests;

/// <summary>A summary gives a start what all records would, and a rescue only the values that are certain.</summary>
public class JournalSummaryTests
{
    private static readonly MemberId Self = new(1);
    private static readonly Configuration Three = new(0, alpha: 4, new Configuration([Self, new(2), new(3)]).Members);
    private static readonly LogBase Beginning = LogBase.Initial(Three);

    [Theory]
    [InlineData(0)]
    [InlineData(2_000)]
    [InlineData(1 << 20)]
    public void A_start_from_a_summary_equals_a_start_from_all_records(int memoryBytes)
    {
        var options = new PaxosOptions { LogMemoryBytes = memoryBytes };
        for (var seed = 0; seed < 200; seed++)
        {
            var (writes, snapshot) = WriteRandomJournal(new Random(seed));
            var expected = new Acceptor(Self, Beginning, new PaxosOptions());
            expected.Recover([.. writes.SelectMany(write => write.Records)]);
            var start = new RolesStart(Self, Beginning)
            {
                Journal = JournalSummary.From(writes, options),
                Snapshot = snapshot,
            };

            var roles = new MemberRoles(start, options);
            var applied = roles.Replay(Source(writes)).Concat(roles.LearnerDriver.Begin(default)).SelectMany(GetValues);

            var chosen = expected.GetRecoveredLog(expected.Base).OfType<Entries>().SelectMany(part => part.Values);
            Assert.Equal(chosen, applied.ToList());
            Assert.Equal(Describe(expected), Describe(roles.Acceptor));
            Assert.Equal(GetOpenVotes(expected), GetOpenVotes(roles.Acceptor));
        }

        static IEnumerable<Value> GetValues(RoleOutput output) => [.. output.ValuesToApply.Select(v => v.Value)];
    }

    [Fact]
    public void Only_the_newest_values_stay_in_memory()
    {
        var writes = Number(
            Enumerable.Range(1, 1_000).Select(s => new JournalRecord[] { Vote(s, round: 1), Chosen(s - 1) })
        );
        var tenValues = 10 * AcceptorLog.SizeOf(CreateValue(1, 1));

        var summary = JournalSummary.From(writes, new PaxosOptions { LogMemoryBytes = tenValues });

        Assert.InRange(summary.GetRecords().OfType<AcceptRecord>().Count(), 1, 10);
        Assert.Equal(1_000, summary.ReadValues(Slot.Zero, Slot.End, Source(writes)).Count());
    }

    [Fact]
    public void A_write_that_has_become_unreadable_stops_the_replay()
    {
        var writes = Number([
            [Vote(1, round: 1)],
            [Vote(2, round: 1)],
            [Chosen(2)],
        ]);
        var summary = JournalSummary.From(writes, new PaxosOptions { LogMemoryBytes = 0 });
        writes.RemoveAt(1);

        Assert.Throws<InvariantViolationException>(() =>
            summary.ReadValues(Slot.Zero, Slot.End, Source(writes)).ToList()
        );
    }

    /// <summary>A new leader may have replaced the vote for slot 2 in the missing write.</summary>
    [Theory]
    [InlineData(1, 4)]
    [InlineData(2, 2)]
    public void A_vote_before_a_missing_write_stands_only_if_the_ballot_has_stayed(int laterRound, long gap)
    {
        var writes = Number([
            [Vote(1, round: 1), Chosen(1), Vote(2, round: 1)],
            [new PromiseRecord(new Ballot(laterRound, Self))],
            [Vote(3, laterRound), Chosen(3)],
        ]);
        writes.RemoveAt(1);

        var summary = JournalSummary.From(writes);

        Assert.Equal(new Slot(gap), summary.FindGap(Slot.Zero));
        Assert.Equal(gap - 1, summary.ReadValues(Slot.Zero, Slot.End, Source(writes)).Count());
    }

    /// <summary>Otherwise a rescue would take a member list for chosen that a new leader may have replaced.</summary>
    [Theory]
    [InlineData(1, new long[] { 1, 2 })]
    [InlineData(2, new long[] { 1 })]
    public void A_membership_change_is_dropped_with_its_unproven_vote(int laterRound, long[] changedSlots)
    {
        var writes = Number([
            [VoteForChange(1), Chosen(1), VoteForChange(2)],
            [new PromiseRecord(new Ballot(laterRound, Self))],
            [Vote(3, laterRound), Chosen(3)],
        ]);
        writes.RemoveAt(1);

        var summary = JournalSummary.From(writes);

        Assert.Equal(changedSlots, summary.Changes.Select(change => change.Slot.Number));

        static AcceptRecord VoteForChange(long slot)
        {
            var vote = Vote(slot, round: 1);
            return vote with { Value = vote.Value with { Next = new Configuration(slot, Three.Alpha, Three.Members) } };
        }
    }

    [Fact]
    public void A_watermark_after_a_missing_write_proves_only_learned_values()
    {
        var writes = Number([
            [new LearnRecord(new Slot(1), CreateValue(1, 1)), Vote(2, round: 1)],
            [Vote(2, round: 2)],
            [Chosen(2)],
        ]);
        writes.RemoveAt(1);

        Assert.Equal(new Slot(2), JournalSummary.From(writes).FindGap(Slot.Zero));
    }

    [Fact]
    public void A_start_finds_the_replaced_writes_that_a_crash_has_left()
    {
        var snapshot = Beginning with { Through = new Slot(1) };
        var writes = Number([
            [Vote(1, round: 1)],
            [new BaseRecord(snapshot, Ballot.None, snapshot.Through)],
        ]);
        var start = new RolesStart(Self, Beginning) { Journal = JournalSummary.From(writes), Snapshot = snapshot };
        var roles = new MemberRoles(start, new PaxosOptions());

        Assert.Equal(1, roles.AcceptorDriver.TakeReplacedWrites());
        Assert.Equal(writes[1].Records[0].Size, roles.AcceptorDriver.JournalBytes);
    }

    /// <summary>Drives an acceptor with new leaders, votes beyond gaps, changes, catch-up and truncations.</summary>
    private static (List<JournalWrite> Writes, LogBase? Snapshot) WriteRandomJournal(Random random)
    {
        var acceptor = new Acceptor(Self, Beginning, new PaxosOptions());
        var held = new Dictionary<Slot, Value>();
        var steps = new List<JournalRecord[]>();
        LogBase? snapshot = null;
        var round = 1;
        for (var step = random.Next(20, 150); step > 0; step--)
        {
            var next = acceptor.Chosen.Next;
            switch (random.Next(12))
            {
                case 0:
                    Step(new Prepare(new Ballot(++round, Self), acceptor.Chosen));
                    break;
                case 1 when random.Next(4) == 0 && acceptor.Chosen > acceptor.Base:
                    snapshot = new LogBase(acceptor.Chosen, default, acceptor.Configurations);
                    Step(new Truncate(snapshot));
                    break;
                case < 7:
                    var slot = next + random.Next(4);
                    held[slot] = CreateValue(slot.Number, round);
                    Step(new Accept(new Ballot(round, Self), slot, [held[slot]], acceptor.Chosen));
                    break;
                default:
                    var newest = acceptor.Configurations[^1].Configuration;
                    var change = new Configuration(newest.Version + 1, newest.Alpha, newest.Members);
                    var learned = CreateValue(next.Number, 0) with { Next = random.Next(4) == 0 ? change : null };
                    var value = random.Next(4) > 0 ? held.GetValueOrDefault(next, learned) : learned;
                    Step(new Learned(next, next, [(next, value)]));
                    break;
            }
        }

        var writes = steps.Chunk(random.Next(1, 4)).Select(chunk => chunk.SelectMany(records => records).ToArray());
        return (Number(writes), snapshot);

        void Step(Message message) => steps.Add([.. acceptor.Step(Self, message, TimeSpan.Zero).Records]);
    }

    private static string Describe(Acceptor a) =>
        $"{a.Promised} {a.Base} {a.Chosen} {a.Last} {string.Join(' ', a.Configurations)}";

    private static List<AcceptedEntry> GetOpenVotes(Acceptor acceptor) =>
        [
            .. acceptor
                .Step(Self, new Prepare(new Ballot(1_000, Self), acceptor.Chosen), TimeSpan.Zero)
                .AfterDurable.SelectMany(reply => ((Promise)reply.Message).Entries),
        ];

    private static List<JournalWrite> Number(IEnumerable<JournalRecord[]> writes) =>
        [.. writes.Select((records, index) => new JournalWrite(index + 1, [.. records]))];

    private static JournalSource Source(List<JournalWrite> writes) =>
        (first, last) => writes.Where(write => write.Number >= first && write.Number <= last);

    private static Value CreateValue(long slot, int round) =>
        new(new Ballot(round, Self), TimeSpan.Zero, 0, [BitConverter.GetBytes(slot)]);

    private static AcceptRecord Vote(long slot, int round) =>
        new(new Slot(slot), new Ballot(round, Self), CreateValue(slot, round));

    private static ChosenRecord Chosen(long slot) => new(new Slot(slot));
}
