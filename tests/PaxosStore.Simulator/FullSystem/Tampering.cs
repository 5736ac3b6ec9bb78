using System.Buffers.Binary;
using System.Security.Cryptography;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Bugs injected around the state machine and the facade. They exist only in the simulator.</summary>
internal enum FullSystemDefect
{
    None,

    /// <summary>A restarted node serves before it has compared its log with the others.</summary>
    ServesBeforeComparing,

    /// <summary>A new leader sets log time forward.</summary>
    LeasesAgeAtTakeover,

    /// <summary>Leases run on the leader's wall clock.</summary>
    LeasesByWallClock,

    /// <summary>The leader of an idle store does not advance log time.</summary>
    IdleStoreForgetsLeases,

    /// <summary>A node answers a keep-alive by itself, without the log.</summary>
    KeepAliveWithoutLog,

    /// <summary>A keep-alive is answered, but does not renew the lease.</summary>
    KeepAliveChangesNothing,

    /// <summary>Snapshots lack client sessions.</summary>
    SnapshotWithoutSessions,

    /// <summary>Snapshots lack users and roles.</summary>
    SnapshotWithoutAuth,

    /// <summary>One node compacts beyond the requested revision.</summary>
    CompactsAlone,

    /// <summary>Commands lose their caller on the way into the log.</summary>
    CallerForgotten,

    /// <summary>A node checks the permission for a read before it knows the state to read.</summary>
    ReadAuthorizedEarly,

    /// <summary>A watch continues after its user has lost the permission.</summary>
    WatchKeepsPermission,

    /// <summary>A node answers a linearizable read immediately from its own state.</summary>
    ReadWithoutBarrier,

    /// <summary>A request with an unknown outcome is reported as not applied.</summary>
    UnknownReportedAsDenied,

    /// <summary>A retry is treated as a new request.</summary>
    RepeatGetsNewNumber,

    /// <summary>A command that its batch deferred is answered instead of being sent again.</summary>
    DeferredWriteCompletes,

    /// <summary>Watches stay with the old state when a node installs a snapshot.</summary>
    InstallLeavesWatchesBehind,

    /// <summary>A resumed watch starts from the current revision.</summary>
    WatchResumesFromNow,

    /// <summary>A resumed watch repeats its last revision.</summary>
    WatchRepeatsLast,

    /// <summary>A watch drops events that a slow reader has not taken.</summary>
    SlowWatchLoses,

    /// <summary>A batch of events ends within a revision.</summary>
    WatchTearsRevision,

    /// <summary>A watch reports progress ahead of its events.</summary>
    ProgressAhead,

    // ZooKeeper's protocol.

    /// <summary>A connection writes after another has taken its session.</summary>
    MovedSessionWrites,

    /// <summary>A session is resumed with a wrong password.</summary>
    ResumeIgnoresPassword,

    /// <summary>A closed session keeps its ephemeral znodes until it expires.</summary>
    CloseLeavesEphemerals,

    /// <summary>A multi succeeds although one of its version checks fails.</summary>
    MultiSkipsChecks,

    /// <summary>A sequence number is the parent's cversion, not its count of creates.</summary>
    SequenceFromCversion,

    /// <summary>A setData with equal data changes nothing.</summary>
    EqualDataSkipped,

    /// <summary>A znode that is created with null data has empty data.</summary>
    NullDataBecomesEmpty,

    /// <summary>A delete needs no permission on the parent.</summary>
    DeleteIgnoresAcl,

    /// <summary>An empty container is never deleted.</summary>
    ContainerStays,

    /// <summary>The TTL of a znode is cut to whole seconds.</summary>
    TtlInWholeSeconds,

    /// <summary>The deletes of a multi fire in reverse order.</summary>
    MultiFiresOutOfOrder,

    /// <summary>The resume of an ended session opens a new one.</summary>
    ResumeOpensSession,

    /// <summary>A ping is answered, but does not extend its session.</summary>
    PingDoesNotExtend,

    // Consul's API.

    /// <summary>A client acquires a lock during its lock delay.</summary>
    LockGivenInDelay,

    /// <summary>A destroyed session keeps its locks.</summary>
    EndedSessionKeepsLocks,

    /// <summary>A session survives although one of its checks is critical.</summary>
    SessionForgetsChecks,

    /// <summary>A renewal is answered, but does not extend the session.</summary>
    RenewalChangesNothing,

    /// <summary>A plain write releases the lock on its key.</summary>
    WriteTakesLock,

    /// <summary>A write ignores the revision that its client expects.</summary>
    StaleWriteWins,

    /// <summary>The first operation of a transaction is not rolled back when a later one fails.</summary>
    TransactionInParts,

    /// <summary>Transactions write keys without their flags.</summary>
    TransactionLosesFlags,

    /// <summary>A probe result is accepted although the check has changed.</summary>
    LateProbeCounts,

    /// <summary>A probe result is accepted from an expired runner.</summary>
    LapsedRunnerCounts,

    /// <summary>A check's TTL runs from its registration, not from its last pass.</summary>
    PassDoesNotExtend,

    /// <summary>Re-registering a check resets its status.</summary>
    RegistrationForgetsStatus,
}

/// <summary>Injects the bugs that alter data.</summary>
internal static class Tampering
{
    // Tags of records in a snapshot.
    private const byte SessionTag = 6,
        ResultTag = 7,
        EndTag = 10,
        AuthTag = 11,
        UserTag = 12,
        RoleTag = 13,
        TokenTag = 14;

    /// <summary>Returns the batch to apply instead of the original.</summary>
    /// <param name="defect">The injected bug.</param>
    /// <param name="batch">The batch of the log.</param>
    /// <param name="before">The node's state.</param>
    /// <param name="node">Index of the node.</param>
    /// <param name="term">Highest term that the node has seen.</param>
    public static LogBatch WithBatch(FullSystemDefect defect, LogBatch batch, KvView before, int node, ref ulong term)
    {
        var newTerm = batch.Term > term;
        term = Math.Max(term, batch.Term);
        return defect switch
        {
            FullSystemDefect.LeasesAgeAtTakeover when newTerm => batch with
            {
                LogTime = batch.LogTime + TimeSpan.FromMilliseconds(300),
            },
            FullSystemDefect.LeasesByWallClock => batch with
            {
                LogTime = TimeSpan.FromMilliseconds(Math.Max(0, batch.WallClockUnixMs)),
            },
            FullSystemDefect.KeepAliveChangesNothing => With(batch, e =>
                e.Command is LeaseKeepAliveCommand k ? e with { Command = k with { Ids = [] } } : e
            ),
            FullSystemDefect.CallerForgotten => With(batch, e =>
                e with
                {
                    Command = e.Command with { Caller = Caller.Member },
                }
            ),
            FullSystemDefect.RepeatGetsNewNumber => With(batch, e =>
                e.Command is OpenClientSessionCommand
                    ? e
                    : e with
                    {
                        RequestNumber = (batch.Slot * 1_000) + e.RequestNumber,
                        AcknowledgedBelow = 0,
                    }
            ),
            FullSystemDefect.CompactsAlone when node == 0 => With(batch, e =>
                e.Command is CompactCommand c ? e with { Command = c with { Revision = c.Revision + 1 } } : e
            ),
            >= FullSystemDefect.LockGivenInDelay => With(batch, e =>
                e with
                {
                    Command = ConsulTampering.Command(defect, e.Command, before),
                }
            ),
            >= FullSystemDefect.MovedSessionWrites => With(batch, e =>
                e with
                {
                    Command = ZnodeTampering.Command(defect, e.Command, before),
                }
            ),
            _ => batch,
        };
    }

    /// <summary>Returns the results to report instead of the state machine's results.</summary>
    public static IReadOnlyList<AppliedCommand> WithResults(
        FullSystemDefect defect,
        LogBatch asked,
        KvView before,
        IReadOnlyList<AppliedCommand> applied
    ) =>
        defect < FullSystemDefect.LockGivenInDelay
            ? applied
            :
            [
                .. applied.Select(
                    (a, i) =>
                        a with
                        {
                            Result = ConsulTampering.Result(
                                defect,
                                CommandCodec.Decode(asked.Commands[i]).Command,
                                before,
                                a.Result
                            ),
                        }
                ),
            ];

    /// <summary>Returns the results as the facade sees them.</summary>
    public static IReadOnlyList<AppliedCommand> ForFacade(
        FullSystemDefect defect,
        IReadOnlyList<AppliedCommand> applied
    ) =>
        defect == FullSystemDefect.DeferredWriteCompletes
            ? [.. applied.Select(command => command with { IsDeferred = false })]
            : applied;

    private static LogBatch With(LogBatch batch, Func<CommandEnvelope, CommandEnvelope> change) =>
        batch with
        {
            Commands =
            [
                .. batch.Commands.Select(bytes =>
                {
                    var was = CommandCodec.Decode(bytes);
                    var now = change(was);
                    return ReferenceEquals(was, now)
                        ? bytes
                        : CommandCodec.Encode(now.ClientId, now.RequestNumber, now.AcknowledgedBelow, now.Command);
                }),
            ],
        };

    /// <summary>Removes records from a snapshot and corrects its checksum.</summary>
    public static byte[] WithSnapshot(FullSystemDefect defect, byte[] snapshot) =>
        defect switch
        {
            FullSystemDefect.SnapshotWithoutSessions => Without(snapshot, SessionTag, ResultTag),
            FullSystemDefect.SnapshotWithoutAuth => Without(snapshot, AuthTag, UserTag, RoleTag, TokenTag),
            _ => snapshot,
        };

    private static byte[] Without(byte[] snapshot, params byte[] dropped)
    {
        var kept = new List<byte>(snapshot[..KvSnapshotHeader.Length]);
        for (var at = KvSnapshotHeader.Length; at < snapshot.Length; )
        {
            var length = 4 + (int)BinaryPrimitives.ReadUInt32LittleEndian(snapshot.AsSpan(at));
            if (snapshot[at + 4] == EndTag)
            {
                var digest = SHA256.HashData(kept.ToArray());
                kept.AddRange(snapshot.AsSpan(at, 5));
                kept.AddRange(digest);
            }
            else if (!dropped.Contains(snapshot[at + 4]))
            {
                kept.AddRange(snapshot.AsSpan(at, length));
            }

            at += length;
        }

        return [.. kept];
    }
}
