using Google.Protobuf;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Verifies that a member exits at the first failed write or flush, and that no acknowledged write is lost.
/// </summary>
[Trait("Suite", "Long")]
public class DiskFaultTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [SkippableTheory]
    [InlineData("fsync,fdatasync", "EIO")]
    [InlineData("pwrite64,write,pwritev", "ENOSPC")]
    public async Task A_leader_whose_disk_fails_stops_and_nothing_is_lost(string calls, string error)
    {
        Programs.Require("strace");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("disk-fault");
        await cluster.RunAsync(async () =>
        {
            await using (var load = new LoadGenerator(cluster, recorder, seed: 4))
            {
                await load.WaitAcknowledgedAsync(200, Timeout);
                var leader = cluster.Members[await cluster.LeaderAsync(Timeout)];
                using (var strace = Strace.Inject(leader, $"{calls}:error={error}", leader.LogFile + ".strace"))
                {
                    var exit = leader.WaitExitAsync(Timeout);
                    await Task.WhenAny(exit, strace.WaitForExitAsync());
                    var refused = strace.HasExited && strace.Log.Contains("attach", StringComparison.Ordinal);
                    Programs.Require(!refused, "permission to attach strace");
                    Assert.NotEqual(0, await exit);
                    await strace.WaitForExitAsync();
                }

                await load.WaitAcknowledgedAsync(200, Timeout);
                await cluster.StartAllAsync();
                await load.WaitAcknowledgedAsync(200, Timeout);
            }

            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 600);
        });
    }

    /// <summary>
    /// The last process may have been killed between a rename and the fsync of its directory. A power cut of an ext4
    /// can't show this, because there any fsync makes all earlier names durable.
    /// </summary>
    [SkippableFact]
    public async Task A_start_flushes_the_names_that_it_finds_before_it_writes()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        Programs.Require("strace");
        await using var cluster = await TestCluster.StartAsync("adopted-names", size: 1);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            var trace = member.LogFile + ".strace";
            member.Kill();
            string[] names = ["journal", "snapshots", "values", "history"];
            var directories = names.Select(name =>
                Directory.CreateDirectory($"{member.DataDirectory}/{name}").FullName
            );
            string[] expected = [.. directories, member.DataDirectory, cluster.Directory];
            member.Wrapper = ["strace", "-D", "-f", "-y", "--seccomp-bpf", "--trace=fsync,pwrite64", "-o", trace];

            // Under strace the member may never get ready: a garbage collection signals a thread until it has reached
            // a safe point, and strace delays each signal so long that the next one comes first.
            member.Start();

            await Poll.UntilAsync("the member has flushed all directories before its first write", () =>
            {
                var calls = File.Exists(trace) ? File.ReadAllLines(trace) : [];
                var flushes = calls
                    .TakeWhile(call => !call.Contains(".votes>", StringComparison.Ordinal))
                    .Where(call => call.Contains("fsync(", StringComparison.Ordinal));
                return expected.All(path => flushes.Any(call => call.Contains($"<{path}>", StringComparison.Ordinal)));
            });
        });
    }

    /// <summary>The mark behind the last record tells later damage from a torn write.</summary>
    [SkippableFact]
    public async Task An_idle_journal_flushes_its_mark()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no such mark");
        Programs.Require("strace");
        await using var cluster = await TestCluster.StartAsync("idle-mark", size: 1);
        await cluster.RunAsync(async () =>
        {
            var trace = cluster.Members[0].LogFile + ".strace";
            using var strace = Strace.Inject(cluster.Members[0], $"{Strace.Flushes}:delay_enter=1", trace);
            await Poll.UntilAsync("strace shows a write", async () =>
            {
                await cluster.Clients[0].Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("k") });
                return Calls().Any(call => call.Contains("pwrite", StringComparison.Ordinal));
            });

            // Each record ends with an unflushed write of the mark.
            await Poll.UntilAsync("the last call is a flush", () =>
                Calls().Last().Contains("sync", StringComparison.Ordinal)
            );

            IEnumerable<string> Calls() =>
                (File.Exists(trace) ? File.ReadAllLines(trace) : []).Where(call =>
                    call.Contains("pwrite", StringComparison.Ordinal) || call.Contains("sync", StringComparison.Ordinal)
                );
        });
    }
}
