using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Runs three members with default timeouts, whose flushes take longer than an election timeout.</summary>
[Trait("Suite", "Long")]
public sealed class SlowDiskTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    [SkippableTheory]
    [InlineData(2, 1_200)]
    [InlineData(1, 2_000)]
    public async Task The_survivors_elect_a_leader_and_write_while_their_disks_stay_slow(int slow, int flushMs)
    {
        Programs.Require("strace");
        await using var cluster = await TestCluster.StartAsync("slow-disk");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Timeout);
            MemberProcess[] survivors = [cluster.Members[(leader + 1) % 3], cluster.Members[(leader + 2) % 3]];
            await using var disks = await SlowDisks.StartAsync(survivors[..slow], TimeSpan.FromMilliseconds(flushMs));

            cluster.Members[leader].Kill();

            var client = cluster.Clients[(leader + 2) % 3];
            Assert.True(await Poll.TryUntilAsync(() => TryPutAsync(client), Timeout), "no write");
        });
    }

    [SkippableFact]
    public async Task The_leader_refuses_to_move_to_a_member_that_cannot_write_or_is_down()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd waits for the transfer to time out");
        Programs.Require("strace");
        await using var cluster = await TestCluster.StartAsync("move-leader");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Timeout);
            var maintenance = cluster.Clients[leader].Maintenance;
            var target = (leader + 1) % 3;
            var id = (await cluster.Clients[target].Maintenance.StatusAsync(new StatusRequest())).Header.MemberId;
            var term = (await maintenance.StatusAsync(new StatusRequest())).RaftTerm;

            await using (await SlowDisks.StartAsync([cluster.Members[target]], TimeSpan.FromSeconds(20)))
            {
                await ExpectRefusalAsync();
            }

            cluster.Members[target].Kill();
            await ExpectRefusalAsync();

            async Task ExpectRefusalAsync()
            {
                var refusal = await Assert.ThrowsAsync<RpcException>(async () =>
                    await maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = id })
                );
                Assert.Equal(StatusCode.FailedPrecondition, refusal.StatusCode);
                Assert.Contains("is down, lags or can't write", refusal.Status.Detail, StringComparison.Ordinal);
                Assert.True(await TryPutAsync(cluster.Clients[leader]));
                Assert.Equal(term, (await maintenance.StatusAsync(new StatusRequest())).RaftTerm);
            }
        });
    }

    private static async Task<bool> TryPutAsync(MemberClient client)
    {
        try
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("key") };
            await client.Kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
            return true;
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unavailable)
        {
            return false;
        }
    }
}
