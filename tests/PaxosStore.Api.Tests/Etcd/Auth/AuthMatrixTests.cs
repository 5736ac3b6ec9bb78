using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Testing;
using PaxosStore.Testing.Users;

namespace PaxosStore.Api.Tests.Etcd.Auth;

/// <summary>Tests authorization for each combination of method, request variant and credential.</summary>
public sealed class AuthMatrixTests
{
    // Methods for which etcd's JSON gateway has no path.
    private static readonly string[] NotInJson =
    [
        "/etcdserverpb.KV/RangeStream",
        "/paxosstorepb.Retry/Register",
        "/paxosstorepb.Sequence/Write",
        "/paxosstorepb.Apis/Status",
        "/paxosstorepb.Apis/Switch",
        "/paxosstorepb.Apis/SetConsulRoot",
        "/paxosstorepb.Quotas/List",
        "/paxosstorepb.Quotas/Set",
        "/paxosstorepb.Quotas/Remove",
        "/paxosstorepb.Leases/List",
        "/paxosstorepb.Leases/RevokeUnused",
        "/paxosstorepb.Restore/Status",
        "/paxosstorepb.Restore/RequestBackup",
        "/paxosstorepb.Restore/Summary",
        "/paxosstorepb.Restore/Held",
        "/paxosstorepb.Restore/Step",
        "/paxosstorepb.History/Changes",
        "/paxosstorepb.History/Versions",
        "/paxosstorepb.History/List",
        "/paxosstorepb.History/Revert",
        "/paxosstorepb.History/Erase",
        "/paxosstorepb.Load/Top",
        "/paxosstorepb.Report/Health",
        "/grpc.health.v1.Health/Check",
        "/grpc.health.v1.Health/Watch",
    ];

    public static IEnumerable<object[]> Cases =>
        from row in AuthMatrix.Rows
        from overJson in (bool[])[false, true]
        where !overJson || !NotInJson.Contains(row.Method)
        select (object[])[row.ToString(), overJson];

    [Fact]
    public void The_matrix_covers_every_method_without_duplicates()
    {
        Assert.Equal(AuthMatrix.Methods.Order(), AuthMatrix.Rows.Select(row => row.Method).Distinct().Order());
        Assert.Equal(AuthMatrix.Rows.Count, AuthMatrix.Rows.Select(row => row.ToString()).Distinct().Count());
    }

    [Fact]
    public void The_matrix_covers_every_json_gateway_route() =>
        Assert.Equal(
            AuthMatrix.Methods.Except(NotInJson).Order(),
            GatewayRoutes.All.Values.Select(method => "/" + method).Distinct().Order()
        );

    /// <summary>A method without an access rule must require the root role.</summary>
    [Fact]
    public void Methods_without_an_access_rule_require_root()
    {
        Assert.Equal(AccessRule.Root, AccessRules.GetRule("/etcdserverpb.KV/Unheard"));
        var open = AuthMatrix.Methods.Where(m => AccessRules.GetRule(m) == AccessRule.Anyone).Order();
        Assert.Equal(
            [
                "/etcdserverpb.Auth/AuthStatus",
                "/etcdserverpb.Auth/Authenticate",
                "/etcdserverpb.Cluster/MemberList",
                "/grpc.health.v1.Health/Check",
                "/grpc.health.v1.Health/Watch",
                "/paxosstorepb.Apis/Status",
                "/paxosstorepb.Restore/Status",
            ],
            open
        );
    }

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Cases))]
    public async Task Each_credential_gets_the_expected_access(string name, bool overJson)
    {
        var row = AuthMatrix.Rows.Single(r => r.ToString() == name);
        await using var fixture = await AuthFixture.CreateAsync();
        using var client = new EtcdClient(fixture.Api.Endpoint, overJson);
        var verdicts = new List<char>
        {
            await row.EvaluateAsync(client, []),
            await row.EvaluateAsync(client, new Metadata { { "token", "ABCDEFGHIJKLMNOP.7" } }),
        };
        foreach (var user in AuthTestUsers.Users)
        {
            await fixture.CredentialsForAsync(user);
        }

        var root = await fixture.CredentialsForAsync(AuthTestUsers.Root);
        fixture.ChangeRootBeforeEveryCommand();
        verdicts.Add(await row.EvaluateAsync(client, root));
        fixture.StopChangingRoot();
        foreach (var user in (string[])[.. AuthTestUsers.Users, AuthTestUsers.Root])
        {
            verdicts.Add(await row.EvaluateAsync(client, await fixture.CredentialsForAsync(user)));
        }

        Assert.Equal(row.Expected, string.Concat(verdicts));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task All_calls_are_allowed_while_auth_is_disabled()
    {
        foreach (var row in AuthMatrix.Rows)
        {
            await using var api = await ApiHost.StartAsync();
            foreach (
                var credential in (Metadata[])
                    [
                        [],
                        new Metadata { { "authorization", "Bearer ABCDEFGHIJKLMNOP.7" } },
                    ]
            )
            {
                Assert.True(await row.EvaluateAsync(api.Client, credential, lenient: true) == '+', row.ToString());
            }
        }
    }
}
