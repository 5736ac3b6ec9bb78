using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that the lease checker accepts only leases that expire on time and atomically.</summary>
public class LeaseCheckerTests
{
    private const long Second = 1_000_000_000;

    private static readonly Operation[] Good =
    [
        Lease(OperationKind.LeaseGrant, call: 0, revision: 1),
        Attached(1, "a", "v1", revision: 2),
        Attached(2, "b", "v2", revision: 3),
        Lease(OperationKind.LeaseKeepAlive, call: 3, revision: 3),
    ];

    private static readonly LogDump GoodLog = Histories.Log("2 a v1", "3 b v2", "4 a", "4 b");

    [Fact]
    public void A_lease_that_ends_with_all_its_keys_is_accepted() =>
        Assert.Equal("clean", Check(Good, GoodLog, endSeen: 3 + 2 * Second).ToString());

    [Fact]
    public void A_lease_that_expires_early_is_rejected() =>
        AssertRejected("too early", Check(Good, GoodLog, endSeen: 2 * Second));

    [Fact]
    public void A_revoked_lease_may_end_immediately() =>
        Assert.Equal(
            "clean",
            Check([.. Good, Lease(OperationKind.LeaseRevoke, call: 4, revision: 4)], GoodLog, endSeen: 5).ToString()
        );

    [Fact]
    public void A_lease_that_ends_without_one_of_its_keys_is_rejected() =>
        AssertRejected("without [b]", Check(Good, Histories.Log("2 a v1", "3 b v2", "4 a", "5 b"), 9 * Second));

    [Fact]
    public void A_key_attached_to_a_lease_that_ended_is_rejected() =>
        AssertRejected(
            "which ended at 4",
            Check(
                [.. Good, Attached(5, "c", "v3", revision: 5)],
                Histories.Log("2 a v1", "3 b v2", "4 a", "4 b", "5 c v3"),
                9 * Second
            )
        );

    [Fact]
    public void A_lease_that_never_ends_is_rejected() =>
        AssertRejected("never ended", Check(Good, Histories.Log("2 a v1", "3 b v2"), 9 * Second));

    [Fact]
    public void An_acknowledged_revocation_that_comes_late_is_rejected() =>
        AssertRejected(
            "was acknowledged at 3",
            Check([.. Good, Lease(OperationKind.LeaseRevoke, call: 4, revision: 3)], GoodLog, endSeen: 5)
        );

    [Fact]
    public void A_delete_without_a_matching_lease_is_rejected() =>
        AssertRejected(
            "no single lease",
            Check([Histories.Put(0, 1, "a", "v1", 2)], Histories.Log("2 a v1", "3 a"), 9 * Second)
        );

    [Fact]
    public void The_revision_checker_accepts_lease_expiry() =>
        Assert.Equal("clean", RevisionChecker.Check(Good, GoodLog).ToString());

    [Fact]
    public void The_linearizability_checker_accepts_expiry_only_after_the_TTL()
    {
        var gone = 3 + 2 * Second;
        Assert.Equal(
            "clean",
            LinearizabilityChecker.Check([.. Good, Histories.Get(gone, gone + 5, "a", null)]).ToString()
        );
        Assert.Contains(
            "not linearizable",
            LinearizabilityChecker.Check([.. Good, Histories.Get(10, Second, "a", null)]).ToString(),
            StringComparison.Ordinal
        );
    }

    private static Operation Lease(OperationKind kind, long call, long revision) =>
        Histories.Put(call, call, "", "", revision) with
        {
            Kind = kind,
            Value = null,
            Lease = 7,
            Ttl = 2,
            Succeeded = true,
        };

    private static Operation Attached(long call, string key, string value, long revision) =>
        Histories.Put(call, call, key, value, revision) with
        {
            Lease = 7,
        };

    private static Verdict Check(Operation[] operations, LogDump log, long endSeen) =>
        LeaseChecker.Check(operations, log, new Dictionary<long, long> { [4] = endSeen }, allEnded: true);

    private static void AssertRejected(string because, Verdict verdict) =>
        Assert.Contains(verdict.Violations, v => v.Contains(because, StringComparison.Ordinal));
}
