using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Blackbox.Faults;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using static PaxosStore.Cluster.Tests.Checkers.Histories;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that the checkers expect the whole effect of a restore, and excuse nothing else.</summary>
public class RestoreCheckerTests
{
    private static readonly SeenEvent Saved = new(2, "a", "v1", Previous: null, CreateRevision: 2, Version: 1);
    private static readonly Backup Backup = new(Revision: 2, [Saved], new Dictionary<string, string>());
    private static readonly Restore Restore = new(Call: 20, Return: 30, Revision: 100, Backup);

    // No watcher saw revision 5.
    private static readonly LogDump Recorded = Log("2 a v1", "3 a v2", "4 b v3", "101 c v5") with { Restore = Restore };

    private static readonly Operation[] Writes =
    [
        Put(0, 1, "a", "v1", revision: 2),
        Put(4, 5, "a", "v2", revision: 3),
        Put(8, 9, "b", "v3", revision: 4),
        Put(12, 13, "b", "v4", revision: 5),
        Put(50, 51, "c", "v5", revision: 101),
    ];

    [Theory]
    [InlineData(40, "a", "v1", 100, "")]
    [InlineData(40, "b", null, 100, "")]
    [InlineData(25, "a", "v1", 100, "")]
    [InlineData(25, "b", "v4", 5, "")]
    [InlineData(40, "a", "v2", 100, "witness search")]
    [InlineData(40, "b", "v4", 100, "witness search")]
    [InlineData(40, "a", "v2", 5, "witness search")]
    [InlineData(15, "a", "v1", 100, "witness search")]
    [InlineData(15, "b", "v3", 5, "search")]
    public void Reads_see_the_backup_from_one_point_within_the_call_on(
        long call,
        string key,
        string? seen,
        long revision,
        string checkers
    ) => Assert.Equal(checkers, Rejecting(Recorded, Get(call, call + 1, key, seen, revision)));

    [Fact]
    public void A_restore_is_atomic() =>
        Assert.Equal("witness", Rejecting(Recorded, Get(22, 23, "a", "v1", 100), Get(24, 25, "b", "v4", 5)));

    [Theory]
    [InlineData(6, "witness")]
    [InlineData(15, "")]
    [InlineData(40, "witness")]
    public void Only_the_last_writes_before_a_restore_may_be_missing_from_the_log(long call, string checkers) =>
        Assert.Equal(checkers, Rejecting(Recorded, Put(call, call + 1, "d", "v6") with { Api = ClientKind.Consul }));

    [Fact]
    public void The_backup_must_hold_the_state_at_its_revision()
    {
        LogDump With(Backup backup) => Recorded with { Restore = Restore with { Backup = backup } };
        var znode = Put(0, 0, "/z", "z1", revision: 1) with { Api = ClientKind.ZooKeeper };

        Assert.Equal("witness", Rejecting(With(Backup with { Keys = [] })));
        Assert.Equal("witness", Rejecting(With(Backup with { Keys = [Saved with { Version = 2 }] })));
        Assert.Contains(
            "backup: /z",
            RevisionChecker.Check([.. Writes, znode], Recorded).ToString(),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(ClientKind.DotNet, 25, OperationKind.Get)]
    [InlineData(ClientKind.DotNet, 40, OperationKind.CompareAndSet)]
    [InlineData(ClientKind.Etcd, 25, OperationKind.CompareAndSet)]
    public void Only_a_restore_explains_the_expected_value_after_a_refusal(
        ClientKind api,
        long call,
        OperationKind kind
    ) =>
        Assert.Equal(
            kind,
            Restore.Interpret(CasRefused(call, call + 1, "a", "v1", "v7", "v1") with { Api = api }).Kind
        );

    [Fact]
    public void The_watchers_must_confirm_the_report_of_the_command()
    {
        var call = new RestoreCall(Restore.Call, Restore.Return, HasSucceeded: true, Backup);

        Assert.Null(RunRecording.CheckOutcome(call, Restore));
        Assert.Null(RunRecording.CheckOutcome(call with { HasSucceeded = false }, restore: null));
        Assert.NotNull(RunRecording.CheckOutcome(call, restore: null));
        Assert.NotNull(RunRecording.CheckOutcome(call, Restore with { Return = 10 }));
    }

    [Fact]
    public void A_watch_must_be_canceled_by_a_restore()
    {
        WatchReply unseen = new(14, WatchReplyKind.Events, 5, [new(5, "b", "v4", null, 4, 2)]);
        WatchReply canceled = new(30, WatchReplyKind.Canceled, 100, [], CompactRevision: 100);
        WatchReply next = new(52, WatchReplyKind.Events, 101, [new(101, "c", "v5", null, 101, 1)]);
        static WatchStream From(long start, params WatchReply[] replies) =>
            new("n1", start, 0) { Replies = [.. replies] };
        static bool IsClean(params WatchStream[] streams) =>
            WatchChecker.Check([new Subscription(0, "") { Streams = [.. streams] }], Recorded).IsClean;

        Assert.True(IsClean(From(5, unseen, canceled), From(100, next)));
        Assert.False(IsClean(From(5, unseen, next)));
        Assert.False(IsClean(From(5, canceled with { Time = 15 })));
    }

    [Theory]
    [InlineData(true, true, "")]
    [InlineData(true, false, "lease 7 lost b in the restore")]
    [InlineData(false, true, "the restore kept")]
    public void A_restore_keeps_exactly_the_keys_of_leases(bool hasLease, bool isKept, string violation)
    {
        var grant = Get(6, 7, "", null, 3) with
        {
            Kind = OperationKind.LeaseGrant,
            Lease = 7,
            Succeeded = true,
            Ttl = 1,
        };
        var put = Writes[2] with { Lease = hasLease ? 7 : 0 };
        var log = Recorded with { Restore = Restore with { Kept = isKept ? [new(4, "b", "v3", null, 4, 1)] : [] } };

        var verdict = LeaseChecker.Check([grant, put], log, new Dictionary<long, long>(), allEnded: false);

        Assert.Equal(violation == "", verdict.IsClean);
        Assert.All(verdict.Violations, found => Assert.StartsWith(violation, found, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(99, true, "")]
    [InlineData(99, false, "lease -8 never ended")]
    [InlineData(2, true, "the restore kept")]
    public void A_key_that_expires_returns_as_a_new_write_and_ends(long revision, bool ends, string violation)
    {
        var put = Writes[0] with { Lease = 7 };
        var restore = Restore with
        {
            Backup = Backup with { Keys = [], Expiring = [Saved] },
            Kept = [Saved with { Revision = revision, CreateRevision = revision }],
        };
        var log = Log("2 a v1", "3 a v2") with { Restore = restore };
        log = ends ? log with { Changes = [.. log.Changes, new KeyChange(101, "a", null)] } : log;

        var verdict = LeaseChecker.Check([put], log, new Dictionary<long, long>(), allEnded: true);

        Assert.Equal(violation == "", verdict.IsClean);
        Assert.StartsWith(violation, verdict.Violations.FirstOrDefault(""), StringComparison.Ordinal);
    }

    /// <summary>Returns the names of the checkers that reject the history.</summary>
    private static string Rejecting(LogDump log, params Operation[] more)
    {
        Operation[] history = [.. Writes, .. more];
        var witness = RevisionChecker.Check(history, log).IsClean ? "" : "witness";
        var search = LinearizabilityChecker.Check(history, log.Restore).IsClean ? "" : "search";
        return $"{witness} {search}".Trim();
    }
}
