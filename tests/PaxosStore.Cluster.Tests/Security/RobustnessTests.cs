using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Security;

/// <summary>Verifies that a member keeps serving, with stable memory usage, while its ports are attacked.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class RobustnessTests
{
    private const double AllowedGrowthMegabytes = 50;
    private const int Rounds = 4;

    [SkippableFact]
    public async Task A_member_survives_malformed_traffic_on_its_ports()
    {
        await using var cluster = await TestCluster.StartAsync("robustness");
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[await cluster.LeaderAsync(TimeSpan.FromSeconds(5))];
            await AssertServingAsync(cluster);
            await AttackPortsAsync(member, seed: 0);
            await AssertServingAsync(cluster);
            var before = member.ResidentMegabytes;
            for (var round = 1; round <= Rounds; round++)
            {
                await AttackPortsAsync(member, round);
            }

            await AssertServingAsync(cluster);
            await AssertFlatAsync(member, before);
        });
    }

    [SkippableFact]
    public async Task Invalid_requests_get_clear_errors()
    {
        await using var cluster = await TestCluster.StartAsync("bad-requests", size: 1);
        await cluster.RunAsync(async () =>
        {
            using var channel = GrpcChannel.ForAddress(cluster.Members[0].ClientUrl);
            var invoker = channel.CreateCallInvoker();
            byte[] unknownFields = [0xF8, 0x3F, 0x2A, 0xFA, 0x3F, 0x03, 1, 2, 3];
            byte[] put =
            [
                .. new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("k"),
                    Value = ByteString.CopyFromUtf8("v"),
                }.ToByteArray(),
                .. unknownFields,
            ];
            var reply = PutResponse.Parser.ParseFrom(await CallAsync(invoker, "etcdserverpb.KV", "Put", put));
            Assert.True(reply.Header.Revision > 1);

            byte[] overrun = [0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F, 1];
            await AssertErrorAsync(() => CallAsync(invoker, "etcdserverpb.KV", "Put", overrun), StatusCode.Internal);
            await AssertErrorAsync(() => CallAsync(invoker, "etcdserverpb.KV", "NoSuch", []), StatusCode.Unimplemented);
            await AssertErrorAsync(() => CallAsync(invoker, "no.Such", "Thing", []), StatusCode.Unimplemented);
            var large = new PutRequest
            {
                Key = ByteString.CopyFromUtf8("k"),
                Value = ByteString.CopyFrom(new byte[1_600_000]),
            }.ToByteArray();
            await AssertErrorAsync(
                () => CallAsync(invoker, "etcdserverpb.KV", "Put", large),
                StatusCode.InvalidArgument
            );
            await cluster.WaitServingAsync(0, TimeSpan.FromSeconds(5));
        });
    }

    private static async Task AttackPortsAsync(MemberProcess member, int seed)
    {
        foreach (var port in (int[])[member.Ports.Client, member.Ports.Peer])
        {
            var random = new Random(seed);
            using var halfOpen = await HalfOpenConnections.OpenAsync(port, 150, RawAttack.Preface[..10]);
            await RawAttack.GarbageAsync(port, random, connections: 40, prefix: []);
            await RawAttack.GarbageAsync(port, random, connections: 40, prefix: RawAttack.Preface);
            await RawAttack.HugeFrameAsync(port, [0xFF, 0xFF, 0xFF, 0, 0, 0, 0, 0, 1], RawAttack.Preface);
            await RawAttack.HugeFrameAsync(port, BitConverter.GetBytes(RawAttack.HugeLength), []);
            await RawAttack.HugeFrameAsync(port, [.. BitConverter.GetBytes(RawAttack.HugeLength).Reverse()], []);
            await RawAttack.GarbageAsync(port, random, connections: 40, prefix: RawAttack.PeerPreface);
            await RawAttack.HugeFrameAsync(
                port,
                RawAttack.CreatePeerHeader(RawAttack.HugeLength),
                RawAttack.PeerPreface
            );
            Assert.True(member.IsRunning, $"port {port}: the member died");
        }

        await SendHugeMessageAsync(member);
    }

    /// <summary>Sends a well-formed request of 100 MB.</summary>
    private static async Task SendHugeMessageAsync(MemberProcess member)
    {
        using var client = new MemberClient(member.Name, member.ClientUrl);
        var huge = new PutRequest
        {
            Key = ByteString.CopyFromUtf8("huge"),
            Value = UnsafeByteOperations.UnsafeWrap(new byte[RawAttack.HugeLength]),
        };
        var error = await Assert.ThrowsAsync<RpcException>(async () =>
            await client.Kv.PutAsync(huge, deadline: MemberClient.Within(TimeSpan.FromSeconds(20)))
        );
        Assert.Contains(
            error.StatusCode,
            (StatusCode[])
                [
                    StatusCode.ResourceExhausted,
                    StatusCode.InvalidArgument,
                    StatusCode.Unavailable,
                    StatusCode.Internal,
                    StatusCode.Cancelled,
                ]
        );
    }

    private static async Task AssertServingAsync(TestCluster cluster)
    {
        foreach (var client in cluster.Clients)
        {
            for (var i = 0; i < 100; i++)
            {
                var request = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("alive"),
                    Value = ByteString.CopyFromUtf8($"{i}"),
                };
                await client.Kv.PutAsync(request, deadline: MemberClient.Within(TimeSpan.FromSeconds(10)));
            }
        }

        Assert.All(cluster.Members, n => Assert.True(n.IsRunning));
    }

    /// <summary>
    /// Checks that memory has not grown. The runtime returns memory with a delay, so the member gets some time.
    /// </summary>
    private static async Task AssertFlatAsync(MemberProcess member, double before)
    {
        await Poll.TryUntilAsync(() => member.ResidentMegabytes <= before + AllowedGrowthMegabytes);
        Assert.True(
            member.ResidentMegabytes <= before + AllowedGrowthMegabytes,
            $"{member.Name} grew from {before:F0} MB to {member.ResidentMegabytes:F0} MB"
        );
    }

    private static async Task AssertErrorAsync(Func<Task> call, params StatusCode[] codes)
    {
        var error = await Assert.ThrowsAsync<RpcException>(call);
        Assert.True(codes.Contains(error.StatusCode), $"expected {string.Join(" or ", codes)}, got {error.Status}");
    }

    private static async Task<byte[]> CallAsync(CallInvoker invoker, string service, string method, byte[] request)
    {
        var raw = Marshallers.Create(b => b, b => b);
        var options = new CallOptions(deadline: MemberClient.Within(TimeSpan.FromSeconds(10)));
        return await invoker.AsyncUnaryCall(
            new Method<byte[], byte[]>(MethodType.Unary, service, method, raw, raw),
            null,
            options,
            request
        );
    }
}
