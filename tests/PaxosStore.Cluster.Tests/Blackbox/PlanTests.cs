using PaxosStore.Cluster.Tests.Checkers;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>Verifies that plans and recorded histories survive a round trip through their files.</summary>
public class PlanTests
{
    [Fact]
    public void Plans_are_deterministic_and_round_trip_through_JSON()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var plan = BlackboxRun.PlanOf(seed);
            Assert.Equal(plan.ToJson(), BlackboxRun.PlanOf(seed).ToJson());
            Assert.Equal(plan.ToJson(), RunPlan.FromJson(plan.ToJson()).ToJson());
        }
    }

    [Fact]
    public void A_saved_plan_of_an_Akka_cluster_runs_in_one_again()
    {
        var json = BlackboxRun.AkkaPlanOf(seed: 7).ToJson();

        Assert.Equal(json, BlackboxRun.AkkaPlanOf(seed: 7).ToJson());
        Assert.Contains(ClientKind.Akka, RunPlan.FromJson(json).ClientKinds);
    }

    [Fact]
    public void Every_kind_of_fault_is_planned_by_some_seed() =>
        Assert.Empty(
            FaultTable.Kinds.Except(
                Enumerable
                    .Range(0, 500)
                    .SelectMany(s =>
                        BlackboxRun.PlanOf(s).Faults.Concat(BlackboxRun.PlanOf(s, JournalChoice.Postgres).Faults)
                    )
                    .Select(f => f.Kind)
            )
        );

    /// <summary>
    /// A hash taken before the last compaction differs from one taken after it, although the states are equal (seed
    /// 796084802).
    /// </summary>
    [Fact]
    public void Hashes_are_compared_only_where_history_begins_at_the_same_revision()
    {
        Assert.True(MemberHash.AreComparable([new(1, 1280), new(2, 1280)]));
        Assert.False(MemberHash.AreComparable([new(1, 1280), new(1, 1280), new(1, 1281)]));
        Assert.Equal("64558214 above 1280", new MemberHash(0x64558214, 1280).ToString());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_change_after_the_final_revision_need_not_reach_every_watcher(bool arrivesBeforeTheEnd)
    {
        var (last, late) = (ReplyWithPut(2), ReplyWithPut(3));
        var (fast, slow) = (Watcher(last, late), Watcher(last));
        var recorder = new LogRecorder();
        recorder.Add(last);
        if (arrivesBeforeTheEnd)
        {
            recorder.Add(late);
        }

        recorder.EndAt(2);
        recorder.Add(late);
        fast.EndAt(2);

        Assert.Equal(2, recorder.LastChange);
        Assert.Empty(WatchChecker.Check([fast, slow], recorder.Dump()).Violations);
        Assert.NotEmpty(WatchChecker.Check([Watcher()], recorder.Dump()).Violations);

        static WatchReply ReplyWithPut(long revision) =>
            new(0, WatchReplyKind.Events, revision, [new SeenEvent(revision, $"k{revision}", "v", null, revision, 1)]);

        static Subscription Watcher(params WatchReply[] replies) =>
            new(0, "") { Streams = [new WatchStream("n1", 2, 0) { Replies = [.. replies] }], ToTheEnd = true };
    }

    [Theory]
    [InlineData("{", "invalid plan")]
    [InlineData(
        """{"seed":1,"nodes":3,"flags":[],"faulty":5,"faults":[{"at":1,"kind":"meteor","target":"n1"}]}""",
        "unknown kind meteor"
    )]
    public void An_invalid_plan_is_rejected_with_a_reason(string text, string reason) =>
        Assert.Contains(
            reason,
            Assert.Throws<FormatException>(() => RunPlan.FromJson(text)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Histories_watches_and_logs_round_trip_through_files()
    {
        var store = new ModelStore(new Random(7));
        store.Run(clients: 4, operations: 200);
        var watch = store.Watch(new Subscription(3, "load/", previous: true));
        var folder = Directory.CreateTempSubdirectory("history-").FullName;
        string At(string file) => Path.Combine(folder, file);

        HistoryFile.Save(At("a"), store.Operations);
        HistoryFile.Save(At("b"), HistoryFile.Load(At("a")));
        WatchFile.Save(At("c"), [watch]);
        WatchFile.Save(At("d"), WatchFile.Load(At("c")));
        WatchFile.SaveLog(At("e"), store.Log with { Compactions = [new Compaction(1, 2)] });
        WatchFile.SaveLog(At("f"), WatchFile.LoadLog(At("e")));

        Assert.All([("a", "b"), ("c", "d"), ("e", "f")], p =>
            Assert.Equal(File.ReadAllText(At(p.Item1)), File.ReadAllText(At(p.Item2)))
        );
        Assert.Equal("clean", RevisionChecker.Check(HistoryFile.Load(At("b")), WatchFile.LoadLog(At("f"))).ToString());
        Assert.Equal("clean", WatchChecker.Check(WatchFile.Load(At("d")), store.Log).ToString());
        Directory.Delete(folder, recursive: true);
    }
}
