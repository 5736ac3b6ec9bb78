using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Verifies that a member with damaged or outdated data heals by itself. It must never serve wrong data or vote without
/// its earlier promises.
/// </summary>
[Trait("Suite", "Long")]
public class DamagedDataTests
{
    private const string Journal = "journal";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);

    [SkippableFact]
    public async Task A_member_with_a_damaged_journal_or_an_old_copy_of_its_directory_replaces_itself()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("damage", 3, "--snapshot-count", "300");
        await cluster.RunAsync(async () =>
        {
            var membership = new Membership(cluster);
            var victim = cluster.Members[0];
            var copy = $"{victim.DataDirectory}.copy";
            await using (var load = new LoadGenerator(cluster, recorder, seed: 41, clients: 4))
            {
                await load.WaitAcknowledgedAsync(1_000, Timeout);
                await ReplaceAsync(() => DataFiles.FlipBits(DataFiles.Newest(victim.DataDirectory, Journal), count: 8));
                Assert.Contains("is damaged", victim.LogSinceStart, StringComparison.Ordinal);

                // The peers store the position of a journal about half a second late.
                await victim.StopAsync(Timeout);
                Programs.Run("cp", "-a", victim.DataDirectory, copy).EnsureSuccess();
                await cluster.StartAllAsync();
                await Task.WhenAll(load.WaitAcknowledgedAsync(500, Timeout), Task.Delay(TimeSpan.FromSeconds(3)));
                await ReplaceAsync(() =>
                {
                    Directory.Delete(victim.DataDirectory, recursive: true);
                    Directory.Move(copy, victim.DataDirectory);
                });
                Assert.Contains("older than another member remembers", victim.LogSinceStart, StringComparison.Ordinal);
                await load.WaitAcknowledgedAsync(100, Timeout);
            }

            Assert.Equal(2, Directory.GetDirectories(victim.DataDirectory, "member.damaged-*").Length);
            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 1_600);

            async Task ReplaceAsync(Action damage)
            {
                var old = await membership.MemberAsync(victim);
                victim.Kill();
                damage();
                victim.Start();
                await membership.WaitReplacedAsync(victim, old.ID);
            }
        });
    }

    [SkippableFact]
    public async Task Corruption_in_the_middle_of_a_journal_loses_no_votes()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("forgetful");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Timeout);
            MemberProcess other = cluster.Members[(leader + 1) % 3],
                absent = cluster.Members[(leader + 2) % 3];
            await WriteAsync(cluster, recorder, leader, "before");
            await absent.StopAsync(Timeout);
            await WriteAsync(cluster, recorder, leader, "without-the-third");
            cluster.Members[leader].Kill();
            other.Kill();
            DataFiles.FlipBits(DataFiles.Newest(other.DataDirectory, Journal), count: 5, from: 0.4, to: 0.8);

            // The two survivors have lost the last writes. They must not serve as if these had never been acknowledged.
            other.Start();
            absent.Start();
            await Poll.UntilAsync("the damage is found", () =>
                other.LogSinceStart.Contains("asks the others to replace it", StringComparison.Ordinal)
            );
            await ReadFromSurvivorsAsync(cluster, recorder, leader);
            await cluster.StartAllAsync();
            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 40);
        });
    }

    private static async Task WriteAsync(TestCluster cluster, HistoryRecorder recorder, int member, string key)
    {
        for (var i = 0; i < 20; i++)
        {
            await new RecordingClient(recorder).PutAsync(cluster.Clients[member], $"{key}/{i}", WriteTimeout);
        }
    }

    /// <summary>
    /// Reads from the survivors. The checkers verify that answered reads show the acknowledged writes.
    /// </summary>
    private static async Task ReadFromSurvivorsAsync(TestCluster cluster, HistoryRecorder recorder, int leader)
    {
        for (var i = 0; i < 8; i++)
        {
            var reads = Enumerable
                .Range(0, 3)
                .Where(n => n != leader)
                .Select(n =>
                    new RecordingClient(recorder).GetAsync(
                        cluster.Clients[n],
                        $"without-the-third/{i}",
                        TimeSpan.FromSeconds(1)
                    )
                );
            await Task.WhenAll([.. reads, Task.Delay(500)]);
        }
    }
}
