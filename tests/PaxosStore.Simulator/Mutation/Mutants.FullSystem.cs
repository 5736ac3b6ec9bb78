using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator;

/// <summary>Mutants of the whole store: bugs around the state machine.</summary>
internal sealed partial record Mutant
{
    /// <summary>Gets whether the mutant requires a whole-store run.</summary>
    public bool IsFullSystem =>
        Defects.SystemDefect != FullSystemDefect.None
        || Defects.Files != FileDefect.None
        || Defects.QuotaReservesNothing;

    private static Mutant[] OfWholeStore =>
        [
            CreateFullSystemMutant(
                "read-without-barrier",
                8,
                "a linearizable read is answered from what the node has applied",
                FullSystemDefect.ReadWithoutBarrier
            ),
            CreateFullSystemMutant(
                "serves-before-comparing",
                14,
                "a restarted node serves before it has compared its log with the others",
                FullSystemDefect.ServesBeforeComparing
            ),
            CreateFullSystemMutant(
                "keep-alive-without-log",
                11,
                "a keep-alive is answered without the log",
                FullSystemDefect.KeepAliveWithoutLog
            ),
            CreateFullSystemMutant(
                "leases-age-at-takeover",
                12,
                "key leases lose time when the leader changes",
                FullSystemDefect.LeasesAgeAtTakeover
            ),
            CreateFullSystemMutant(
                "idle-store-forgets-leases",
                12,
                "on an idle store key leases do not end",
                FullSystemDefect.IdleStoreForgetsLeases
            ),
            CreateFullSystemMutant(
                "keep-alive-changes-nothing",
                12,
                "a keep-alive is applied without effect",
                FullSystemDefect.KeepAliveChangesNothing
            ),
            CreateFullSystemMutant(
                "snapshot-loses-sessions",
                16,
                "a snapshot of the store omits client sessions",
                FullSystemDefect.SnapshotWithoutSessions
            ),
            CreateFullSystemMutant(
                "install-leaves-watches",
                17,
                "watches stay with the state that a snapshot replaced",
                FullSystemDefect.InstallLeavesWatchesBehind
            ),
            CreateFullSystemMutant(
                "slow-watch-loses",
                18,
                "a watch drops events that a slow reader has not taken",
                FullSystemDefect.SlowWatchLoses
            ),
            CreateFullSystemMutant(
                "watch-resumes-from-now",
                18,
                "a resumed watch starts from the current revision",
                FullSystemDefect.WatchResumesFromNow
            ),
            CreateFullSystemMutant(
                "watch-repeats-last",
                20,
                "a resumed watch repeats its last revision",
                FullSystemDefect.WatchRepeatsLast
            ),
            CreateFullSystemMutant(
                "watch-tears-revision",
                20,
                "a batch of events ends within a revision",
                FullSystemDefect.WatchTearsRevision
            ),
            CreateFullSystemMutant(
                "progress-ahead",
                21,
                "a watch reports progress ahead of its events",
                FullSystemDefect.ProgressAhead
            ),
            CreateFullSystemMutant(
                "compacts-alone",
                23,
                "one node compacts further than the log says",
                FullSystemDefect.CompactsAlone
            ),
            CreateFullSystemMutant(
                "unknown-told-as-denied",
                33,
                "a request with an unknown outcome is reported as not applied",
                FullSystemDefect.UnknownReportedAsDenied
            ),
            CreateFullSystemMutant(
                "deferred-write-completes",
                33,
                "a command that its batch deferred is answered instead of being sent again",
                FullSystemDefect.DeferredWriteCompletes
            ),
            CreateFullSystemMutant(
                "repeat-gets-new-number",
                33,
                "a repeated request is applied under a new number",
                FullSystemDefect.RepeatGetsNewNumber
            ),
            CreateFullSystemMutant(
                "caller-forgotten",
                45,
                "commands are applied without a check of their caller",
                FullSystemDefect.CallerForgotten
            ),
            CreateFullSystemMutant(
                "read-judged-early",
                45,
                "the permission for a read is checked before its state is known",
                FullSystemDefect.ReadAuthorizedEarly
            ),
            CreateFullSystemMutant(
                "watch-keeps-permission",
                45,
                "a watch continues after its user has lost the permission",
                FullSystemDefect.WatchKeepsPermission
            ),
            CreateFullSystemMutant(
                "snapshot-loses-users",
                45,
                "a snapshot omits users and roles",
                FullSystemDefect.SnapshotWithoutAuth
            ),
            CreateFullSystemMutant(
                "leases-by-wall-clock",
                55,
                "key leases end by the wall clock",
                FullSystemDefect.LeasesByWallClock
            ),
            CreateFullSystemMutant(
                "lock-given-in-delay",
                56,
                "a lock is granted during its lock delay",
                FullSystemDefect.LockGivenInDelay
            ),
            CreateFullSystemMutant(
                "ended-session-keeps-locks",
                56,
                "a session that its client has ended keeps its locks",
                FullSystemDefect.EndedSessionKeepsLocks
            ),
            CreateFullSystemMutant(
                "renewal-changes-nothing",
                56,
                "a renewal does not extend a session",
                FullSystemDefect.RenewalChangesNothing
            ),
            CreateFullSystemMutant(
                "write-takes-lock",
                56,
                "a plain write releases the lock on its key",
                FullSystemDefect.WriteTakesLock
            ),
            CreateFullSystemMutant(
                "stale-write-wins",
                56,
                "a write ignores the revision that its client expects",
                FullSystemDefect.StaleWriteWins
            ),
            CreateFullSystemMutant(
                "transaction-in-parts",
                56,
                "a failed transaction leaves its first change",
                FullSystemDefect.TransactionInParts
            ),
            CreateFullSystemMutant(
                "pass-does-not-extend",
                56,
                "the time of a check runs from its registration, not from the last pass",
                FullSystemDefect.PassDoesNotExtend
            ),
            CreateFullSystemMutant(
                "session-forgets-checks",
                57,
                "a session survives although its check is critical",
                FullSystemDefect.SessionForgetsChecks
            ),
            CreateFullSystemMutant(
                "late-probe-counts",
                58,
                "the result of a probe is accepted although the check was changed meanwhile",
                FullSystemDefect.LateProbeCounts
            ),
            CreateFullSystemMutant(
                "lapsed-runner-counts",
                58,
                "the result of a probe is accepted although its server had lost its share of the checks",
                FullSystemDefect.LapsedRunnerCounts
            ),
            CreateFullSystemMutant(
                "registration-forgets-status",
                59,
                "a check that is registered again loses its status",
                FullSystemDefect.RegistrationForgetsStatus
            ),
            CreateFullSystemMutant(
                "transaction-loses-flags",
                60,
                "a transaction writes keys without their flags",
                FullSystemDefect.TransactionLosesFlags
            ),
            CreateFullSystemMutant(
                "moved-session-writes",
                70,
                "a connection writes after another has taken its session",
                FullSystemDefect.MovedSessionWrites
            ),
            CreateFullSystemMutant(
                "resume-ignores-password",
                70,
                "a session is resumed with a wrong password",
                FullSystemDefect.ResumeIgnoresPassword
            ),
            CreateFullSystemMutant(
                "close-leaves-ephemerals",
                70,
                "a closed session keeps its ephemeral znodes until it expires",
                FullSystemDefect.CloseLeavesEphemerals
            ),
            CreateFullSystemMutant(
                "multi-skips-checks",
                70,
                "a multi succeeds although one of its checks has a wrong version",
                FullSystemDefect.MultiSkipsChecks
            ),
            CreateFullSystemMutant(
                "sequence-from-cversion",
                70,
                "a sequence number is the parent's cversion, not its count of creates",
                FullSystemDefect.SequenceFromCversion
            ),
            CreateFullSystemMutant(
                "equal-data-skipped",
                70,
                "a setData with equal data changes nothing",
                FullSystemDefect.EqualDataSkipped
            ),
            CreateFullSystemMutant(
                "null-data-becomes-empty",
                70,
                "a znode that is created with null data has empty data",
                FullSystemDefect.NullDataBecomesEmpty
            ),
            CreateFullSystemMutant(
                "delete-ignores-acl",
                70,
                "a delete needs no permission on the parent",
                FullSystemDefect.DeleteIgnoresAcl
            ),
            CreateFullSystemMutant(
                "container-stays",
                70,
                "a container outlives its last child forever",
                FullSystemDefect.ContainerStays
            ),
            CreateFullSystemMutant(
                "ttl-in-whole-seconds",
                70,
                "the TTL of a znode is cut to whole seconds",
                FullSystemDefect.TtlInWholeSeconds
            ),
            CreateFullSystemMutant(
                "multi-fires-out-of-order",
                70,
                "the deletes of a multi fire in reverse order",
                FullSystemDefect.MultiFiresOutOfOrder
            ),
            CreateFullSystemMutant(
                "resume-opens-session",
                71,
                "the resume of an ended session opens a new one",
                FullSystemDefect.ResumeOpensSession
            ),
            CreateFullSystemMutant(
                "ping-does-not-extend",
                72,
                "a ping is answered, but does not extend its session",
                FullSystemDefect.PingDoesNotExtend
            ),
            new(
                "quota-reserves-nothing",
                5,
                "a write within its quota is refused because others have filled the store",
                new Defects { QuotaReservesNothing = true }
            ),
        ];

    private static Mutant CreateFullSystemMutant(string name, int row, string what, FullSystemDefect defect) =>
        new(name, row, what, new Defects { SystemDefect = defect });
}
