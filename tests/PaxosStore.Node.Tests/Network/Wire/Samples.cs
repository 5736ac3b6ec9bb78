using PaxosStore.Consensus;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>One sample of every message and every stored record.</summary>
internal static class Samples
{
    private static readonly Ballot Ballot = new(3, new MemberId(0x1122));
    private static readonly Ballot Promised = new(4, new MemberId(0x3344));
    private static readonly Value Value = new(
        new Ballot(3, default),
        TimeSpan.FromTicks(70),
        1_700_000_000_000,
        [new byte[] { 1, 2 }, new byte[] { 3 }]
    );

    private static readonly Configuration Configuration = new(
        4,
        64,
        [
            new Member(new MemberId(0x1122), MemberKind.Voter, "http://a:1"),
            new Member(new MemberId(0x3344), MemberKind.Candidate, "http://b:2"),
        ],
        0x77
    );
    private static readonly LogBase Base = new(
        new Slot(8),
        new LogClock(TimeSpan.FromTicks(70)),
        [new EffectiveConfiguration(new Slot(5), Configuration)]
    );
    private static readonly Value Change = new(
        new Ballot(3, default),
        TimeSpan.FromTicks(70),
        1_700_000_000_000,
        [],
        Configuration
    );

    public static IEnumerable<(string Name, object Message)> All =>
        Messages
            .Select(m => (m.GetType().Name, m))
            .Concat(LaterMessages)
            .Select(m => (m.Item1, (object)new PeerMessage(0xAB, new MemberId(0xCD), m.Item2)))
            .Concat(
                FirstRecords
                    .Select(r => (r.GetType().Name, r))
                    .Concat(LaterRecords)
                    .Select(r => (r.Item1, (object)new JournalBatch([r.Item2])))
            )
            .Append(("Probe+SenderUrl", new PeerMessage(0xAB, new MemberId(0xCD), new Probe(4)) { SenderUrl = "a" }))
            .Append(("JournalBatch", new JournalBatch([.. FirstRecords])))
            .Concat(Joining);

    public static IEnumerable<JournalRecord> Records => FirstRecords.Concat(LaterRecords.Select(r => r.Record));

    // Records in the format of version 0.1, without the fields that were added later.
    private static IEnumerable<JournalRecord> FirstRecords =>
        [
            new PromiseRecord(Ballot),
            new AcceptRecord(new Slot(9), Ballot, Value),
            new LearnRecord(new Slot(9), Value),
            new ChosenRecord(new Slot(8)),
            new IdentityRecord(0xAB, 0xCD, "node-1"),
        ];

    private static IEnumerable<(string Name, JournalRecord Record)> LaterRecords =>
        [
            ("AcceptRecord+Next", new AcceptRecord(new Slot(9), Ballot, Change)),
            ("IdentityRecord+Directory", new IdentityRecord(0xAB, 0xCD, "node-1", 0xEF, 0x12)),
            ("BaseRecord", new BaseRecord(Base, Promised, new Slot(9))),
            ("PeerPositionRecord", new PeerPositionRecord(new MemberId(0x33), 4, 9)),
        ];

    private static IEnumerable<Message> Messages =>
        [
            new Prepare(Ballot, new Slot(7)),
            new Promise(
                Ballot,
                new Slot(8),
                new Slot(9),
                Slot.End,
                [new AcceptedEntry(new Slot(9), Ballot, Value)],
                []
            ),
            new PrepareRejected(Ballot, Promised),
            new Accept(
                Ballot,
                new Slot(9),
                [Value, new Value(new Ballot(3, default), TimeSpan.FromTicks(71), 1_700_000_000_001, [])],
                new Slot(8)
            ),
            new Accepted(Ballot, new Slot(9), 2),
            new AcceptRejected(Ballot, Promised),
            new Confirm(Ballot, 12, new Slot(8)),
            new Confirmed(Ballot, 12, Slot.Zero),
            new ConfirmRejected(Ballot, Promised),
            new ChosenUpTo(Ballot, new Slot(8)),
            new Probe(4),
            new ProbeAnswer(4, true, 3),
            new Fetch(new Slot(9), Count: 3),
            new Ping(TimeSpan.FromTicks(7), Role.Learner),
            new Pong(TimeSpan.FromTicks(7), Role.Learner),
            new ProposeQuery(6),
            new ProposeStatus(6, IsReceived: true),
            new Entries(new Slot(9), [Value], new Slot(9)),
            new Propose(6, [new byte[] { 1, 2 }]),
            new ProposeRejected(6, Rejection.Overloaded),
            new ReadBarrierRequest(7, Ballot),
            new ReadBarrier(7, new Slot(8)),
            new ReadBarrierRejected(7, Rejection.Overloaded),
        ];

    private static IEnumerable<(string Name, Message Message)> LaterMessages =>
        [
            (
                "Promise+ActiveConfigurations",
                new Promise(Ballot, new Slot(8), new Slot(9), Slot.End, [], Base.Configurations)
            ),
            ("Entries+Leader", new Entries(new Slot(9), [Value with { Ballot = Ballot }], new Slot(9))),
            (
                "SnapshotPiece+Run",
                new SnapshotPiece(
                    Base with
                    {
                        Clock = new LogClock(TimeSpan.FromTicks(70), Ballot, TimeSpan.Zero),
                    },
                    1,
                    0,
                    default,
                    default
                )
            ),
            ("Accept+Next", new Accept(Ballot, new Slot(9), [Change], new Slot(8))),
            ("Accept+NotifyLearners", new Accept(Ballot, new Slot(9), [Change], new Slot(8), NotifyLearners: true)),
            ("Confirmed+Chosen", new Confirmed(Ballot, 12, new Slot(8))),
            ("Truncated", new Truncated(new Slot(8), new Slot(9))),
            ("SnapshotRequest", new SnapshotRequest(new Slot(7), new Slot(8), 2)),
            ("SnapshotPiece", new SnapshotPiece(Base, 3, 2, new byte[] { 0xAA, 0xBB }, new byte[] { 1, 2, 3 })),
            ("SnapshotGone", new SnapshotGone(new Slot(8))),
            ("ReadBarrier+Watermark", new ReadBarrier(7, new Slot(8), new ChosenUpTo(Ballot, new Slot(7)))),
            ("Confirm+Done", new Confirm(Ballot, 12, new Slot(8), DoneVersion: 4)),
            ("Fetch+Bytes", new Fetch(new Slot(9), Count: 3, Bytes: 5)),
            ("Confirm+Idle", new Confirm(Ballot, 12, new Slot(8), Idle: new TimeSpan(5))),
            ("Confirm+RoundTrip", new Confirm(Ballot, 12, new Slot(8), RoundTrip: new TimeSpan(5))),
            ("Confirmed+Durable", new Confirmed(Ballot, 12, new Slot(8), new Slot(7))),
            ("JournalReport", new JournalReport(4, 7, 9)),
            ("JournalReceipt", new JournalReceipt(new MemberId(0x33), 4, 9)),
            (
                "Reconfigure+Directory+Author",
                new Reconfigure(
                    6,
                    Configuration.With([new Member(Ballot.Member, MemberKind.Voter, "a", 0xEF)], 1, "me")
                )
            ),
            (
                "Reconfigure+Replaces",
                new Reconfigure(
                    6,
                    Configuration.With([new Member(Ballot.Member, MemberKind.Voter) { Replaces = new(5) }], 1)
                )
            ),
            ("StatusRequest", new StatusRequest(new(5), new TimeSpan(6)) { Users = ["a"] }),
            ("HistoryRequest", new HistoryRequest(1, new(3, 9), "f", 4, 5)),
            (
                "ValueRequest",
                new ValueRequest(1, new(ValueOwner.Result, new byte[] { 2 }, 3, 4, 5, 6) { WrittenAtUnixMs = 7 })
            ),
            ("ValueReply", new ValueReply(1, new byte[] { 2 })),
            ("HistoryPiece", new HistoryPiece(new(1, new(3, 9), "f", 4, 5), new byte[] { 6 })),
            ("NotMember", new NotMember(4)),
            ("TakeOver", new TakeOver(Ballot)),
            ("Reconfigure", new Reconfigure(6, Configuration)),
            ("ReconfigureRejected", new ReconfigureRejected(6, Rejection.NotCaughtUp)),
            ("StatusReply", new StatusReply(new StatusRequest(new(5), new TimeSpan(6)), new byte[] { 7 })),
            ("StateChecksum+WantsReply", new StateChecksum(new Slot(1), 2, WantsReply: true)),
            ("StateChecksum+Version", new StateChecksum(new Slot(1), 2) { Version = 3, VersionSlot = new Slot(4) }),
            ("SnapshotPiece+Hash", new SnapshotPiece(Base with { Hash = new LogHash(0x55) }, 1, 0, default, default)),
            ("StateChecksum", new StateChecksum(new Slot(256), new UInt128(0x1122334455667788, 0x99AABBCCDDEEFF00))),
        ];

    private static IEnumerable<(string, object)> Joining =>
        [
            ("JoinRequest", new JoinRequest("token", "b", "http://b:2", Directory: 0x12, Run: 0xEF)),
            (
                "JoinRequest+Agreed",
                new JoinRequest("", "", "", 0, 0)
                {
                    SentAt = new TimeSpan(5),
                    BootstrapDigest = 0xAB,
                    BootstrapRound = 2,
                    AllowsChange = true,
                    AgreedVersion = 0,
                }
            ),
            (
                "JoinAnswer",
                new JoinAnswer(0, default, "", JoinVerdict.Named, "")
                {
                    Cluster = new ClusterOutline(new(StoreId: 0xCD, Number: 5, ClusterId: 0xAB), new(0x3344), Base),
                }
            ),
            (
                "JoinAnswer+Empty",
                new JoinAnswer(0xEF, new TimeSpan(5), "a", JoinVerdict.Empty, "no") { InitialMemberDirectory = 0x12 }
            ),
        ];
}
