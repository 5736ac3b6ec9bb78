using Etcdserverpb;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests commands against a cluster with authentication enabled.</summary>
public sealed class UserTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync();
        var auth = _api.Client.Auth;
        foreach (var user in (string[])["root", "ann"])
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "p:w" });
        }

        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new AuthEnableRequest());
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(true, "--user=root:wrong")]
    [InlineData(false, "--user=root:p:w")]
    [InlineData(false, "--user=ann:p:w")]
    [InlineData(false)]
    public async Task Doctor_reports_a_refused_password_but_needs_no_user(bool isRefused, params string[] user)
    {
        var run = await Run.Async(_api, ["doctor", .. user, "--skip", .. Diagnosis.CheckNames]);

        Assert.Equal(isRefused, run.Output.Contains("root can't sign in", StringComparison.Ordinal));
        Assert.Equal(isRefused ? Ctl.Failure : Ctl.Success, run.Code);
    }

    [Fact]
    public async Task A_password_can_come_from_a_file()
    {
        using var folder = new TemporaryFolder();
        await File.WriteAllTextAsync(folder.At("password"), "p:w\r\nthe password of root\n");
        Dictionary<string, string> environment = new() { ["PAXOSCTL_PASSWORD_FILE"] = folder.At("password") };

        (await Run.WithAsync(environment, null, Run.GetEndpoints(_api), "user", "list", "--user=root")).AssertSuccess();
    }

    /// <summary>Signing in needs a quorum, and an operator needs the applied slot to choose a survivor.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Status_shows_the_survivor_of_a_lost_quorum()
    {
        var stopped = $"http://127.0.0.1:{FreePorts.One()}";
        _api.Store.Members =
        [
            new MemberInfo(InMemoryKvStore.Self, "one", ["http://127.0.0.1:1"], [_api.Endpoint], false),
            new MemberInfo(2, "two", ["http://127.0.0.1:2"], [stopped], false) { IsUnreachable = true },
        ];
        _api.Store.LeaderId = 0;
        _api.Store.Fault = new KvException(KvErrorCode.NoLeader);
        var slot = _api.Store.Status.AppliedSlot;

        var run = await Run.Async(_api, "status", "--cluster", "--user=root:p:w", "--timeout=5", "-w", "json");

        run.AssertFailure(Ctl.Failure, $"one has the most data (slot {slot})");
        var row = run.Json[0];
        Assert.Equal(
            ("one", "voter", slot),
            (
                row.GetProperty("name").GetString(),
                row.GetProperty("role").GetString(),
                row.GetProperty("applied").GetInt64()
            )
        );
    }

    [Theory]
    [InlineData("alarm list")]
    [InlineData("alarm disarm")]
    [InlineData("compact 1")]
    public async Task Commands_succeed_as_root_and_fail_without_a_user(string command)
    {
        var words = command.Split(' ');
        (await Run.Async(_api, [.. words, "--user=root:p:w"])).AssertSuccess();
        (await Run.Async(_api, words)).AssertFailure(
            Ctl.Failure,
            "authentication is enabled: specify a user with --user NAME:PASSWORD or PAXOSCTL_USER"
        );
    }

    [Fact]
    public async Task A_backup_requires_the_root_role()
    {
        using var folder = new TemporaryFolder();
        (await Run.Async(_api, "snapshot", "save", folder.At("b"), "--user", "root:p:w")).AssertSuccess();
        (await Run.Async(_api, "snapshot", "save", folder.At("c"), "--user", "ann:p:w")).AssertFailure(
            Ctl.Failure,
            "other requests need the root role"
        );
    }

    [Fact]
    public async Task The_password_can_come_from_the_environment_or_a_prompt()
    {
        var environment = new Dictionary<string, string> { ["PAXOSCTL_USER"] = "root:p:w" };
        (
            await Run.WithAsync(environment, null, "member", "list", $"--endpoints=127.0.0.1:{_api.Port}")
        ).AssertSuccess();
        environment = new() { ["PAXOSCTL_PASSWORD"] = "p:w" };
        (
            await Run.WithAsync(environment, null, "member", "list", "--user=root", Run.GetEndpoints(_api))
        ).AssertSuccess();
        var asked = (
            await Run.WithAsync([], "p:w\n", "member", "list", "--user", "root", $"--endpoints=127.0.0.1:{_api.Port}")
        ).AssertSuccess();
        Assert.Contains("Password for root: ", asked.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("p:w", asked.Error, StringComparison.Ordinal);
        (await Run.Async(_api, "member", "list", "--user", "root")).AssertFailure(
            Ctl.Usage,
            "--user: missing password"
        );
        (await Run.Async(_api, "member", "list", "--user", "root:wrong")).AssertFailure(
            Ctl.Failure,
            "check the user name and password."
        );
    }

    [Fact]
    public async Task A_new_cluster_gets_users_whose_roles_limit_them()
    {
        await using var api = await ApiHost.StartAsync();
        (await Run.Async(api, "auth", "enable")).AssertFailure(Ctl.Failure, "run 'paxosctl user add root' first");
        (await Run.Async(api, "user", "add", "root")).AssertFailure(Ctl.Usage, "the password is empty");
        (await Run.PipeAsync([0xEF, 0xE0], api, "user", "add", "root")).AssertFailure(Ctl.Failure, "not valid UTF-8");
        (await Run.PipeAsync("one\n"u8.ToArray(), api, "user", "add", "root")).AssertSuccess();
        (await Run.Async(api, "user", "add", "app", "--role=app")).AssertFailure(
            Ctl.Failure,
            "role app does not exist"
        );
        (await Run.Async(api, "role", "add", "app")).AssertSuccess();
        (await Run.Async(api, "role", "grant-permission", "app", "readwrite", "/app/", "--prefix")).AssertSuccess();
        string[] add = ["user", "add", "app", "--role=app", Run.GetEndpoints(api)];
        (await Run.WithAsync([], "two\ntow\n", add)).AssertFailure(Ctl.Failure, "the passwords differ");
        (await Run.WithAsync([], "two\ntwo\n", add)).AssertSuccess();
        Assert.Equal(["user roles", "app app", "root root"], (await Run.Async(api, "user", "list")).Lines);
        Assert.Equal("app readwrite prefix /app/", (await Run.Async(api, "role", "list")).Lines[1]);
        (await Run.Async(api, "auth", "enable")).AssertSuccess();

        Assert.True((await Run.Async(api, "auth", "status", "-w", "json")).Json.GetProperty("enabled").GetBoolean());
        (await Run.Async(api, "put", "/app/a", "1", "--user=app:two")).AssertSuccess();
        (await Run.Async(api, "put", "/other", "1", "--user=app:two")).AssertFailure(Ctl.Failure, "permission denied");
        (await Run.Async(api, "history", "/other", "--user=app:two")).AssertFailure(Ctl.Failure, "permission denied");

        var environment = new Dictionary<string, string> { ["PAXOSCTL_NEW_PASSWORD"] = "three" };
        (
            await Run.WithAsync(environment, null, "user", "passwd", "app", "--user=root:one", Run.GetEndpoints(api))
        ).AssertSuccess();
        (await Run.Async(api, "get", "/app/a", "--user=app:three")).AssertSuccess();
        (
            await Run.Async(api, "role", "revoke-permission", "app", "/app/", "--prefix", "--user=root:one")
        ).AssertSuccess();
        (await Run.Async(api, "get", "/app/a", "--user=app:three")).AssertFailure(Ctl.Failure, "permission denied");
        (await Run.Async(api, "user", "revoke-role", "app", "app", "--user=root:one")).AssertSuccess();
        (await Run.Async(api, "role", "delete", "app", "--user=root:one")).AssertSuccess();
        (await Run.Async(api, "user", "delete", "app", "--user=root:one")).AssertSuccess();
        (await Run.Async(api, "auth", "disable", "--user=root:one")).AssertSuccess();
        Assert.Equal(["user roles", "root root"], (await Run.Async(api, "user", "list")).Lines);
    }

    [Fact]
    public async Task Auth_closes_every_API_that_is_not_kept_open_by_name()
    {
        await using var api = await ApiHost.StartAsync(common: o => o.ServedApis = Enum.GetValues<ClientApi>());
        (await Run.Async(api, "auth", "enable", "--api=consul")).AssertFailure(
            Ctl.Failure,
            "'paxosctl auth enable' first"
        );
        (await Run.PipeAsync("one\n"u8.ToArray(), api, "user", "add", "root")).AssertSuccess();

        var first = (await Run.Async(api, "auth", "enable", "--keep-open=consul")).AssertSuccess().Output;
        var second = (await Run.Async(api, "auth", "enable", "--api=consul", "--user=root:one")).AssertSuccess().Output;

        Assert.Contains("etcd API: closed", first, StringComparison.Ordinal);
        Assert.Contains(
            "consul API: open: every client can use the catalog and the keys under consul/",
            first,
            StringComparison.Ordinal
        );
        Assert.Contains("consul API: closed", second, StringComparison.Ordinal);
        Assert.Contains("zookeeper API: closed", first, StringComparison.Ordinal);
        (await Run.Async(api, "auth", "disable", "--api=consul")).AssertFailure(Ctl.Failure, "specify a user");

        (await Run.Async(api, "auth", "disable", "--user=root:one")).AssertSuccess();
        (await Run.Async(api, "auth", "enable", "--keep-open=zookeeper")).AssertSuccess();
        Assert.Equal([ClientApi.ZooKeeper], Enum.GetValues<ClientApi>().Where(api.Store.View.Auth.IsOpen));
    }

    [Fact]
    public async Task Consul_root_shows_and_moves_the_root()
    {
        await using var api = await ApiHost.StartAsync();
        (await Run.Async(api, "consul", "root", "--set=app")).AssertFailure(Ctl.Failure, "must end with a slash");
        (await Run.Async(api, "consul", "root", "--set=app/", "--all-keys")).AssertFailure(
            Ctl.Usage,
            "exclude each other"
        );

        Assert.Equal("Consul's clients see the keys under consul/", (await Run.Async(api, "consul", "root")).Lines[0]);
        Assert.StartsWith(
            "Consul's clients see all keys; before",
            (await Run.Async(api, "consul", "root", "--all-keys")).Output,
            StringComparison.Ordinal
        );
        Assert.Equal("", api.Store.View.Auth.Apis.ConsulRoot);
    }

    [Fact]
    public async Task The_user_option_gives_a_warning_when_auth_is_disabled()
    {
        await _api.Store.ExecuteAsync(new AuthSwitchCommand(Enable: false) { Caller = Caller.Member }, default);
        Assert.Contains(
            "--user has no effect",
            (await Run.Async(_api, "member", "list", "--user", "root:p:w")).AssertSuccess().Error,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Root_password_leaves_only_a_hash_in_the_data_directory()
    {
        using var folder = new TemporaryFolder();
        string[] command = ["offline", "root-password", "--data-dir", folder.Path];
        Task<Run> RunAsync(string password) =>
            Run.WithAsync(new() { ["PAXOSCTL_NEW_PASSWORD"] = password }, null, command);

        (await RunAsync(new string('x', 73))).AssertFailure(Ctl.Usage, "at most 72 bytes");
        (await RunAsync("next")).AssertSuccess();

        Assert.True(BCrypt.Net.BCrypt.Verify("next", await File.ReadAllTextAsync(folder.At("root-password"))));
    }

    [Fact]
    public async Task Auth_off_marks_the_data_directory_of_a_stopped_member()
    {
        using var folder = new TemporaryFolder();
        (await Run.Async("offline", "auth-off")).AssertFailure(Ctl.Usage, "--config-file or --data-dir is required");
        (await Run.Async("offline", "auth-off", "--data-dir", folder.At("x"))).AssertFailure(
            Ctl.Failure,
            "does not exist"
        );
        var run = (await Run.Async("offline", "auth-off", "--data-dir", folder.Path)).AssertSuccess();
        Assert.Equal("""{"version":1}""", await File.ReadAllTextAsync(folder.At("auth-off.json")));
        Assert.Contains("paxosctl auth enable", run.Output, StringComparison.Ordinal);
        using var held = new FileStream(folder.At("LOCK"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        (await Run.Async("offline", "auth-off", "--data-dir", folder.Path)).AssertFailure(
            Ctl.Failure,
            "is in use by a running member"
        );
    }
}
