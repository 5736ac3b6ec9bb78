using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>
/// Verifies that the store rejects writes with etcd's errors while it exceeds its quota, and recovers when space is
/// freed.
/// </summary>
[Trait("Suite", "Long")]
public class QuotaTests
{
    private const int ValueBytes = 500_000;
    private const int MaxPuts = 200;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly string[] Quota = ["--quota-backend-bytes", $"{16 << 20}"];

    [SkippableFact]
    public async Task A_cluster_over_its_quota_rejects_writes_and_recovers_like_etcd()
    {
        RealEtcd.Require();
        Programs.Require(Target.Etcdctl);
        await using var subject = await TestCluster.StartAsync("quota", 3, Quota);
        await using var reference = await TestCluster.StartAsync(
            new ClusterPlan("quota-reference", 3, Quota) { Target = Target.Etcd }
        );
        await subject.RunAsync(async () =>
        {
            var differences = new List<string>();
            await Task.WhenAll(FillAsync(subject), FillAsync(reference));

            // The alarm is cluster-wide, so query a member that did not receive the writes.
            await CompareAsync(subject, reference, differences, endpoint: 1, OverQuotaSteps());
            await DeleteValuesAsync(subject);
            var deletedAt = await DeleteValuesAsync(reference);

            // Only etcd needs an operator to compact and to disarm the alarm.
            await reference.Clients[1].Kv.CompactAsync(new CompactionRequest { Revision = deletedAt, Physical = true });
            var etcd = new EtcdctlSession(reference, 1);
            await etcd.RunAsync(new(["defrag"], AllEndpoints: true));
            await etcd.RunAsync(new(["alarm", "disarm"]));
            await CompareAsync(subject, reference, differences, endpoint: 1, RecoverySteps());
            await CompareAsync(
                subject,
                reference,
                differences,
                endpoint: 2,
                [new(["put", "after", "all"]), new(["get", "after"])]
            );
            Assert.True(differences.Count == 0, $"{differences.Count} differences:\n{string.Join('\n', differences)}");
        });
    }

    /// <summary>Leaves out leases and writes that still fit, which only etcd refuses.</summary>
    private static EtcdctlStep[] OverQuotaSteps() =>
        [
            new(["alarm", "list"], Distinct: true),
            new(["put", "too-large"], Input: new string('v', 2 * ValueBytes)),
            new(["txn"], Input: "\nget small\n\n\n"),
            new(["get", "small"]),
            new(["get", "small", "--consistency", "s"]),
            new(["endpoint", "health"]),
            new(["del", "small"]),
            new(["compaction", "2"]),
        ];

    private static EtcdctlStep[] RecoverySteps() =>
        [
            new(["defrag"], AllEndpoints: true),
            new(["alarm", "list"]),
            new(["put", "a", "1"]),
            new(["lease", "grant", "60"]),
            new(["endpoint", "health"], AllEndpoints: true),
        ];

    private static async Task CompareAsync(
        TestCluster subject,
        TestCluster reference,
        List<string> differences,
        int endpoint,
        EtcdctlStep[] steps
    )
    {
        var ours = new EtcdctlSession(subject, endpoint);
        var theirs = new EtcdctlSession(reference, endpoint);
        foreach (var step in steps)
        {
            var outputs = await Task.WhenAll(ours.RunAsync(step), theirs.RunAsync(step));
            if (outputs[0] != outputs[1])
            {
                differences.Add($"{step}\n  ours: {outputs[0]}\n  etcd: {outputs[1]}");
            }
        }
    }

    /// <summary>Writes large values at the first member until the quota is reached.</summary>
    private static async Task FillAsync(TestCluster cluster)
    {
        var kv = cluster.Clients[0].Kv;
        await kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("small"), Value = ByteString.CopyFromUtf8("value") }
        );
        var error = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            for (var i = 0; i < MaxPuts; i++)
            {
                var put = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8($"large/{i:D3}"),
                    Value = UnsafeByteOperations.UnsafeWrap(new byte[ValueBytes]),
                };
                await kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
            }
        });
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.Equal("etcdserver: mvcc: database space exceeded", error.Status.Detail);
    }

    /// <summary>Deletes the values, which the quota allows, and returns the revision.</summary>
    private static async Task<long> DeleteValuesAsync(TestCluster cluster)
    {
        var kv = cluster.Clients[1].Kv;
        var deleted = await kv.DeleteRangeAsync(
            new DeleteRangeRequest
            {
                Key = ByteString.CopyFromUtf8("large/"),
                RangeEnd = ByteString.CopyFromUtf8("large0"),
            }
        );
        Assert.True(deleted.Deleted > 10, $"only {deleted.Deleted} values fitted into the quota");
        return deleted.Header.Revision;
    }
}
