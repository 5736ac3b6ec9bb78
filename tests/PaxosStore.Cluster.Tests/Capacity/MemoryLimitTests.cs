using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>A member with the default quota refuses writes before it reaches its memory limit.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class MemoryLimitTests(ITestOutputHelper output)
{
    private const long LimitMegabytes = 512;

    // The sizing guide tells operators that one delete can always take a tenth of the keys.
    private const int DeletedParts = 10;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Empty values give the most versions, and 256 bytes are the most that a value keeps in memory.</summary>
    [SkippableTheory]
    [InlineData(0, 2_000)]
    [InlineData(256, 2_000)]
    public async Task A_full_member_stays_within_its_limit_restarts_and_takes_writes_after_deletes(
        int valueBytes,
        int putsPerTxn
    )
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd does not know its memory limit");

        // The runtime derives this heap limit from a container's limit. Setting it directly needs no cgroup.
        var heapLimit = $"DOTNET_GCHeapHardLimit={(LimitMegabytes << 20) / 4 * 3:x}";
        var plan = new ClusterPlan("memory-limit", 1, "--auto-compaction-retention=5m", "--max-txn-ops=2000")
        {
            Wrapper = _ => ["env", heapLimit],
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            var kv = cluster.Clients[0].Kv;
            var value = ByteString.CopyFrom(new byte[valueBytes]);
            var keys = await FillAsync(kv, value, putsPerTxn);
            var peakWhenFull = GetPeakMegabytes(member);

            member.Kill();
            member.Start();
            await cluster.WaitServingAsync(member, Timeout);
            var all = new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(int.MaxValue) };
            var refusal = await Assert.ThrowsAsync<RpcException>(() => kv.DeleteRangeAsync(all).ResponseAsync);
            Assert.Contains("split it", refusal.Status.Detail, StringComparison.Ordinal);
            var deleted = 0L;
            for (var part = 1; part <= DeletedParts; part++)
            {
                var next = new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(keys / DeletedParts * part) };
                deleted += (await kv.DeleteRangeAsync(next, deadline: MemberClient.Within(Timeout))).Deleted;
            }

            await kv.PutAsync(new PutRequest { Key = Key(0), Value = value }, deadline: MemberClient.Within(Timeout));

            var peakAfterRestart = GetPeakMegabytes(member);
            Measurements.Report(
                output,
                $"limit {LimitMegabytes} MB: refused after {keys} keys of {valueBytes} bytes, peak {peakWhenFull} MB; "
                    + $"peak {peakAfterRestart} MB after a restart and a delete of all"
            );
            Assert.Equal(keys, deleted);
            Assert.InRange(Math.Max(peakWhenFull, peakAfterRestart), 1, LimitMegabytes);
        });
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"{number:x8}");

    /// <summary>Writes new keys until the member refuses, and returns their number.</summary>
    private static async Task<int> FillAsync(KV.KVClient kv, ByteString value, int putsPerTxn)
    {
        var keys = 0;
        var error = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            for (; (long)keys * (value.Length + 64) < LimitMegabytes << 20; keys += putsPerTxn)
            {
                var puts = Enumerable
                    .Range(keys, putsPerTxn)
                    .Select(number => new RequestOp
                    {
                        RequestPut = new PutRequest { Key = Key(number), Value = value },
                    });
                await kv.TxnAsync(new TxnRequest { Success = { puts } }, deadline: MemberClient.Within(Timeout));
            }
        });
        Assert.Contains(
            "database space exceeded: the memory holds no more keys",
            error.Status.Detail,
            StringComparison.Ordinal
        );
        return keys;
    }

    private static long GetPeakMegabytes(MemberProcess member)
    {
        using var process = System.Diagnostics.Process.GetProcessById(member.Pid);
        return process.PeakWorkingSet64 >> 20;
    }
}
