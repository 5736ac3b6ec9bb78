using System.Buffers.Binary;
using System.Security.Cryptography;
using PaxosStore.Kv;

namespace PaxosStore.Simulator.Whole;

/// <summary>
/// Mistakes around the state machine and the client side. They exist only in this world; the product can't switch them
/// on.
/// </summary>
internal enum WholeDefect
{
    None,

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

    /// <summary>One node compacts further than the log says.</summary>
    CompactsAlone,

    /// <summary>Commands lose their caller on the way into the log.</summary>
    CallerForgotten,

    /// <summary>A node checks the permission for a read before it knows the state to read.</summary>
    ReadJudgedEarly,

    /// <summary>A watch continues after its user has lost the permission.</summary>
    WatchKeepsPermission,

    /// <summary>A node answers a linearizable read at once from its own state.</summary>
    ReadWithoutBarrier,

    /// <summary>A client hears that a request of unknown outcome did not happen.</summary>
    UnknownToldAsDenied,

    /// <summary>A repeated request counts as a new one.</summary>
    RepeatGetsNewNumber,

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

    /// <summary>A multi happens though one of its checks has a wrong version.</summary>
    MultiSkipsChecks,

    /// <summary>A sequence number is the parent's cversion, not its count of creates.</summary>
    SequenceFromCversion,

    /// <summary>A setData with equal data changes nothing.</summary>
    EqualDataSkipped,

    /// <summary>A znode that is created with null data has empty data.</summary>
    NullDataBecomesEmpty,

    /// <summary>A delete needs no permission on the parent.</summary>
    DeleteIgnoresAcl,

    /// <summary>A container outlives its last child for ever.</summary>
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

    /// <summary>A client gets a lock that is withheld because a session has ended.</summary>
    LockGivenInDelay,

    /// <summary>A session whose client has ended it keeps its locks.</summary>
    EndedSessionKeepsLocks,

    /// <summary>A session goes on though a check it is bound to is critical.</summary>
    SessionForgetsChecks,

    /// <summary>A renewal is answered, but does not extend the session.</summary>
    RenewalChangesNothing,

    /// <summary>A plain write releases the lock on its key.</summary>
    WriteTakesLock,

    /// <summary>A write ignores the revision that its client expects.</summary>
    StaleWriteWins,

    /// <summary>The first operation of a transaction stays when a later one fails.</summary>
    TransactionInParts,

    /// <summary>Transactions write keys without their flags.</summary>
    TransactionLosesFlags,

    /// <summary>The result of a probe counts though the check was changed meanwhile.</summary>
    LateProbeCounts,

    /// <summary>The result of a probe counts though its server had lost its share of the checks.</summary>
    LapsedRunnerCounts,

    /// <summary>The time of a check runs from its registration, not from the last pass.</summary>
    PassDoesNotExtend,

    /// <summary>A check that is registered again forgets what it said.</summary>
    RegistrationForgetsStatus,
}

/// <summary>Makes the mistakes that change data.</summary>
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

    /// <summary>The batch that a node applies in place of another.</summary>
    /// <param name="defect">The mistake.</param>
    /// <param name="batch">The batch of the log.</param>
    /// <param name="before">The node's state.</param>
    /// <param name="node">Index of the node.</param>
    /// <param name="term">Highest term that the node has seen.</param>
    public static LogBatch WithBatch(WholeDefect defect, LogBatch batch, KvView before, int node, ref ulong term)
    {
        var newTerm = batch.Term > term;
        term = Math.Max(term, batch.Term);
        return defect switch
        {
            WholeDefect.LeasesAgeAtTakeover when newTerm => batch with
            {
                LogTime = batch.LogTime + TimeSpan.FromMilliseconds(300),
            },
            WholeDefect.LeasesByWallClock => batch with
            {
                LogTime = TimeSpan.FromMilliseconds(Math.Max(0, batch.WallClockUnixMs)),
            },
            WholeDefect.KeepAliveChangesNothing => With(batch, e =>
                e.Command is LeaseKeepAliveCommand k ? e with { Command = k with { Ids = [] } } : e
            ),
            WholeDefect.CallerForgotten => With(batch, e =>
                e with
                {
                    Command = e.Command with { Caller = Caller.Node },
                }
            ),
            WholeDefect.RepeatGetsNewNumber => With(batch, e =>
                e.Command is OpenClientSessionCommand
                    ? e
                    : e with
                    {
                        RequestNumber = (batch.Slot * 1_000) + e.RequestNumber,
                        AcknowledgedBelow = 0,
                    }
            ),
            WholeDefect.CompactsAlone when node == 0 => With(batch, e =>
                e.Command is CompactCommand c ? e with { Command = c with { Revision = c.Revision + 1 } } : e
            ),
            >= WholeDefect.LockGivenInDelay => With(batch, e =>
                e with
                {
                    Command = ConsulTampering.Command(defect, e.Command, before),
                }
            ),
            >= WholeDefect.MovedSessionWrites => With(batch, e =>
                e with
                {
                    Command = ZnodeTampering.Command(defect, e.Command, before),
                }
            ),
            _ => batch,
        };
    }

    /// <summary>The answers that a node gives in place of those of its state machine.</summary>
    public static IReadOnlyList<AppliedCommand> WithResults(
        WholeDefect defect,
        LogBatch asked,
        KvView before,
        IReadOnlyList<AppliedCommand> applied
    ) =>
        defect < WholeDefect.LockGivenInDelay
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
    public static byte[] WithSnapshot(WholeDefect defect, byte[] snapshot) =>
        defect switch
        {
            WholeDefect.SnapshotWithoutSessions => Without(snapshot, SessionTag, ResultTag),
            WholeDefect.SnapshotWithoutAuth => Without(snapshot, AuthTag, UserTag, RoleTag, TokenTag),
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
