using System.Collections.Concurrent;
using System.Text;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Api.Tests.Consul;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Paxosstorepb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The three APIs share one store, but neither their keys nor their rights for anonymous callers.</summary>
public sealed class SeparateApisTests : IAsyncLifetime, IDisposable
{
    private const string EtcdKey = "/service/demo/leader";
    private const string Secret = "22222222-0000-4000-8000-000000000000";

    private readonly Metadata _root = [];
    private ConsulHost _consul = null!;
    private ZooKeeperHost _others = null!;
    private EtcdClient _etcd = null!;

    private ConsulClient Anonymous => new(_consul.Address);

    private ConsulClient Root => WithPassword("root:secret");

    public async Task InitializeAsync()
    {
        _consul = await ConsulHost.StartAsync();
        _others = await ZooKeeperHost.StartAsync(_consul.Store);
        _etcd = new EtcdClient(_others.Http.ToString());
        await _etcd.Kv.PutAsync(new PutRequest { Key = Bytes(EtcdKey), Value = Bytes("pg1") });
    }

    public async Task DisposeAsync()
    {
        await _others.DisposeAsync();
        await _consul.DisposeAsync();
    }

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public Task A_Consul_snapshot_does_not_give_away_the_keys_of_etcd_while_there_are_no_passwords() =>
        Anonymous.FailsAsync("GET snapshot", 403, "Permission denied: a snapshot contains the data of the other APIs");

    [Fact]
    public async Task Consul_lists_and_deletes_only_the_keys_under_its_root()
    {
        await Anonymous.OkAsync("PUT kv/app/a 1");
        Assert.Equal([EtcdKey, "consul/app/a"], await EtcdKeysAsync());
        Assert.Equal(["app/a"], (await Anonymous.OkAsync("GET kv/?recurse")).Column("Key"));
        Assert.Equal("""["app/"]""", (await Anonymous.OkAsync("GET kv/?keys&separator=/")).Body.Trim());
        var tree = await Anonymous.OkAsync("""PUT txn [{"KV":{"Verb":"get-tree","Key":"a"}}]""");
        Assert.Equal("app/a", (string?)Assert.Single(tree.Json["Results"]!.AsArray())!["KV"]!["Key"]);

        await Anonymous.OkAsync("DELETE kv/?recurse");

        Assert.Equal([EtcdKey], await EtcdKeysAsync());
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_real_Consul_imports_the_export()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync();
        await Anonymous.OkAsync("PUT kv/app/a?flags=7 1");

        var export = await ConsulKvAsync(_consul.Address, "export", "");
        await ConsulKvAsync(real.Address, "import", export);

        Assert.Contains("app/a", export, StringComparison.Ordinal);
        Assert.Equal(export, await ConsulKvAsync(real.Address, "export", ""));

        static async Task<string> ConsulKvAsync(Uri address, string verb, string argument)
        {
            var result = await Programs.RunAsync("consul", ["kv", verb, $"-http-addr={address.Authority}", argument]);
            Assert.True(result.ExitCode == 0, result.ToString());
            return result.Output;
        }
    }

    [Fact]
    public async Task A_move_of_the_root_ends_a_blocking_query_with_a_higher_index()
    {
        await _etcd.Kv.PutAsync(new PutRequest { Key = Bytes("other/k"), Value = Bytes("new") });
        await Anonymous.OkAsync("PUT kv/k old");
        var index = long.Parse((await Anonymous.OkAsync("GET kv/k")).Headers["X-Consul-Index"]);
        var blocked = Anonymous.OkAsync($"GET kv/k?raw&index={index}");

        await MoveRootAsync("other/");

        var reply = await blocked.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal("new", reply.Body);
        Assert.True(long.Parse(reply.Headers["X-Consul-Index"]) > index);
    }

    [Fact]
    public async Task A_write_that_a_move_overtakes_lands_under_the_new_root()
    {
        BeforeNext<ConsulTxnCommand>(new ConsulRootCommand("other/"));

        await Anonymous.OkAsync("PUT kv/k 1");

        Assert.Equal([EtcdKey, "other/k"], await EtcdKeysAsync());
    }

    [Fact]
    public async Task The_root_does_not_move_while_a_lock_is_held()
    {
        var session = (await Anonymous.OkAsync("PUT session/create")).Json["ID"];
        await Anonymous.OkAsync($"PUT kv/leader?acquire={session}");

        var error = await Assert.ThrowsAsync<RpcException>(() => MoveRootAsync("other/"));

        Assert.Equal("etcdserver: Consul sessions hold locks", error.Status.Detail);
        await Anonymous.OkAsync($"PUT kv/leader?release={session}");
        await MoveRootAsync("other/");
    }

    [Fact]
    public async Task The_key_rules_of_a_token_follow_the_root()
    {
        await EnableAuthAsync();
        var app = await CreateTokenAsync("""key_prefix \"\" { policy = \"write\" } key \"no\" { policy = \"deny\" }""");
        await CloseAsync(ApiName.Consul);

        foreach (var root in (string[])["consul/", "other/"])
        {
            await MoveRootAsync(root);
            await app.OkAsync("PUT kv/yes 1");
            await app.FailsAsync("PUT kv/no 1", 403, "Permission denied");
        }

        await app.OkAsync("DELETE kv/y?recurse");
        Assert.Equal([EtcdKey, "consul/yes"], await EtcdKeysAsync());
    }

    [Fact]
    public async Task Passwords_change_nothing_for_the_clients_of_a_Consul_API_that_is_kept_open()
    {
        await Anonymous.OkAsync("""PUT agent/service/register {"Name":"web","Address":"10.1.2.3"}""");
        await Anonymous.OkAsync($$"""POST query {"Service":{"Service":"web"},"Token":"{{Secret}}"}""");
        await EnableAuthAsync();

        // Clients may still send credentials that were meant for another server.
        ConsulClient[] clients =
        [
            Anonymous,
            Anonymous.WithToken(Secret),
            Anonymous.WithToken("no UUID"),
            WithPassword("root:wrong"),
            WithPassword("nobody:secret"),
        ];
        foreach (var client in clients)
        {
            var session = (await client.OkAsync("PUT session/create")).Json["ID"];
            Assert.Equal("true", (await client.OkAsync($"PUT kv/{session}?acquire={session}")).Body.Trim());
            await client.OkAsync($"PUT session/renew/{session}");
            await client.OkAsync("PUT event/fire/deploy");
            await client.OkAsync("GET agent/self");
            await client.OkAsync("GET operator/raft/configuration");
            await client.OkAsync("""PUT catalog/register {"Node":"x","Address":"10.0.0.1"}""");
            await client.OkAsync(
                """POST query {"Service":{"Service":"db"},"Session":"SESSION"}""".Replace(
                    "SESSION",
                    $"{session}",
                    StringComparison.Ordinal
                )
            );
            await client.OkAsync("DELETE kv/?recurse");
            await client.OkAsync($"PUT session/destroy/{session}");
            var query = Assert.Single((await client.OkAsync("GET query")).Column("ID"));
            Assert.Single((await client.OkAsync($"GET query/{query}/execute")).Json["Nodes"]!.AsArray());
            await client.FailsAsync("GET acl/token/self", 401, "ACL support disabled");
        }

        Assert.Equal([EtcdKey], await EtcdKeysAsync());
    }

    [Fact]
    public async Task The_request_of_etcd_closes_all_APIs_but_none_that_was_opened_by_name_afterwards()
    {
        await Anonymous.OkAsync("PUT kv/secret 1");
        await AddRootAsync();

        await _etcd.Auth.AuthEnableAsync(new AuthEnableRequest());

        await Anonymous.FailsAsync("GET kv/secret", 403, "Permission denied");
        using var znodes = await ZkClient.ConnectAsync(_others.Port);
        Assert.Equal(ZkError.NoAuth, (await znodes.AskAsync(ZkRequest.Create("/a"))).Error);

        _root.Add("token", (await _etcd.Auth.AuthenticateAsync(new() { Name = "root", Password = "secret" })).Token);
        await _etcd.Apis.SwitchAsync(new() { Api = ApiName.Consul, Close = false }, _root);
        await _etcd.Auth.AuthEnableAsync(new AuthEnableRequest(), _root);
        await Anonymous.OkAsync("GET kv/secret");
    }

    [Theory]
    [InlineData("PUT session/create", "consul")]
    [InlineData("""PUT agent/service/register {"Name":"web"}""", "consul")]
    [InlineData(null, "zookeeper")]
    public async Task The_request_of_etcd_locks_out_no_running_client_of_another_API(string? request, string api)
    {
        await AddRootAsync();
        using var znodes = request is null ? await ZkClient.ConnectAsync(_others.Port) : null;
        await Anonymous.OkAsync(request ?? "PUT kv/unused 1");

        var error = await Assert.ThrowsAsync<RpcException>(async () => await _etcd.Auth.AuthEnableAsync(new()));

        Assert.Contains($"'paxosctl auth enable --keep-open {api}'", error.Status.Detail, StringComparison.Ordinal);
        Assert.False(_consul.Store.View.Auth.Enabled);
    }

    [Fact]
    public async Task An_open_Consul_API_is_no_way_to_users_or_backups()
    {
        await EnableAuthAsync();

        foreach (var client in (ConsulClient[])[Anonymous, WithPassword("root:wrong")])
        {
            await client.FailsAsync("GET snapshot", 403, "Permission denied");
            await client.FailsAsync("PUT acl/bootstrap", 403, "needs the store's root");
            await client.FailsAsync("""PUT acl/token {"Roles":[{"Name":"root"}]}""", 401, "ACL support disabled");
            await client.FailsAsync("GET acl/tokens", 401, "ACL support disabled");
            await client.FailsAsync("DELETE acl/policy/" + Secret, 403, "Permission denied");
        }

        await Root.OkAsync("GET snapshot");
        await Root.OkAsync("PUT acl/bootstrap");
    }

    [Fact]
    public async Task A_Consul_API_that_shares_all_keys_closes_with_etcd_and_stays_closed()
    {
        await MoveRootAsync("");
        Assert.Equal([EtcdKey], (await Anonymous.OkAsync("GET kv/?recurse")).Column("Key"));

        await EnableAuthAsync(ApiName.Zookeeper);

        await Anonymous.FailsAsync("DELETE kv/?recurse", 403, "Permission denied");
        var error = await Assert.ThrowsAsync<RpcException>(async () =>
            await _etcd.Apis.SwitchAsync(new() { Api = ApiName.Consul, Close = false }, _root)
        );
        Assert.Equal("etcdserver: the API shares etcd's keys", error.Status.Detail);
        Assert.Equal([ApiName.Zookeeper], (await MoveRootAsync("consul/")).Open);
    }

    [Fact]
    public async Task Requests_in_flight_survive_a_switch_if_their_caller_may_still_send_them()
    {
        await AddRootAsync();
        BeforeNext<ConsulTxnCommand>(new AuthSwitchCommand(Enable: true));
        await Anonymous.OkAsync("PUT kv/a 1");

        var app = await CreateTokenAsync("""key_prefix \"\" { policy = \"write\" }""");
        BeforeNext<ConsulTxnCommand>(new ApiSwitchCommand(ClientApi.Consul, Close: true));
        await app.OkAsync("PUT kv/b 1");

        await RunAsync(new ApiSwitchCommand(ClientApi.Consul, Close: false));
        BeforeNext<ConsulTxnCommand>(new ApiSwitchCommand(ClientApi.Consul, Close: true));
        await Anonymous.FailsAsync("PUT kv/c 1", 403, "Permission denied");
    }

    [Fact]
    public async Task A_ZooKeeper_connection_lasts_until_its_own_API_is_closed()
    {
        using var anonymous = await ZkClient.ConnectAsync(_others.Port);
        using var user = await ZkClient.ConnectAsync(_others.Port);
        await anonymous.DoAsync(ZkRequest.Auth("root:for a znode ACL"), ZkRequest.Create("/a"));
        await user.DoAsync(ZkRequest.Auth("root:secret"));

        await EnableAuthAsync();
        await CloseAsync(ApiName.Consul);

        await anonymous.DoAsync(ZkRequest.SetData("/a", "1"), ZkRequest.GetData("/a"));
        Assert.DoesNotContain("not executed", await ZkClient.WordAsync(_others.Port, "dump"), StringComparison.Ordinal);

        await CloseAsync(ApiName.Zookeeper);

        await Assert.ThrowsAnyAsync<IOException>(() => anonymous.AskAsync(ZkRequest.GetData("/a")));
        Assert.Equal("1", (await user.DoAsync(ZkRequest.GetData("/a"))).Data);
    }

    [Fact]
    public async Task A_closed_ZooKeeper_API_stores_a_session_only_after_its_sign_in()
    {
        await EnableAuthAsync();
        await CloseAsync(ApiName.Zookeeper);
        var commands = new ConcurrentQueue<KvCommand>();
        _consul.Store.BeforeCommand = commands.Enqueue;

        using var client = await ZkClient.ConnectAsync(_others.Port);
        await client.DoAsync(ZkRequest.Ping());
        using var guesser = await ZkClient.ConnectAsync(_others.Port, resume: new ZkSession(1, new byte[16], 0));
        Assert.Equal(0, guesser.Session.TimeoutMs);
        Assert.DoesNotContain(commands, command => command is ZnodeConnectCommand);

        await client.DoAsync(ZkRequest.Auth("root:secret"));
        using var resumed = await ZkClient.ConnectAsync(_others.Port, resume: client.Session);
        Assert.Equal(client.Session.Id, resumed.Session.Id);
    }

    [Fact]
    public async Task A_health_check_cannot_use_the_routes_that_write_with_GET()
    {
        await Anonymous.OkAsync("""PUT agent/service/register {"Name":"web"}""");

        var reply = await Anonymous
            .WithHeader(BrowserPolicy.ProbeHeader, "n1")
            .SendAsync("GET agent/service/deregister/web");

        Assert.Equal(405, reply.Status);
        await Anonymous.OkAsync("GET agent/service/web");
    }

    [Fact]
    public async Task A_node_ID_has_one_node_and_a_live_node_keeps_its_name()
    {
        const string alive = """ "Check":{"CheckID":"serfHealth","Name":"s","Status":"passing"} """;
        const string other = "33333333-0000-4000-8000-000000000000";
        await Anonymous.OkAsync(Register("a", Secret));

        await Anonymous.OkAsync(Register("b", Secret));

        Assert.Equal("null", (await Anonymous.OkAsync("GET catalog/node/a")).Body.Trim());
        await Anonymous.FailsAsync(Register("b", other), 500, "failed inserting node: Error while renaming Node ID");

        static string Register(string name, string id) =>
            $$"""PUT catalog/register {"Node":"{{name}}","ID":"{{id}}","Address":"10.0.0.1",{{alive}}}""";
    }

    private ConsulClient WithPassword(string login) =>
        Anonymous.WithHeader("Authorization", "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(login)));

    private async Task<ConsulClient> CreateTokenAsync(string rules)
    {
        await Root.OkAsync($$"""PUT acl/policy {"Name":"app","Rules":"{{rules}}"}""");
        await Root.OkAsync($$"""PUT acl/token {"SecretID":"{{Secret}}","Policies":[{"Name":"app"}]}""");
        return Anonymous.WithToken(Secret);
    }

    private async Task AddRootAsync()
    {
        await RunAsync(new UserAddCommand("root", BCrypt.Net.BCrypt.HashPassword("secret", 4)));
        await RunAsync(new UserRoleCommand("root", "root", Grant: true));
    }

    private Task EnableAuthAsync() => EnableAuthAsync(ApiName.Consul, ApiName.Zookeeper);

    private async Task EnableAuthAsync(params ApiName[] keptOpen)
    {
        await AddRootAsync();
        await _etcd.Apis.SwitchAsync(
            new()
            {
                Api = ApiName.Etcd,
                Close = true,
                KeepOpen = { keptOpen },
            }
        );
        _root.Add("token", (await _etcd.Auth.AuthenticateAsync(new() { Name = "root", Password = "secret" })).Token);
    }

    private async Task CloseAsync(ApiName api) =>
        await _etcd.Apis.SwitchAsync(new() { Api = api, Close = true }, _root);

    private async Task<ApisStatus> MoveRootAsync(string root) =>
        await _etcd.Apis.SetConsulRootAsync(new() { Root = root }, _root);

    private async Task<string[]> EtcdKeysAsync()
    {
        var all = await _etcd.Kv.RangeAsync(new RangeRequest { Key = Bytes("\0"), RangeEnd = Bytes("\0") }, _root);
        return [.. all.Kvs.Select(pair => pair.Key.ToStringUtf8())];
    }

    private async Task RunAsync(KvCommand command) =>
        await _consul.Store.ExecuteAsync(command with { Caller = Caller.Member }, default);

    /// <summary>Applies a command just before the next one of a type, which the API has already authorized.</summary>
    private void BeforeNext<T>(KvCommand first) =>
        _consul.Store.BeforeCommand = command =>
        {
            if (command is T)
            {
                _consul.Store.BeforeCommand = null;
                Assert.True(RunAsync(first).IsCompletedSuccessfully);
            }
        };
}
