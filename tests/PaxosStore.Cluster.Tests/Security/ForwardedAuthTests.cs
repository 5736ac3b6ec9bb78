using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using PaxosStore.Testing.Users;

namespace PaxosStore.Cluster.Tests.Security;

/// <summary>
/// Verifies that a follower makes the same authorization decisions as the leader for every row of the matrix.
/// </summary>
[Trait("Suite", "Long")]
public class ForwardedAuthTests
{
    // Index of the credential that needs a change of users before every command; this test skips it.
    private const int ChangingUsers = 2;
    private static readonly ByteString AllKeys = ByteString.CopyFrom(0);

    [SkippableFact]
    public async Task A_follower_authorizes_requests_like_the_leader()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the expected results are specific to PaxosStore");
        await using var cluster = await TestCluster.StartAsync(new ClusterPlan("forwarded", 3, ["--bcrypt-cost=4"]));
        await cluster.RunAsync(async () =>
        {
            var clients = cluster.Members.Select(n => new EtcdClient(n.ClientUrl)).ToArray();
            var differences = new List<string>();
            foreach (var row in AuthMatrix.Rows)
            {
                await AuthTestUsers.CreateAsync(clients[0]);
                var (asked, other) = await FollowersAsync(clients);
                var actual = await EvaluateAsync(row, asked, other);
                var expected = row.Expected.Remove(ChangingUsers, 1);
                if (actual != expected)
                {
                    differences.Add($"{row}: {actual} instead of {expected}");
                }

                await ResetStoreAsync(clients[0]);
            }

            foreach (var client in clients)
            {
                client.Dispose();
            }

            Assert.Empty(differences);
        });
    }

    private static async Task<string> EvaluateAsync(AuthRow row, EtcdClient asked, EtcdClient other)
    {
        var verdicts = new List<char>();
        var root = await SignInAsync(other, AuthTestUsers.Root);

        // Let the follower catch up, so that serializable reads see the new users.
        await asked.Kv.RangeAsync(new RangeRequest { Key = AllKeys }, root);
        foreach (
            var credential in (Metadata[])
                [
                    [],
                    Token("ABCDEFGHIJKLMNOP.7"),
                ]
        )
        {
            verdicts.Add(await row.EvaluateAsync(asked, credential));
        }

        var users = new List<Metadata>();
        foreach (var user in AuthTestUsers.Users)
        {
            users.Add(await SignInAsync(other, user));
        }

        foreach (var credential in (Metadata[])[.. users, root])
        {
            verdicts.Add(await row.EvaluateAsync(asked, credential));
        }

        return string.Concat(verdicts);
    }

    private static async Task<(EtcdClient Asked, EtcdClient Other)> FollowersAsync(EtcdClient[] clients)
    {
        var root = await SignInAsync(clients[0], AuthTestUsers.Root);
        var followers = new List<EtcdClient>();
        foreach (var client in clients)
        {
            var status = await client.Maintenance.StatusAsync(new StatusRequest(), root);
            if (status.Leader != status.Header.MemberId)
            {
                followers.Add(client);
            }
        }

        return (followers[0], followers[^1]);
    }

    /// <summary>Empties the store and disables authentication.</summary>
    private static async Task ResetStoreAsync(EtcdClient client)
    {
        if ((await client.Auth.AuthStatusAsync(new AuthStatusRequest())).Enabled)
        {
            await client.Auth.AuthDisableAsync(new AuthDisableRequest(), await SignInAsync(client, AuthTestUsers.Root));
        }

        foreach (var user in (await client.Auth.UserListAsync(new AuthUserListRequest())).Users)
        {
            await client.Auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = user });
        }

        foreach (var role in (await client.Auth.RoleListAsync(new AuthRoleListRequest())).Roles)
        {
            await client.Auth.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = role });
        }

        foreach (var lease in (await client.Lease.LeaseLeasesAsync(new LeaseLeasesRequest())).Leases)
        {
            await client.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID });
        }

        foreach (
            var member in (
                await client.Cluster.MemberListAsync(new MemberListRequest { Linearizable = true })
            ).Members.Where(m => m.IsLearner)
        )
        {
            await client.Cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = member.ID });
        }

        foreach (var alarm in (await client.Maintenance.AlarmAsync(new AlarmRequest())).Alarms)
        {
            await client.Maintenance.AlarmAsync(
                new AlarmRequest
                {
                    Action = AlarmRequest.Types.AlarmAction.Deactivate,
                    MemberID = alarm.MemberID,
                    Alarm = alarm.Alarm,
                }
            );
        }

        await client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = AllKeys, RangeEnd = AllKeys });
    }

    private static async Task<Metadata> SignInAsync(EtcdClient client, string user) =>
        Token((await client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = user })).Token);

    private static Metadata Token(string token) => new() { { "token", token } };
}
