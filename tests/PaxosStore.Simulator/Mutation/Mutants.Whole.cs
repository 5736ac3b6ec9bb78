using PaxosStore.Simulator.Whole;

namespace PaxosStore.Simulator;

/// <summary>Mutants of the whole store: bugs around the state machine.</summary>
internal sealed partial record Mutant
{
    /// <summary>Gets whether the mutant requires a whole-store run.</summary>
    public bool IsWhole => Defects.Whole != WholeDefect.None;

    private static Mutant[] OfWholeStore =>
        [
            Whole(
                "read-without-barrier",
                8,
                "a linearizable read is answered from what the node has applied",
                WholeDefect.ReadWithoutBarrier
            ),
            Whole(
                "keep-alive-without-log",
                11,
                "a keep-alive is answered without the log",
                WholeDefect.KeepAliveWithoutLog
            ),
            Whole(
                "leases-age-at-takeover",
                12,
                "key leases lose time when the leader changes",
                WholeDefect.LeasesAgeAtTakeover
            ),
            Whole(
                "idle-store-forgets-leases",
                12,
                "on an idle store key leases do not end",
                WholeDefect.IdleStoreForgetsLeases
            ),
            Whole(
                "keep-alive-changes-nothing",
                12,
                "a keep-alive is applied without effect",
                WholeDefect.KeepAliveChangesNothing
            ),
            Whole(
                "snapshot-loses-sessions",
                16,
                "a snapshot of the store omits client sessions",
                WholeDefect.SnapshotWithoutSessions
            ),
            Whole(
                "install-leaves-watches",
                17,
                "watches stay with the state that a snapshot replaced",
                WholeDefect.InstallLeavesWatchesBehind
            ),
            Whole(
                "slow-watch-loses",
                18,
                "a watch drops events that a slow reader has not taken",
                WholeDefect.SlowWatchLoses
            ),
            Whole(
                "watch-resumes-from-now",
                18,
                "a resumed watch starts from the current revision",
                WholeDefect.WatchResumesFromNow
            ),
            Whole("watch-repeats-last", 20, "a resumed watch repeats its last revision", WholeDefect.WatchRepeatsLast),
            Whole(
                "watch-tears-revision",
                20,
                "a batch of events ends within a revision",
                WholeDefect.WatchTearsRevision
            ),
            Whole("progress-ahead", 21, "a watch reports progress ahead of its events", WholeDefect.ProgressAhead),
            Whole("compacts-alone", 23, "one node compacts further than the log says", WholeDefect.CompactsAlone),
            Whole(
                "unknown-told-as-denied",
                33,
                "a request with an unknown outcome is reported as not applied",
                WholeDefect.UnknownToldAsDenied
            ),
            Whole(
                "repeat-gets-new-number",
                33,
                "a repeated request is applied under a new number",
                WholeDefect.RepeatGetsNewNumber
            ),
            Whole(
                "caller-forgotten",
                45,
                "commands are applied without a check of their caller",
                WholeDefect.CallerForgotten
            ),
            Whole(
                "read-judged-early",
                45,
                "the permission for a read is checked before its state is known",
                WholeDefect.ReadJudgedEarly
            ),
            Whole(
                "watch-keeps-permission",
                45,
                "a watch continues after its user has lost the permission",
                WholeDefect.WatchKeepsPermission
            ),
            Whole("snapshot-loses-users", 45, "a snapshot omits users and roles", WholeDefect.SnapshotWithoutAuth),
            Whole("leases-by-wall-clock", 55, "key leases end by the wall clock", WholeDefect.LeasesByWallClock),
            Whole("lock-given-in-delay", 56, "a lock is granted during its lock delay", WholeDefect.LockGivenInDelay),
            Whole(
                "ended-session-keeps-locks",
                56,
                "a session that its client has ended keeps its locks",
                WholeDefect.EndedSessionKeepsLocks
            ),
            Whole(
                "renewal-changes-nothing",
                56,
                "a renewal does not extend a session",
                WholeDefect.RenewalChangesNothing
            ),
            Whole("write-takes-lock", 56, "a plain write releases the lock on its key", WholeDefect.WriteTakesLock),
            Whole(
                "stale-write-wins",
                56,
                "a write ignores the revision that its client expects",
                WholeDefect.StaleWriteWins
            ),
            Whole(
                "transaction-in-parts",
                56,
                "a failed transaction leaves its first change",
                WholeDefect.TransactionInParts
            ),
            Whole(
                "pass-does-not-extend",
                56,
                "the time of a check runs from its registration, not from the last pass",
                WholeDefect.PassDoesNotExtend
            ),
            Whole(
                "session-forgets-checks",
                57,
                "a session survives although its check is critical",
                WholeDefect.SessionForgetsChecks
            ),
            Whole(
                "late-probe-counts",
                58,
                "the result of a probe is accepted although the check was changed meanwhile",
                WholeDefect.LateProbeCounts
            ),
            Whole(
                "lapsed-runner-counts",
                58,
                "the result of a probe is accepted although its server had lost its share of the checks",
                WholeDefect.LapsedRunnerCounts
            ),
            Whole(
                "registration-forgets-status",
                59,
                "a check that is registered again loses its status",
                WholeDefect.RegistrationForgetsStatus
            ),
            Whole(
                "transaction-loses-flags",
                60,
                "a transaction writes keys without their flags",
                WholeDefect.TransactionLosesFlags
            ),
            Whole(
                "moved-session-writes",
                70,
                "a connection writes after another has taken its session",
                WholeDefect.MovedSessionWrites
            ),
            Whole(
                "resume-ignores-password",
                70,
                "a session is resumed with a wrong password",
                WholeDefect.ResumeIgnoresPassword
            ),
            Whole(
                "close-leaves-ephemerals",
                70,
                "a closed session keeps its ephemeral znodes until it expires",
                WholeDefect.CloseLeavesEphemerals
            ),
            Whole(
                "multi-skips-checks",
                70,
                "a multi succeeds although one of its checks has a wrong version",
                WholeDefect.MultiSkipsChecks
            ),
            Whole(
                "sequence-from-cversion",
                70,
                "a sequence number is the parent's cversion, not its count of creates",
                WholeDefect.SequenceFromCversion
            ),
            Whole("equal-data-skipped", 70, "a setData with equal data changes nothing", WholeDefect.EqualDataSkipped),
            Whole(
                "null-data-becomes-empty",
                70,
                "a znode that is created with null data has empty data",
                WholeDefect.NullDataBecomesEmpty
            ),
            Whole("delete-ignores-acl", 70, "a delete needs no permission on the parent", WholeDefect.DeleteIgnoresAcl),
            Whole("container-stays", 70, "a container outlives its last child forever", WholeDefect.ContainerStays),
            Whole(
                "ttl-in-whole-seconds",
                70,
                "the TTL of a znode is cut to whole seconds",
                WholeDefect.TtlInWholeSeconds
            ),
            Whole(
                "multi-fires-out-of-order",
                70,
                "the deletes of a multi fire in reverse order",
                WholeDefect.MultiFiresOutOfOrder
            ),
            Whole(
                "resume-opens-session",
                71,
                "the resume of an ended session opens a new one",
                WholeDefect.ResumeOpensSession
            ),
            Whole(
                "ping-does-not-extend",
                72,
                "a ping is answered, but does not extend its session",
                WholeDefect.PingDoesNotExtend
            ),
        ];

    private static Mutant Whole(string name, int row, string what, WholeDefect defect) =>
        new(name, row, what, new Defects { Whole = defect });
}
