using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>
/// Verifies that a member without a quorum fails writes and linearizable reads within the request timeout, and still
/// serves serializable reads.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public class MinorityTests
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan Slack = TimeSpan.FromSeconds(1.5);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("kept");

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_without_a_quorum_is_unavailable_and_recovers_automatically(bool leaderRemains)
    {
        await using var cluster = await TestCluster.StartAsync("minority");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Slack);
            var remaining = leaderRemains ? leader : (leader + 1) % 3;
            var member = cluster.Clients[remaining];
            await member.Kv.PutAsync(new PutRequest { Key = Key, Value = ByteString.CopyFromUtf8("before") });
            await member.ReadRevisionAsync(Slack);
            foreach (var other in cluster.Members.Where((_, i) => i != remaining))
            {
                await other.StopAsync(TimeSpan.FromSeconds(10));
            }

            await Task.WhenAll(
                AssertUnavailableAsync("put", d =>
                    member.Kv.PutAsync(
                        new PutRequest { Key = Key, Value = ByteString.CopyFromUtf8("during") },
                        deadline: d
                    )
                ),
                AssertUnavailableAsync("range", d => member.Kv.RangeAsync(new RangeRequest { Key = Key }, deadline: d)),
                AssertUnavailableAsync("delete", d =>
                    member.Kv.DeleteRangeAsync(
                        new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("other") },
                        deadline: d
                    )
                ),
                AssertUnavailableAsync("grant", d =>
                    member.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 }, deadline: d)
                )
            );
            Assert.Equal("before", await ReadLocallyAsync(member));

            await cluster.StartAllAsync();
            var reply = await member.Kv.RangeAsync(
                new RangeRequest { Key = Key },
                deadline: MemberClient.Within(RequestTimeout)
            );
            Assert.Contains(reply.Kvs[0].Value.ToStringUtf8(), (string[])["before", "during"]);
            await member.Kv.PutAsync(
                new PutRequest { Key = Key, Value = ByteString.CopyFromUtf8("after") },
                deadline: MemberClient.Within(RequestTimeout)
            );
        });
    }

    private static async Task AssertUnavailableAsync<T>(string what, Func<DateTime, AsyncUnaryCall<T>> call)
    {
        var stopwatch = Stopwatch.StartNew();
        var error = await Assert.ThrowsAsync<RpcException>(async () =>
            await call(MemberClient.Within(RequestTimeout * 2))
        );
        Assert.True(error.StatusCode == StatusCode.Unavailable, $"{what} without a quorum: {error.Status}");
        Assert.True(
            stopwatch.Elapsed < RequestTimeout + Slack,
            $"{what} without a quorum took {stopwatch.Elapsed.TotalSeconds:F1} s to fail"
        );
    }

    private static async Task<string> ReadLocallyAsync(MemberClient member)
    {
        var reply = await member.Kv.RangeAsync(
            new RangeRequest { Key = Key, Serializable = true },
            deadline: MemberClient.Within(Slack)
        );
        return reply.Kvs[0].Value.ToStringUtf8();
    }
}
