using PaxosStore.Testing;

namespace PaxosStore.Cluster.Tests.Blackbox;

public class ConfirmationTests
{
    [Theory]
    [InlineData(19, 0)]
    [InlineData(21, 1)]
    public void An_owner_counts_twice_only_if_it_was_confirmed_after_its_successor(long heldAt, int findings)
    {
        string[] log =
        [
            $"{new Confirmation("a", Token: 1, heldAt, AnsweredAt: 30)}",
            $"{new Confirmation("a", Token: 2, HeldAt: 15, AnsweredAt: 20)}",
            $"{new Confirmation("b", Token: 1, HeldAt: 40, AnsweredAt: 40)}",
            "owner a 1 50 5",
        ];

        Assert.Equal(findings, Confirmation.FindTwoOwners(Confirmation.ReadAll(log)).Count());
    }

    [Theory]
    [InlineData(19, 0)]
    [InlineData(21, 1)]
    public void Plain_work_overlaps_only_if_it_goes_on_after_its_successor_has_begun(long lastAt, int findings)
    {
        string[] log =
        [
            $"{new PlainWork("singleton", "old", At: 10)}",
            $"{new PlainWork("singleton", "old", lastAt)}",
            $"{new PlainWork("singleton", "new", At: 20)}",
            $"{new PlainWork("singleton", "new", At: 30)}",
            $"{new PlainWork("daemon", "other", At: 15)}",
            "plain singleton old 50",
        ];

        Assert.Equal(findings, PlainWork.FindOverlaps(PlainWork.ReadAll(log)).Count());
    }
}
