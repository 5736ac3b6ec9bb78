using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Verifies that a leader does not serve stale reads after a pause.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class LeaderPauseTests
{
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    [SkippableFact]
    public async Task A_paused_leader_serves_no_stale_reads_after_it_resumes()
    {
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync(
            "leader-pause",
            3,
            "--election-timeout",
            $"{ElectionTimeout.TotalMilliseconds}"
        );
        await cluster.RunAsync(async () =>
        {
            var afterPause = 0;
            await using (var load = new LoadGenerator(cluster, recorder, seed: 3))
            {
                foreach (var factor in (double[])[0.5, 1, 1.5, 2, 3, 5])
                {
                    await load.WaitAcknowledgedAsync(200, TimeSpan.FromSeconds(30));
                    afterPause += await PauseLeaderAsync(cluster, recorder, ElectionTimeout * factor);
                    load.NextKeys();
                }
            }

            Assert.True(
                afterPause > 0,
                "the other members wrote no value during any pause: the scenario tested nothing"
            );
            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 1_200);
        });
    }

    /// <summary>
    /// Pauses the leader, writes through the others, and reads from the old leader, with requests sent during the pause
    /// and right after it. Returns the number of writes acknowledged during the pause.
    /// </summary>
    private static async Task<int> PauseLeaderAsync(TestCluster cluster, HistoryRecorder recorder, TimeSpan pause)
    {
        const string Key = "pause";
        var leader = await cluster.LeaderAsync(Timeout);
        var member = cluster.Clients[leader];
        await member.ReadRevisionAsync(Timeout);
        var start = HistoryRecorder.Now;
        cluster.Members[leader].Pause();
        var writer = WriteDuringAsync(cluster, recorder, leader, Key, start + (long)pause.TotalNanoseconds);
        await Task.Delay(pause);
        var written = await writer;
        var reads = Enumerable
            .Range(0, 5)
            .Select(_ => new RecordingClient(recorder).GetAsync(member, Key, Timeout))
            .ToList();
        await Task.Delay(30);
        cluster.Members[leader].Resume();
        for (var i = 0; i < 20; i++)
        {
            reads.Add(new RecordingClient(recorder).GetAsync(member, Key, Timeout));
            await Task.Delay(5);
        }

        var newest = written.Length == 0 ? 0 : written.Max(w => w.Revision);
        foreach (var read in await Task.WhenAll(reads))
        {
            var stale = read.Outcome == Outcome.Ok && read.Revision < newest;
            Assert.False(
                stale,
                $"{member.Name}, stopped for {pause.TotalSeconds} s, answered {read.Seen} at revision "
                    + $"{read.Revision}; {newest} was acknowledged before"
            );
        }

        await cluster.WaitServingAsync(leader, Timeout);
        return written.Length;
    }

    /// <summary>
    /// Sends a write to the others every 25 ms, because a write that was forwarded to the paused leader hangs.
    /// </summary>
    private static async Task<Operation[]> WriteDuringAsync(
        TestCluster cluster,
        HistoryRecorder recorder,
        int leader,
        string key,
        long end
    )
    {
        var others = cluster.Clients.Where((_, i) => i != leader).ToArray();
        var writes = new List<Task<Operation>>();
        for (var left = end - HistoryRecorder.Now; left > 0; left = end - HistoryRecorder.Now)
        {
            writes.Add(
                new RecordingClient(recorder).PutAsync(
                    others[writes.Count % others.Length],
                    key,
                    TimeSpan.FromMilliseconds(left / 1e6)
                )
            );
            await Task.Delay(25);
        }

        return [.. (await Task.WhenAll(writes)).Where(w => w.Outcome == Outcome.Ok)];
    }
}
