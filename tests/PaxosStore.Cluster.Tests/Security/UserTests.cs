using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Security;

/// <summary>Verifies that all members share users, roles and tokens.</summary>
[Trait("Suite", "Long")]
public class UserTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("key");

    [SkippableFact]
    public async Task A_token_works_on_every_member_immediately_and_after_a_cluster_restart()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd keeps tokens in the memory of the member that issued them");
        await using var cluster = await TestCluster.StartAsync("users");
        await cluster.RunAsync(async () =>
        {
            var auth = cluster.Clients[0].Auth;
            await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
            await auth.AuthEnableAsync(new AuthEnableRequest());

            // The test uses each new token at another member immediately. Even a lagging member must accept the token.
            var root = new Metadata();
            for (var round = 0; round < 10; round++)
            {
                root = await SignInAsync(cluster.Clients[round % 3]);
                var other = cluster.Clients[(round + 1) % 3];
                await other.Kv.PutAsync(
                    new PutRequest { Key = Key, Value = ByteString.CopyFromUtf8($"{round}") },
                    root,
                    MemberClient.Within(Timeout)
                );
                await cluster
                    .Clients[(round + 2) % 3]
                    .Kv.RangeAsync(
                        new RangeRequest { Key = Key, Serializable = true },
                        root,
                        MemberClient.Within(Timeout)
                    );

                // Role changes must not invalidate the token on any member.
                await other.Auth.RoleAddAsync(
                    new AuthRoleAddRequest { Name = $"role{round}" },
                    root,
                    MemberClient.Within(Timeout)
                );
                await cluster
                    .Clients[round % 3]
                    .Auth.RoleDeleteAsync(
                        new AuthRoleDeleteRequest { Role = $"role{round}" },
                        root,
                        MemberClient.Within(Timeout)
                    );
            }

            foreach (var client in cluster.Clients)
            {
                var refused = await Assert.ThrowsAsync<RpcException>(async () =>
                    await client.Kv.PutAsync(new PutRequest { Key = Key }, deadline: MemberClient.Within(Timeout))
                );
                Assert.Equal("etcdserver: user name is empty", refused.Status.Detail);
            }

            foreach (var member in cluster.Members)
            {
                member.Kill();
            }

            foreach (var member in cluster.Members)
            {
                await member.WaitExitAsync(Timeout);
            }

            foreach (var member in cluster.Members)
            {
                member.Start();
            }

            await Task.WhenAll(cluster.Members.Select(n => n.WaitReadyAsync(Timeout)));
            foreach (var client in cluster.Clients)
            {
                var reply = await client.Kv.RangeAsync(
                    new RangeRequest { Key = Key },
                    root,
                    MemberClient.Within(Timeout)
                );
                Assert.Equal("9", reply.Kvs[0].Value.ToStringUtf8());
            }
        });
    }

    private static async Task<Metadata> SignInAsync(MemberClient client)
    {
        var reply = await client.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "root", Password = "secret" },
            deadline: MemberClient.Within(Timeout)
        );
        return new Metadata { { "token", reply.Token } };
    }
}
