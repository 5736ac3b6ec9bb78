using Grpc.Core;
using PaxosStore.Api.Common;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Api.Etcd.Json;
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
        "/grpc.health.v1.Health/Check",
        "/grpc.health.v1.Health/Watch",
    ];

    public static IEnumerable<object[]> Shapes =>
        from row in AuthMatrix.Rows
        from overJson in (bool[])[false, true]
        where !overJson || !NotInJson.Contains(row.Method)
        select (object[])[row.ToString(), overJson];

    [Fact]
    public void Every_method_has_a_row_and_every_row_a_method()
    {
        Assert.Equal(AuthMatrix.Methods.Order(), AuthMatrix.Rows.Select(row => row.Method).Distinct().Order());
        Assert.Equal(AuthMatrix.Rows.Count, AuthMatrix.Rows.Select(row => row.ToString()).Distinct().Count());
    }

    [Fact]
    public void Every_method_is_judged_over_json_too_or_has_no_path_there() =>
        Assert.Equal(
            AuthMatrix.Methods.Except(NotInJson).Order(),
            GatewayRoutes.All.Values.Select(method => "/" + method).Distinct().Order()
        );

    /// <summary>A method without an access rule must require the root role.</summary>
    [Fact]
    public void Methods_that_nobody_has_thought_of_are_for_root()
    {
        Assert.Equal(AccessRule.Root, AccessRules.Of("/etcdserverpb.KV/Unheard"));
        var open = AuthMatrix.Methods.Where(m => AccessRules.Of(m) == AccessRule.Anyone).Order();
        Assert.Equal(
            [
                "/etcdserverpb.Auth/AuthStatus",
                "/etcdserverpb.Auth/Authenticate",
                "/etcdserverpb.Cluster/MemberList",
                "/grpc.health.v1.Health/Check",
                "/grpc.health.v1.Health/Watch",
            ],
            open
        );
    }

    [Theory]
    [MemberData(nameof(Shapes))]
    public async Task Is_judged_by_who_asks(string shape, bool overJson)
    {
        var row = AuthMatrix.Rows.Single(r => r.ToString() == shape);
        await using var world = await AuthWorld.CreateAsync();
        using var client = new EtcdClient(world.Api.Endpoint, overJson);
        var verdicts = new List<char>
        {
            await row.EvaluateAsync(client, []),
            await row.EvaluateAsync(client, new Metadata { { "token", "ABCDEFGHIJKLMNOP.7" } }),
        };
        foreach (var user in AuthTestUsers.Users)
        {
            await world.AsAsync(user);
        }

        var root = await world.AsAsync(AuthTestUsers.Root);
        world.ChangeBeforeEveryCommand();
        verdicts.Add(await row.EvaluateAsync(client, root));
        world.ChangeNoMore();
        foreach (var user in (string[])[.. AuthTestUsers.Users, AuthTestUsers.Root])
        {
            verdicts.Add(await row.EvaluateAsync(client, await world.AsAsync(user)));
        }

        Assert.Equal(row.Expected, string.Concat(verdicts));
    }

    [Fact]
    public async Task Nobody_is_refused_while_callers_are_not_checked()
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
