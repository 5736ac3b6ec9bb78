using System.Collections.Immutable;
using CsCheck;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Random histories run on the real state machine and on the naive model. All replies, reads, leases and watchers must
/// agree.
/// </summary>
public class ModelTests
{
    [Fact]
    public void The_state_machine_agrees_with_the_naive_model() =>
        Gen.Select(Gens.Batch.Array[0, 25], Gens.HistoricRange.Array[6])
            .Sample(
                (batches, queries) =>
                {
                    var machine = new StateMachineHarness();
                    var model = new NaiveModel();
                    var oldViews = new List<(KvView View, string[] Answers)>();
                    foreach (var (seconds, commands) in batches)
                    {
                        machine.Time += TimeSpan.FromSeconds(seconds);
                        model.Advance(machine.Time);
                        var results = machine.RunAll(commands);
                        for (var i = 0; i < commands.Length; i++)
                        {
                            Assert.Equal(Expect(model, commands[i]), Show(results[i].Result));
                        }

                        Assert.Equal(model.Revision, machine.View.Revision);
                        Assert.Equal(model.Compact, machine.View.CompactRevision);
                        oldViews.Add((machine.View, [.. queries.Select(q => Query(machine.View, (RangeOp)q))]));
                        CompareReads(machine.View, model, queries);
                    }

                    machine.Tick(0);
                    machine.Tick(0);
                    model.Advance(machine.Time);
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

    private static void CompareReads(KvView view, NaiveModel model, KvOp[] queries)
    {
        foreach (var query in queries.Cast<RangeOp>())
        {
            string expected;
            try
            {
                expected = Bytes.Hex(model.Range(query, model.Revision));
            }
            catch (KvException e)
            {
                expected = e.Code.ToString();
            }

            Assert.Equal(expected, Query(view, query));
        }

        Assert.Equal(model.LeaseIds, view.LeaseIds());
        foreach (var id in model.LeaseIds)
        {
            Assert.Equal(model.KeysOf(id), view.Lease(id)!.Keys.Select(Bytes.Text));
        }

        Assert.Equal(model.At(long.MaxValue).Values.Sum(kv => kv.Key.Length + kv.Value.Length + 200L), view.DataBytes);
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

    private static void CompareWatchers(StateMachineHarness machine, NaiveModel model)
    {
        for (var start = 1; start <= model.Revision; start++)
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
            if (start < model.Compact)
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

            Assert.Equal(Bytes.Hex(model.Events(spec, start)), Bytes.Hex(events));
            Assert.Equal(model.Revision, watcher.DeliveredThrough);
        }
    }

    private static string Query(KvView view, RangeOp op)
    {
        try
        {
            return Bytes.Hex(view.Range(op));
        }
        catch (KvException e)
        {
            return e.Code.ToString();
        }
    }

    private static string Show(KvResult result) =>
        $"{result.Revision} "
        + result switch
        {
            WriteResult write => Bytes.Hex(write.Op),
            SequenceResult sequence => string.Join(';', sequence.Results.Select(Show)),
            LeaseRevokeResult revoke => revoke.DeletedKeys.ToString(),
            LeaseKeepAliveResult keepAlive => string.Join(',', keepAlive.TtlSeconds),
            RefusedResult refused => refused.Code.ToString(),
            _ => "done",
        };

    private static string Expect(NaiveModel model, KvCommand command)
    {
        string text;
        try
        {
            text = command switch
            {
                WriteCommand write => Bytes.Hex(model.Write(write.Op)),
                LeaseRevokeCommand revoke => model.Revoke(revoke.Id).ToString(),
                LeaseKeepAliveCommand keepAlive => string.Join(',', keepAlive.Ids.Select(model.KeepAlive)),
                LeaseGrantCommand grant => Do(() => model.Grant(grant.Id, grant.TtlSeconds)),
                SequenceCommand sequence => string.Join(';', sequence.Commands.Select(inner => Expect(model, inner))),
                CompactCommand compact => Do(() => model.CompactTo(compact.Revision)),
                _ => throw new ArgumentException("not modelled", nameof(command)),
            };
        }
        catch (KvException e)
        {
            text = e.Code.ToString();
        }

        return $"{model.Revision} {text}";
    }

    private static string Do(Action action)
    {
        action();
        return "done";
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
