using System.Net;
using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Client;
using PaxosStore.Kv;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>Follows values near the highest request limit through everything that stores or carries them.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public sealed class LargeValueTests
{
    private const int Limit = CommandCodec.MaxRequestBytes;
    private const int ValueBytes = Limit - 100;

    private static readonly string[] Flags = [$"--max-request-bytes={Limit}"];

    [Fact]
    public async Task A_value_survives_a_restart_a_snapshot_and_a_backup_on_three_members()
    {
        var value = RandomNumberGenerator.GetBytes(ValueBytes);
        await using var cluster = await TestCluster.StartAsync("large-value", 3, Flags);
        await cluster.RunAsync(async () =>
        {
            // A follower forwards the write to the leader, and the other follower fetches it later.
            var leader = await cluster.LeaderAsync(AllApisCluster.Timeout);
            cluster.Members[(leader + 2) % 3].Kill();
            using var client = new PaxosStoreClient(cluster.Members[(leader + 1) % 3].ClientUrl);
            await client.PutAsync("key", value);
            Assert.Single(await client.WatchAsync("key", fromRevision: 1).Take(1).ToListAsync());
            await cluster.StartAllAsync();
            await AssertAllHoldAsync(cluster, value);

            await Poll.UntilAsync("all members have a snapshot of the value", async () =>
            {
                await client.PutAsync("filler", "");
                return cluster.Members.All(HasSnapshotOfValue);
            });
            foreach (var member in cluster.Members)
            {
                member.Kill();
            }

            await cluster.StartAllAsync();
            await AssertAllHoldAsync(cluster, value);

            var backup = Path.Combine(cluster.Directory, "backup.db");
            await PaxosctlAsync("--endpoints", cluster.Members[0].ClientUrl, "snapshot", "save", backup);
            await PaxosctlAsync(
                "offline",
                "restore",
                "--copy",
                "--allow-open-access",
                backup,
                "--data-dir",
                Path.Combine(cluster.Directory, "copy")
            );
        });
    }

    [Fact]
    public Task One_limit_serves_all_apis() => AllApisCluster.RunAsync(1, Flags, async member =>
        {
            var value = new string('x', ValueBytes);
            var tooLarge = new string('x', Limit + 1);

            // The second write replaces a large value, which costs more work.
            await member.PutAsync("kv/consul", value);
            await member.PutAsync("kv/consul", value);
            Assert.Equal(value, await member.Consul.GetStringAsync("kv/consul?raw"));
            member.Consul.DefaultRequestHeaders.ExpectContinue = true;
            using var refused = await member.Consul.PutAsync("kv/consul", new StringContent(tooLarge));
            Assert.Equal(HttpStatusCode.RequestEntityTooLarge, refused.StatusCode);

            using var zooKeeper = await ZkClient.ConnectAsync(member.ZooKeeperPort);
            await zooKeeper.DoAsync(ZkRequest.Create("/znode", value));
            Assert.Equal(value, (await zooKeeper.DoAsync(ZkRequest.GetData("/znode"))).Data);
            Assert.Equal(
                ZkError.ConnectionLoss,
                (await zooKeeper.AskAsync(ZkRequest.SetData("/znode", tooLarge))).Error
            );

            var json = JsonFormatter.Default.Format(Put(value));
            using var stored = await member.Etcd.PostAsync("v3/kv/put", new StringContent(json));
            Assert.Equal(HttpStatusCode.OK, stored.StatusCode);
            var error = await Assert.ThrowsAsync<RpcException>(async () =>
                await member.Grpc.Kv.PutAsync(Put(tooLarge))
            );
            Assert.Equal("etcdserver: request is too large", error.Status.Detail);
        });

    private static PutRequest Put(string value) =>
        new() { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFromUtf8(value) };

    private static bool HasSnapshotOfValue(MemberProcess member) =>
        Directory.GetFiles(member.DataDirectory, "*.state", SearchOption.AllDirectories).Length > 0
        && DataFiles.Size(Path.Combine(member.DataDirectory, "values")) >= ValueBytes;

    private static async Task AssertAllHoldAsync(TestCluster cluster, byte[] value)
    {
        foreach (var client in cluster.Clients)
        {
            var reply = await client.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("key") });
            Assert.True(reply.Kvs.Single().Value.Span.SequenceEqual(value), $"{client.Name} holds another value");
        }
    }

    private static async Task PaxosctlAsync(params string[] arguments)
    {
        var result = await Programs.RunAsync(Target.ControlProgram(), arguments);
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
