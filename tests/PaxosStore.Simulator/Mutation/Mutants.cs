using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>An injected bug, modelled on a bug in another system. The simulator must detect it.</summary>
/// <param name="Name">Short name.</param>
/// <param name="Source">The number of the known bug that the mutant reproduces; see <see cref="Seen"/>.</param>
/// <param name="What">A one-sentence description of the bug.</param>
/// <param name="Defects">The injected bug.</param>
internal sealed partial record Mutant(string Name, int Source, string What, Defects Defects)
{
    public static IReadOnlyList<Mutant> All { get; } =
    [
        CreateRuleMutant("promise-not-recorded", 1, "a promise is kept in memory only", new PromiseNotRecorded()),
        CreateRuleMutant("vote-not-recorded", 1, "a vote is kept in memory only", new VoteNotRecorded()),
        CreateRuleMutant(
            "promises-anything",
            2,
            "an acceptor promises ballots below its promise",
            new PromisesAnything()
        ),
        CreateRuleMutant("half-is-a-quorum", 2, "half of the voters decide", new HalfIsAQuorum()),
        CreateRuleMutant(
            "ballot-reused-after-restart",
            3,
            "rounds start from the rounds that peers report, not from the journal",
            new BallotReused()
        ),
        CreateRuleMutant(
            "own-promise-not-first",
            3,
            "a proposer sends a ballot to others before its own journal has it",
            new OwnPromiseLate()
        ),
        CreateRuleMutant("stale-promise-counts", 4, "a promise for an older ballot counts", new StalePromiseCounts()),
        CreateRuleMutant("duplicates-count", 4, "messages are counted, not voters", new DuplicatesCount()),
        CreateRuleMutant("leads-again-under-old-ballot", 5, "a late promise makes a leader again", new LeadsAgain()),
        CreateRuleMutant("accept-does-not-promise", 6, "a vote does not raise the promise", new AcceptDoesNotPromise()),
        CreateRuleMutant("lowest-ballot-adopted", 7, "of several votes the oldest is adopted", new LowestAdopted()),
        CreateRuleMutant("nothing-adopted", 7, "reported votes are not proposed again", new NothingAdopted()),
        CreateRuleMutant(
            "any-local-vote-is-chosen",
            7,
            "a leader's watermark covers votes of older ballots",
            new AnyVoteIsChosen()
        ),
        CreateRuleMutant(
            "reads-open-at-once",
            8,
            "reads are served before an own entry is chosen",
            new ReadsOpenAtOnce()
        ),
        new(
            "read-before-applied",
            8,
            "a read does not wait for its barrier to be applied",
            new Defects { ReadBeforeApplied = true }
        ),
        CreateRuleMutant("reads-without-quorum", 9, "a read round needs no confirmation", new ReadsWithoutQuorum()),
        CreateRuleMutant("confirms-any-ballot", 9, "an acceptor confirms a leader that lost", new ConfirmsAnything()),
        CreateRuleMutant(
            "old-confirmation-counts",
            10,
            "a read round takes the answer to the round before",
            new OldConfirmation()
        ),
        CreateRuleMutant(
            "confirmation-of-other-ballot",
            10,
            "confirmations of an older ballot count",
            new ConfirmationOfOther()
        ),
        CreateRuleMutant(
            "every-run-counts",
            11,
            "a deposed leader's values start a new run of log time",
            new EveryRunCounts()
        ),
        CreateRuleMutant(
            "run-survives-foreign-value",
            11,
            "a run of log time continues after a value of a lower ballot or a filled gap",
            new RunSurvivesForeignValue()
        ),
        CreateRuleMutant(
            "stopwatch-starts-at-election",
            12,
            "a leader measures time before its first own slot is chosen",
            new StopwatchStartsAtElection()
        ),
        CreateRuleMutant(
            "idle-time-counts-twice",
            12,
            "a leader credits its predecessor's idle time, although a later slot holds that time",
            new CreditsAfterAnySlot()
        ),
        CreateRuleMutant("vote-before-durable", 15, "a vote is sent before it is on disk", new VoteEarly()),
        new(
            "ack-before-chosen",
            15,
            "a client's write is acknowledged when it is proposed",
            new Defects { AckAtVote = true }
        ),
        new(
            "applied-ahead-of-state",
            14,
            "a snapshot claims to cover one slot more than it does",
            new Defects { SnapshotAheadOfState = true, SafetyOnly = true }
        ),
        new(
            "snapshot-without-sessions",
            16,
            "a snapshot omits client sessions",
            new Defects { SnapshotWithoutSessions = true, SafetyOnly = true }
        ),
        new(
            "installs-part-of-snapshot",
            24,
            "a snapshot is installed after its first piece",
            new Defects { InstallsPart = true, SafetyOnly = true }
        ),
        CreateRuleMutant(
            "truncates-unchosen",
            25,
            "the log is truncated beyond what is chosen",
            new TruncatesUnchosen()
        ),
        new(
            "cut-before-snapshot-durable",
            25,
            "the log is truncated when a snapshot begins",
            new Defects { CutBeforeDurable = true, SafetyOnly = true }
        ),
        CreateRuleMutant(
            "watermark-skips-gap",
            25,
            "the watermark passes a slot because the next has its quorum",
            new WatermarkSkips()
        ),
        CreateRuleMutant(
            "part-of-promise-is-enough",
            25,
            "one part of a promise counts as the whole",
            new PartIsEnough()
        ),
        new(
            "old-snapshot-wins",
            26,
            "the new snapshot is deleted instead of the old one",
            new Defects { OldSnapshotWins = true, SafetyOnly = true }
        ),
        new(
            "takes-damaged-snapshot",
            27,
            "a snapshot is loaded without a check of its digest",
            new Defects { TakesDamagedSnapshot = true, SafetyOnly = true }
        ),
        CreateRuleMutant("promise-before-durable", 28, "a promise is sent before it is on disk", new PromiseEarly()),
        CreateRuleMutant("cuts-votes", 28, "votes after the base are deleted with what was before it", new CutsVotes()),
        new(
            "base-loses-promise",
            29,
            "the base record omits the promise",
            new Defects { BaseWithoutPromise = true, SafetyOnly = true }
        ),
        CreateRuleMutant(
            "reports-cut-log",
            30,
            "a promise stays silent about slots that were cut",
            new ReportsCutLog()
        ),
        CreateRuleMutant(
            "first-vote-not-reported",
            30,
            "a promise omits the first vote above the watermark",
            new FirstVoteKept()
        ),
        new(
            "write-error-ignored",
            31,
            "a failed write counts as a success",
            new Defects { WriteErrorIgnored = true, SafetyOnly = true }
        ),
        new("no-session-dedup", 33, "a repeated request is applied again", new Defects { NoSessionDedup = true }),
        CreateRuleMutant("governs-at-once", 35, "a configuration governs from the next slot on", new GovernsAtOnce()),
        CreateRuleMutant(
            "prepares-newest-only",
            35,
            "phase 1 asks a quorum of the newest configuration only",
            new PreparesNewest()
        ),
        CreateRuleMutant(
            "leads-without-a-vote",
            35,
            "a node leads without a vote in every configuration of the suffix",
            new LeadsOutside()
        ),
        CreateRuleMutant(
            "prepares-oldest-only",
            35,
            "phase 1 asks a quorum of the configuration of the first slot only",
            new PreparesOldest()
        ),
        CreateRuleMutant(
            "two-changes-at-once",
            35,
            "a change is made before the one before it is done",
            new TwoChanges()
        ),
        CreateRuleMutant(
            "changes-before-own-entry",
            35,
            "a new leader makes a change before an own entry is chosen",
            new ChangesFirst()
        ),
        CreateRuleMutant(
            "unsafe-change-allowed",
            35,
            "a change may replace several voters, demote one or change α",
            new AnyChange()
        ),
        CreateRuleMutant(
            "local-gap-ignored",
            5,
            "an acceptor that missed a message of its learner marks its own votes as chosen",
            new GapIgnored()
        ),
        CreateRuleMutant(
            "proposes-beyond-alpha",
            36,
            "slots are proposed whose voters are not decided",
            new BeyondAlpha()
        ),
        CreateRuleMutant("promotes-laggard", 37, "a node gets a vote before it has caught up", new PromotesLaggard()),
        new(
            "leaves-at-once",
            37,
            "a removed node stops as soon as it knows",
            new Defects { Rules = new LeavesAtOnce() }
        ),
        new(
            "journal-lost-at-restart",
            38,
            "a node votes again under its identity after losing its disk",
            new Defects { JournalLostAtRestart = true }
        ),
        CreateRuleMutant("accepts-anything", 43, "a promise does not void older ballots", new AcceptsAnything()),
        CreateRuleMutant("vote-of-other-ballot-counts", 43, "votes given to other ballots count", new VoteOfOther()),
        CreateRuleMutant("applies-twice", 46, "a slot fetched twice is applied twice", new AppliesTwice()),
        new(
            "torn-write-skipped",
            48,
            "recovery skips a torn record and takes those after it",
            new Defects { Journal = JournalDefect.SkipsTornRecord }
        ),
        CreateRuleMutant(
            "evicts-before-durable",
            48,
            "a value leaves memory before the journal holds it as chosen",
            new EvictsTooEarly()
        ),
        .. OfReads,
        .. OfDriver,
        .. OfFlowControl,
        .. OfDisks,
        .. OfFiles,
        .. OfMembers,
        .. OfOldImages,
        .. OfWholeStore,
    ];

    /// <summary>Gets the system that had the bug, with its bug report.</summary>
    public string Seen =>
        Source switch
        {
            1 => "hashicorp/raft #661",
            2 => "camunda #5356",
            3 => "phxpaxos #145",
            4 => "MyPaxos #18",
            5 => "an earlier prototype",
            6 => "cassandra PR #1327",
            7 => "LogCabin #44",
            8 => "redisraft #18",
            9 => "consul #54",
            10 => "etcd #20418",
            11 => "etcd #12528",
            12 => "etcd #2660",
            14 => "etcd #13766",
            15 => "etcd #14370",
            16 => "etcd #14685",
            17 => "etcd #15271",
            18 => "etcd #17529",
            20 => "etcd #17247",
            21 => "etcd #15220",
            23 => "etcd #18667",
            24 => "etcd #18055",
            25 => "redisraft #43",
            26 => "hashicorp/raft #395",
            27 => "NuRaft #185",
            28 => "ZooKeeper 3023",
            29 => "ZooKeeper 4643",
            30 => "ZooKeeper 1154",
            31 => "ZooKeeper 4882",
            33 => "redisraft #23",
            35 => "raft-dev 2015",
            36 => "camunda #57386",
            37 => "etcd #10563",
            38 => "etcd #20269",
            43 => "MongoDB SERVER-22136",
            45 => "etcd #14571",
            46 => "apply not repeatable",
            55 => "systems with time-outs",
            56 => "what Consul promises",
            57 => "consul #16107",
            58 => "consul #6231",
            59 => "consul #5114",
            60 => "consul #6655",
            48 => "protocol-aware recovery, FAST'18",
            70 => "what ZooKeeper promises",
            71 => "ClickHouse #116690",
            72 => "ClickHouse #111102",
            _ => "",
        };

    /// <exception cref="FormatException">No mutant has this name.</exception>
    public static Mutant Find(string name) =>
        All.FirstOrDefault(m => m.Name == name)
        ?? throw new FormatException($"no mutant '{name}'; there are: {string.Join(", ", All.Select(m => m.Name))}");

    private static Mutant CreateRuleMutant(string name, int row, string what, SafetyRules rules) =>
        new(name, row, what, new Defects { Rules = rules, SafetyOnly = true });
}
