using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests;

/// <summary>Tests a cluster of real server processes as part of the quick suite.</summary>
public class SmokeTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [SkippableFact]
    public async Task Three_members_keep_their_writes_when_the_leader_is_killed()
    {
        await using var cluster = await TestCluster.StartAsync("smoke");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Timeout);
            await PutAsync(cluster.Clients[leader], "a");

            cluster.Members[leader].Kill();
            await PutAsync(cluster.Clients[await cluster.LeaderAsync(Timeout)], "b");
            await cluster.StartAllAsync();

            var range = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8("a"),
                RangeEnd = ByteString.CopyFromUtf8("c"),
            };
            foreach (var client in cluster.Clients)
            {
                var reply = await client.Kv.RangeAsync(range, deadline: MemberClient.Within(Timeout));
                Assert.Equal(["a", "b"], reply.Kvs.Select(kv => kv.Key.ToStringUtf8()));
            }
        });
    }

    private static async Task PutAsync(MemberClient client, string key) =>
        await client.Kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8(key) },
            deadline: MemberClient.Within(Timeout)
        );
}
