using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Verifies that a member with a full disk keeps serving reads and resumes voting when space is freed.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class FullDiskTests(ITestOutputHelper output)
{
    private const int PaddingBytes = 100_000;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);
    private static readonly ByteString FromFirstKey = ByteString.CopyFrom(0);

    [SkippableFact]
    public async Task History_does_not_fill_a_disk_that_is_smaller_than_the_default_quota()
    {
        Programs.RequireSandbox();
        var plan = new ClusterPlan("small-disk", 1, "--auto-compaction-retention=5m") { Wrapper = SmallDisk.Wrapper };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var value = new byte[PaddingBytes];
            new Random(1).NextBytes(value);
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(value) };
            for (var i = 0; i < 2_000; i++)
            {
                await cluster.Clients[0].Kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
            }
        });
    }

    [SkippableFact]
    public async Task A_disk_that_fills_loses_history_then_refuses_data_but_no_deletes_and_recovers()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd exits when its disk is full");
        Programs.RequireSandbox();
        await using var cluster = await TestCluster.StartAsync(
            new ClusterPlan("filling-disk", 1) { Wrapper = SmallDisk.Wrapper }
        );
        await cluster.RunAsync(async () =>
        {
            var (member, kv) = (cluster.Members[0], cluster.Clients[0].Kv);
            var key = ByteString.CopyFromUtf8("k");
            var put = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[PaddingBytes]) };
            var past = new RangeRequest { Key = key, Revision = (await kv.PutAsync(put)).Header.Revision };
            for (var i = 0; i < 30; i++)
            {
                await kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
            }

            Assert.Equal(StatusCode.OK, await GetCodeAsync(kv.RangeAsync(past)));
            await SmallDisk.FillUpToAsync(member, freeBytes: 64 << 20);
            await UntilAsync("the history is compacted", () => kv.RangeAsync(past), StatusCode.OutOfRange);
            var small = new PutRequest { Key = key };
            await kv.PutAsync(small, deadline: MemberClient.Within(Timeout));

            await SmallDisk.FillUpToAsync(member, freeBytes: 36 << 20);
            await UntilAsync("new data is refused", () => kv.PutAsync(small), StatusCode.ResourceExhausted);
            var delete = new DeleteRangeRequest { Key = key };
            Assert.Equal(1, (await kv.DeleteRangeAsync(delete, deadline: MemberClient.Within(Timeout))).Deleted);
            using var http = new HttpClient();
            Assert.Matches("(?m)^paxosstore_disk_full 1", await http.GetStringAsync($"{member.ClientUrl}/metrics"));

            SmallDisk.Free(member);
            await UntilAsync("new data is taken", () => kv.PutAsync(put), StatusCode.OK);
        });

        static Task UntilAsync<T>(string what, Func<AsyncUnaryCall<T>> call, StatusCode code) =>
            Poll.UntilAsync(what, async () => await GetCodeAsync(call()) == code);
    }

    [SkippableFact]
    public async Task Members_with_full_disks_serve_reads_and_recover_without_a_restart()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd exits when its disk is full");
        Programs.RequireSandbox();
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync(
            new ClusterPlan("full-disk", 3, "--quota-backend-bytes=-1") { Wrapper = SmallDisk.Wrapper }
        );
        await cluster.RunAsync(async () =>
        {
            await using (var load = new LoadGenerator(cluster, recorder, seed: 31))
            {
                await load.WaitAcknowledgedAsync(200, Timeout);
                await TestOneFullDiskAsync(cluster, load);
                await TestAllDisksFullAsync(cluster, recorder, load);
            }

            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 600);
        });
    }

    private static async Task<StatusCode> GetCodeAsync<T>(AsyncUnaryCall<T> call)
    {
        using (call)
        {
            await ((Task)call.ResponseAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return call.GetStatus().StatusCode;
        }
    }

    /// <summary>Fills the leader's disk. It hands over, the others continue, and it catches up later.</summary>
    private async Task TestOneFullDiskAsync(TestCluster cluster, LoadGenerator load)
    {
        var leader = await cluster.LeaderAsync(Timeout);
        await SmallDisk.FillAsync(cluster.Members[leader]);
        await cluster.LeaderAsync(Timeout, except: leader);
        await load.WaitAcknowledgedAsync(1_000, Timeout);
        await AssertReadsAsync(cluster.Clients[leader]);
        await AssertProbesAsync(cluster, leader);
        SmallDisk.Free(cluster.Members[leader]);
        var stopwatch = Stopwatch.StartNew();
        await WaitUntilCaughtUpAsync(cluster, leader);
        Measurements.Report(
            output,
            $"disk of the leader full, then freed: it has caught up after {stopwatch.Elapsed.TotalSeconds:F1} s"
        );
    }

    /// <summary>
    /// Asserts that the member with the full disk reports it, and that a healthy member also reports it when writes
    /// lose their quorum.
    /// </summary>
    private static async Task AssertProbesAsync(TestCluster cluster, int full)
    {
        await WaitForDiskProblemAsync(cluster.Members[full], "/readyz/vote");
        var status = await cluster.Clients[full].Maintenance.StatusAsync(new StatusRequest());
        Assert.Contains("the disk of this member is full", status.Errors);

        var paused = cluster.Members[(full + 1) % 3];
        paused.Pause();
        await WaitForDiskProblemAsync(cluster.Members[(full + 2) % 3], "/health");
        paused.Resume();
    }

    private static async Task WaitForDiskProblemAsync(MemberProcess member, string probe)
    {
        using var http = new HttpClient();
        await Poll.UntilAsync($"{probe} of {member} reports a full disk", async () =>
        {
            using var reply = await http.GetAsync(member.ClientUrl + probe);
            var text = await reply.Content.ReadAsStringAsync();
            return !reply.IsSuccessStatusCode && text.Contains("disk", StringComparison.Ordinal);
        });
    }

    private async Task TestAllDisksFullAsync(TestCluster cluster, HistoryRecorder recorder, LoadGenerator load)
    {
        await Task.WhenAll(cluster.Members.Select(SmallDisk.FillAsync));
        var refusal = await WriteUntilRefusedAsync(cluster, recorder);
        foreach (var client in cluster.Clients)
        {
            await AssertReadsAsync(client);
        }

        foreach (var member in cluster.Members)
        {
            SmallDisk.Free(member);
        }

        var stopwatch = Stopwatch.StartNew();
        await load.WaitAcknowledgedAsync(200, Timeout);
        await Task.WhenAll(cluster.Members.Select(n => cluster.WaitServingAsync(n, Timeout)));
        Measurements.Report(
            output,
            $"all disks full: \"{refusal}\"; freed: writes resume after {stopwatch.Elapsed.TotalSeconds:F1} s"
        );
        Assert.All(cluster.Members, n => Assert.True(n.IsRunning, n.LogTail));
    }

    /// <summary>
    /// Writes large values until one is rejected. The first writes may still fit into space that the files have already
    /// allocated.
    /// </summary>
    private static async Task<string> WriteUntilRefusedAsync(TestCluster cluster, HistoryRecorder recorder)
    {
        var client = new RecordingClient(recorder);
        for (var i = 0; i < 300; i++)
        {
            var done = await client.PutAsync(cluster.Clients[i % 3], $"large/{i}", WriteTimeout, PaddingBytes);
            if (done.Outcome != Outcome.Ok)
            {
                return done.Error!;
            }
        }

        throw new InvalidOperationException("300 large values fitted on full disks");
    }

    private static async Task AssertReadsAsync(MemberClient client)
    {
        var request = new RangeRequest
        {
            Key = FromFirstKey,
            RangeEnd = FromFirstKey,
            Limit = 10,
            Serializable = true,
        };
        var reply = await client.Kv.RangeAsync(request, deadline: MemberClient.Within(WriteTimeout));
        Assert.Equal(10, reply.Kvs.Count);
    }

    private static async Task WaitUntilCaughtUpAsync(TestCluster cluster, int index)
    {
        var goal = await cluster.Clients[(index + 1) % 3].ReadRevisionAsync(WriteTimeout);
        var request = new RangeRequest
        {
            Key = FromFirstKey,
            Limit = 1,
            Serializable = true,
        };
        await Poll.UntilAsync($"{cluster.Members[index]} is at revision {goal}", async () =>
        {
            var reply = await cluster
                .Clients[index]
                .Kv.RangeAsync(request, deadline: MemberClient.Within(WriteTimeout));
            return reply.Header.Revision >= goal;
        });
    }
}
