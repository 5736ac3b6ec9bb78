using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that the revision checker accepts correct histories and rejects each kind of violation.</summary>
public class RevisionCheckerTests
{
    private static readonly Operation[] Good =
    [
        Histories.Put(0, 1, "a", "v1", revision: 2),
        Histories.Get(2, 3, "a", "v1", revision: 2),
        Histories.Cas(4, 5, "a", "v1", "v2", revision: 3),
        Histories.CasRefused(6, 7, "a", "v1", "v3", seen: "v2", revision: 3),
        Histories.Delete(8, 9, "a", "d1", seen: "v2", revision: 4),
        Histories.Get(10, 11, "a", null, revision: 4),
        Histories.Unknown(OperationKind.Put, 12, "a", "v4"),
        Histories.Unknown(OperationKind.Put, 12, "a", "v5"),
        Histories.Get(14, 15, "a", "v4", revision: 5),
    ];

    private static readonly LogDump GoodLog = Histories.Log("2 a v1", "3 a v2", "4 a", "4 a#deleted d1", "5 a v4");

    [Fact]
    public void A_correct_history_is_accepted() => Assert.Equal([], RevisionChecker.Check(Good, GoodLog).Violations);

    [Fact]
    public void A_lost_acknowledged_write_is_rejected() =>
        AssertRejected(
            "lost acknowledged write",
            Good,
            Histories.Log("2 a v1", "3 a v2", "4 a", "4 a#deleted d1"),
            [Histories.Put(12, 13, "a", "v9", revision: 4)]
        );

    [Fact]
    public void A_lost_write_whose_revision_was_reused_is_rejected() =>
        AssertRejected(
            "lost acknowledged write",
            [],
            Histories.Log("2 a v1"),
            [Histories.Put(0, 1, "a", "v1", revision: 2), Histories.Put(0, 1, "a", "v2", revision: 2)]
        );

    [Fact]
    public void A_stale_read_is_rejected() =>
        AssertRejected("stale read", Good, GoodLog, [Histories.Get(16, 17, "a", "v1", revision: 2)]);

    [Fact]
    public void A_read_that_does_not_fit_its_revision_is_rejected() =>
        AssertRejected("the log holds v4", Good, GoodLog, [Histories.Get(16, 17, "a", "v1", revision: 5)]);

    [Fact]
    public void A_write_applied_twice_is_rejected() =>
        AssertRejected(
            "duplicate apply",
            Good,
            Histories.Log("2 a v1", "3 a v2", "4 a", "4 a#deleted d1", "5 a v4", "6 a v4"),
            []
        );

    [Fact]
    public void A_write_with_a_lower_revision_than_an_earlier_write_is_rejected() =>
        AssertRejected(
            "not monotone in real time",
            [],
            Histories.Log("2 a v1", "3 b v2"),
            [Histories.Put(0, 1, "b", "v2", revision: 3), Histories.Put(2, 3, "a", "v1", revision: 2)]
        );

    [Fact]
    public void An_unknown_write_that_took_effect_before_it_was_called_is_rejected() =>
        AssertRejected(
            "not monotone in real time",
            [],
            Histories.Log("2 a v1", "3 b v2"),
            [Histories.Put(0, 1, "b", "v2", revision: 3), Histories.Unknown(OperationKind.Put, 2, "a", "v1")]
        );

    [Fact]
    public void A_failed_write_that_appears_in_the_log_is_rejected() =>
        AssertRejected(
            "did not happen",
            [],
            Histories.Log("2 a v1"),
            [Histories.Unknown(OperationKind.Put, 0, "a", "v1") with { Outcome = Outcome.Fail }]
        );

    [Fact]
    public void A_refused_comparison_that_wrote_is_rejected() =>
        AssertRejected(
            "changed nothing",
            [],
            Histories.Log("2 a v1", "3 a v2"),
            [Histories.Put(0, 1, "a", "v1", 2), Histories.CasRefused(0, 9, "a", null, "v2", "v1", 2)]
        );

    [Fact]
    public void A_successful_comparison_with_a_different_value_is_rejected() =>
        AssertRejected(
            "compared with v7",
            [],
            Histories.Log("2 a v1", "3 a v2"),
            [Histories.Put(0, 1, "a", "v1", 2), Histories.Cas(2, 3, "a", "v7", "v2", 3)]
        );

    [Fact]
    public void An_unknown_comparison_that_wrote_over_another_value_is_rejected() =>
        AssertRejected(
            "with an unknown outcome",
            [],
            Histories.Log("2 a v1", "3 a v2"),
            [
                Histories.Put(0, 1, "a", "v1", 2),
                Histories.Unknown(OperationKind.CompareAndSet, 2, "a", "v2") with
                {
                    Expected = "v7",
                },
            ]
        );

    [Fact]
    public void A_change_without_a_matching_operation_is_rejected() =>
        AssertRejected("no operation matches", [], Histories.Log("2 a v1"), []);

    [Fact]
    public void A_gap_in_the_revisions_is_rejected() =>
        AssertRejected(
            "follows 2",
            [],
            Histories.Log("2 a v1", "4 a v2"),
            [Histories.Put(0, 1, "a", "v1", 2), Histories.Put(2, 3, "a", "v2", 4)]
        );

    [Fact]
    public void A_torn_transaction_is_rejected() =>
        AssertRejected(
            "lost acknowledged write",
            [Histories.Put(0, 1, "a", "v1", 2)],
            Histories.Log("2 a v1", "3 a#deleted d1"),
            [Histories.Delete(2, 3, "a", "d1", "v1", 3)]
        );

    private static void AssertRejected(string because, Operation[] operations, LogDump log, Operation[] more) =>
        Assert.Contains(RevisionChecker.Check([.. operations, .. more], log).Violations, v =>
            v.Contains(because, StringComparison.Ordinal)
        );
}
