using System.Collections.Immutable;
using CsCheck;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Random histories run on the real state machine and on the simulator's model. All replies, reads, leases and watchers
/// must agree.
/// </summary>
public class ModelTests
{
    [Fact]
    public void The_state_machine_agrees_with_the_model() =>
        Gen.Select(Gens.Batch.Array[0, 25], Gens.HistoricRange.Array[6])
            .Sample(
                (batches, queries) =>
                {
                    var machine = new StateMachineHarness();
                    var model = new Model();
                    var oldViews = new List<(KvView View, string[] Answers)>();
                    foreach (var (seconds, commands) in batches)
                    {
                        machine.Time += TimeSpan.FromSeconds(seconds);
                        model.Advance(term: 1, machine.Time, wallClock: 0);
                        var results = machine.RunAll(commands);
                        for (var i = 0; i < commands.Length; i++)
                        {
                            Assert.Equal(
                                model.Execute(commands[i], results[i].Result),
                                ReplyText.Of(results[i].Result)
                            );
                        }

                        Assert.Equal(model.Keys.Revision, machine.View.Revision);
                        Assert.Equal(model.Keys.Compacted, machine.View.CompactRevision);
                        oldViews.Add((machine.View, [.. queries.Select(q => Query(machine.View, (RangeOp)q))]));
                        CompareReads(machine.View, model, queries);
                    }

                    machine.Tick(0);
                    machine.Tick(0);
                    model.Advance(term: 1, machine.Time, wallClock: 0);
                    CompareReads(machine.View, model, queries);
                    foreach (var (view, answers) in oldViews)
                    {
                        CompareOldView(view, queries, answers);
                    }

                    CompareWatchers(machine, model);
                    TreeChecks.AssertValid(machine.View.Root);
                },
                iter: Profile.Cases(3_000),
                threads: 2
            );

    private static void CompareReads(KvView view, Model model, KvOp[] queries)
    {
        foreach (var query in queries.Cast<RangeOp>())
        {
            var refusal = ModelKeys.MayRead(query.Revision, model.Keys.Revision, model.Keys.Compacted);
            var expected = refusal == KvErrorCode.None ? model.Keys.Range(query, model.Keys.Revision) : $"{refusal}";
            Assert.Equal(expected, Query(view, query));
        }

        Assert.Equal(model.Leases.Select(lease => lease.Id), view.LeaseIds());
        foreach (var lease in model.Leases)
        {
            var userKeys = lease.Keys.Where(key => ModelKeys.Within(Bytes.AllKeys, key));
            Assert.Equal(userKeys, view.Lease(lease.Id)!.Keys.Select(Bytes.Text));
        }

        var live = Bytes.AllSpaces.SelectMany(space => model.Keys.Live(space, model.Keys.Revision));
        Assert.Equal(live.Sum(kv => kv.Name.Length + kv.Value.Length + 200L), view.DataBytes);
    }

    /// <summary>After a compaction, an old view may refuse to answer, but must not change its answers.</summary>
    private static void CompareOldView(KvView view, KvOp[] queries, string[] answers)
    {
        for (var i = 0; i < queries.Length; i++)
        {
            var now = Query(view, (RangeOp)queries[i]);
            if (now != nameof(KvErrorCode.Compacted))
            {
                Assert.Equal(answers[i], now);
            }
        }
    }

    private static void CompareWatchers(StateMachineHarness machine, Model model)
    {
        for (var start = 1; start <= model.Keys.Revision; start++)
        {
            var spec = new WatchSpec(
                (start % 2 == 0 ? Bytes.AllKeys : Bytes.Range("a", "b")) with
                {
                    Space = (KeySpace)(start % 3 / 2),
                },
                start,
                start % 5 != 0,
                start % 7 != 0
            );
            using var watcher = machine.State.Watches.Open(spec);
            if (start < model.Keys.Compacted)
            {
                Assert.Equal(
                    KvErrorCode.Compacted,
                    Assert.Throws<KvException>(() => watcher.TryRead(int.MaxValue)).Code
                );
                continue;
            }

            var events = new List<KvEvent>();
            while (true)
            {
                var batch = watcher.TryRead(60);
                events.AddRange(batch.Events);
                if (batch.CaughtUp)
                {
                    break;
                }
            }

            var expected = model.Keys.Events.Where(e =>
                e.After.ModRevision >= start
                && ModelKeys.Within(spec.Range, e.After.Key)
                && (e.After.Deleted ? spec.IncludeDeletes : spec.IncludePuts)
            );
            Assert.Equal(expected.Select(e => Show(e, model.Keys.Compacted)), events.Select(Show));
            Assert.Equal(model.Keys.Revision, watcher.DeliveredThrough);
        }
    }

    private static string Query(KvView view, RangeOp op)
    {
        try
        {
            return ReplyText.Of(view.Range(op));
        }
        catch (KvException e)
        {
            return e.Code.ToString();
        }
    }

    private static (bool, string, string?) Show(KvEvent e) =>
        (e.IsDelete, ReplyText.Of(e.Kv), e.Previous is { } previous ? ReplyText.Of(previous) : null);

    private static (bool, string, string?) Show(ModelEvent e, long compacted)
    {
        var kv = e.After;
        return (
            kv.Deleted,
            ReplyText.KeyValue(kv.Name, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease),
            kv.ModRevision > compacted ? e.Before?.ToString() : null
        );
    }

    [Fact]
    public void Read_only_transactions_give_the_same_result_locally_and_through_the_log() =>
        Gen.Select(
                Gens.Batch.Array[0, 10],
                Gens.Comparison.Array[0, 3],
                Gens.HistoricRange.Array[0, 3],
                Gens.HistoricRange.Array[0, 3]
            )
            .Sample(
                (batches, compare, success, failure) =>
                {
                    var machine = new StateMachineHarness();
                    foreach (var (_, commands) in batches)
                    {
                        machine.RunAll(commands);
                    }

                    // A lease of zero seconds ends with the next batch. Apply that batch before the comparison.
                    machine.Tick(0);
                    var txn = new TxnOp([.. compare], [.. success], [.. failure]);
                    string local;
                    try
                    {
                        local = Bytes.Hex(machine.View.Evaluate(txn));
                    }
                    catch (KvException e)
                    {
                        local = e.Code.ToString();
                    }

                    var logged = machine.Run(new WriteCommand(txn));
                    Assert.Equal(
                        logged is RefusedResult refused ? refused.Code.ToString() : Bytes.Hex(((WriteResult)logged).Op),
                        local
                    );
                },
                iter: Profile.Cases(2_000),
                threads: 2
            );

    [Fact]
    public void Evaluate_rejects_a_transaction_that_could_write()
    {
        var put = new PutOp(Bytes.Of("a"), Bytes.Of("v"));
        var nested = new TxnOp([], [], ImmutableArray.Create<KvOp>(put));
        var view = new StateMachineHarness().View;
        Assert.Throws<InvalidOperationException>(() =>
            view.Evaluate(new TxnOp([], [], ImmutableArray.Create<KvOp>(nested)))
        );
        Assert.True(view.Evaluate(new TxnOp([], [], [])).Succeeded);
    }
}
