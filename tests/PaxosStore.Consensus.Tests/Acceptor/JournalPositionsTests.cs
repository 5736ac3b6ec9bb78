namespace PaxosStore.Consensus.Tests;

public class JournalPositionsTests
{
    private readonly PureCluster _cluster = new(3);

    private (MemberId From, Outgoing Message)[] Reports =>
        [.. _cluster.Sent.Where(sent => sent.Message.Message is JournalReport or JournalReceipt)];

    [Fact]
    public void A_member_with_an_old_image_of_its_journal_forms_no_quorum_with_a_peer_that_can_tell()
    {
        _cluster.Write("before the image");
        _cluster.Write("after the image");
        _cluster.Stop(3);
        _cluster.Write("acknowledged");
        _cluster.Stop(1, 2);
        _cluster[2].LoseWritesFrom("after the image");

        _cluster.Start(2, 3);
        Assert.Equal(StopReason.Outdated, _cluster[2].Stop);
        Assert.Null(_cluster.Leader);

        _cluster.Start(1);
        Assert.Contains("acknowledged", _cluster[3].Applied);
    }

    [Fact]
    public void Late_reports_and_receipts_raise_no_alarm_after_restarts()
    {
        foreach (var command in new[] { "first", "second" })
        {
            _cluster.Write(command);
            _cluster.Stop(2);
            _cluster.Start(2);
        }

        _cluster.Resend(Reports);

        Assert.All([1, 2, 3], id => Assert.Equal(StopReason.None, _cluster[id].Stop));
    }

    [Theory]
    [InlineData(2, StopReason.Outdated)]
    [InlineData(9, StopReason.None)]
    public void A_receipt_for_a_former_member_at_the_same_address_shows_no_loss(ulong member, StopReason expected)
    {
        _cluster.Stop(1, 2, 3);
        _cluster.Start(2);

        Tell(new JournalReceipt(new MemberId(member), Run: 77, Position: 1_000));

        Assert.Equal(expected, _cluster[2].Stop);
    }

    [Fact]
    public void A_copy_that_reports_a_later_position_does_not_stop_the_running_original()
    {
        _cluster.Write("confirmed by the peers");

        Tell(new JournalReceipt(PureCluster.Id(2), Run: 77, Position: 1_000));

        Assert.Equal(StopReason.None, _cluster[2].Stop);
    }

    [Fact]
    public void A_machine_that_is_reverted_with_its_memory_stops()
    {
        _cluster.Write("confirmed by the peers");
        var receipts = Reports.Select(sent => sent.Message.Message).OfType<JournalReceipt>();
        var last = receipts.Last(receipt => receipt.Member == PureCluster.Id(2));

        Tell(last with { Position = last.Position + 1 });

        Assert.Equal(StopReason.Outdated, _cluster[2].Stop);
    }

    [Fact]
    public void An_idle_cluster_stops_reporting_and_writing_but_repeats_its_receipts()
    {
        _cluster.Write("only");
        var before = (Count<JournalReport>(), _cluster[1].Journal.Count, _cluster[2].Journal.Count);
        var receipts = Count<JournalReceipt>();

        _cluster.Run();

        Assert.Equal(before, (Count<JournalReport>(), _cluster[1].Journal.Count, _cluster[2].Journal.Count));
        Assert.True(Count<JournalReceipt>() > receipts);
    }

    [Fact]
    public void A_lost_report_is_repeated_after_the_next_receipt()
    {
        var lost = 0;
        _cluster.Drops = message => message.Message is JournalReport && ++lost <= 6;

        _cluster.Write("only");

        var lastReport = Reports.Last(sent => sent.From == PureCluster.Id(2) && sent.Message.Message is JournalReport);
        var receipts = Reports.Select(sent => sent.Message.Message).OfType<JournalReceipt>();
        Assert.Equal(12, lost);
        Assert.All(receipts.Where(receipt => receipt.Member == PureCluster.Id(2)).TakeLast(2), receipt =>
            Assert.Equal(((JournalReport)lastReport.Message.Message).Current, receipt.Position)
        );
    }

    private int Count<T>() => Reports.Count(sent => sent.Message.Message is T);

    private void Tell(JournalReceipt receipt) =>
        _cluster.Resend([(PureCluster.Id(1), new Outgoing(PureCluster.Id(2), Role.Acceptor, receipt))]);
}
