namespace PaxosStore.Consensus.Tests;

/// <summary>Truncation deletes only records that a base replaces.</summary>
public class JournalTruncationTests
{
    private static readonly Ballot Ballot = new(1, new MemberId(1));
    private static readonly Value NoOp = new(new Ballot(1, default), TimeSpan.Zero, 0, []);
    private static readonly Configuration Alone = new([new MemberId(1)]);

    private readonly JournalTruncation _cut = new();

    [Fact]
    public void Nothing_is_deleted_before_a_base_is_durable()
    {
        Write(Vote(1));
        Write(Vote(2));
        Assert.Equal(0, _cut.Next(SafetyRules.Paxos));
    }

    [Fact]
    public void Votes_up_to_the_base_are_deleted_and_the_base_is_kept()
    {
        Write(Vote(1), Vote(2));
        Write(Vote(3));
        Write(Base(3));
        Write(Vote(4));
        Assert.Equal(2, _cut.Next(SafetyRules.Paxos));
        Assert.Equal(0, _cut.Next(SafetyRules.Paxos));
    }

    [Fact]
    public void Truncation_stops_at_a_write_with_a_vote_above_the_base()
    {
        _cut.OnWritten(7, [Vote(1)]);
        Write(Vote(2), Vote(9));
        Write(Vote(3));
        Write(Base(3));
        Assert.Equal(7, _cut.Next(SafetyRules.Paxos));
        Assert.Equal(0, _cut.Next(SafetyRules.Paxos));

        // A later base replaces that write too.
        Write(Base(9));
        Assert.Equal(10, _cut.Next(SafetyRules.Paxos));
    }

    [Fact]
    public void A_vote_that_is_not_chosen_pins_all_later_writes()
    {
        var size = Vote(1).Size;
        Write(Vote(1));
        Write(Vote(9));
        Write(Vote(2));
        Assert.Equal((3 * size, 2 * size), (_cut.Bytes, _cut.GetPinnedBytes(new Slot(8))));
        Assert.Equal(0, _cut.GetPinnedBytes(new Slot(9)));

        Write(Vote(10));
        Write(Base(10));
        Assert.Equal(4, _cut.Next(SafetyRules.Paxos));
        Assert.Equal((Base(10).Size, 0), (_cut.Bytes, _cut.GetPinnedBytes(new Slot(10))));
    }

    private void Write(params JournalRecord[] records) => _cut.OnWritten([.. records]);

    private static AcceptRecord Vote(long slot) => new(new Slot(slot), Ballot, NoOp);

    private static BaseRecord Base(long through) =>
        new(LogBase.Initial(Alone) with { Through = new Slot(through) }, Ballot, new Slot(through));
}
