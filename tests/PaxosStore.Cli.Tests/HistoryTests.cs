using System.Diagnostics;
using System.Text.Json;
using Google.Protobuf;
using PaxosStore.Kv.Keys;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests <c>changes</c>, <c>revert</c>, <c>top</c> and <c>lease</c>.</summary>
public sealed class HistoryTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task A_deleted_prefix_is_one_line_and_the_printed_command_brings_it_back()
    {
        await RunAsync("put p/a 1", "put p/b 2", "put other 3");
        var deleted = await RunAsync("del p/ --prefix");

        var changes = await RunAsync("changes --since=1h");
        Assert.Matches(@"^5 20\S+Z - 127.0.0.1 etcd deleted 2 keys in p/\*$", changes.Lines[^1]);
        Assert.Equal(5, changes.Lines.Length);
        Assert.Equal("to undo this: paxosctl revert --to 4 p/\n", deleted.Error);

        (await Run.Async(_api, "revert", "--to=4", "p/")).AssertFailure(Ctl.Usage, "add --yes");
        var dryRun = await RunAsync("revert --to 4 p/ --dry-run");
        Assert.Equal(["create p/a: \"1\"", "create p/b: \"2\""], dryRun.Lines[..2]);
        Assert.Empty((await RunAsync("get p/ --prefix")).Lines);

        Assert.Contains("revert --to 5 p/", (await RunAsync("revert --to 4 p/ --yes")).Error, StringComparison.Ordinal);
        Assert.Equal(["p/a", "1", "p/b", "2"], (await RunAsync("get p/ --prefix")).Lines);
        Assert.StartsWith("nothing to revert", (await RunAsync("revert --to 0s p/")).Output, StringComparison.Ordinal);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_revert_of_a_name_leaves_the_names_that_only_begin_like_it(bool usesBackup)
    {
        using var folder = new TemporaryFolder();
        await using var zooKeeper = await ZooKeeperHost.StartAsync(_api.Store);
        using var client = await ZkClient.ConnectAsync(zooKeeper.Port);
        await client.DoAsync(ZkRequest.Create("/app", "good"));
        await RunAsync("put app good", "put app/a good", $"snapshot save {folder.At("backup")}");
        var to = usesBackup ? folder.At("backup") : $"{_api.Store.View.Revision}";
        await client.DoAsync(ZkRequest.SetData("/app", "bad"), ZkRequest.Create("/app/a"), ZkRequest.Create("/app2"));
        await RunAsync("del app --prefix", "put app/b bad", "put app2 other", "put app-x/a other");

        await RunAsync($"revert app --to {to} --yes", $"revert /app --znodes --to {to} --yes");

        Assert.Equal(["app", "app-x/a", "app/a", "app2"], (await RunAsync("get app --prefix --keys-only")).Lines);
        Assert.Equal("good", (await client.DoAsync(ZkRequest.Exists("/app2"), ZkRequest.GetData("/app"))).Data);
        Assert.Equal(ZkError.NoNode, (await client.AskAsync(ZkRequest.Exists("/app/a"))).Error);
    }

    [Theory]
    [InlineData("a\nb/")]
    [InlineData("a\r\nb\rc\n")]
    [InlineData("\e[2Ja\t'a\\n$HOME\u202e\u0085/")]
    public async Task A_shell_reads_the_printed_undo_of_a_name_with_control_characters(string prefix)
    {
        (await Run.Async(_api, "put", prefix + "key", "value")).AssertSuccess();
        var undo = (await Run.Async(_api, "del", prefix, "--prefix")).Error["to undo this: paxosctl ".Length..];

        using var shell = Process.Start(
            new ProcessStartInfo("bash", ["-c", $@"printf '%s\0' {undo}"]) { RedirectStandardOutput = true }
        )!;
        var words = (await shell.StandardOutput.ReadToEndAsync()).Split('\0')[..^1];
        (await Run.Async(_api, [.. words, "--yes"])).AssertSuccess();

        Assert.Equal("value", (await Run.Async(_api, "get", prefix + "key")).Output);
    }

    [Theory]
    [InlineData("a\nerror: b", @"a\nerror: b")]
    [InlineData("a\r\nb", @"a\x0d\nb")]
    [InlineData("a\rb\u2028", @"a\x0db\xe2\x80\xa8")]
    public async Task A_name_adds_no_line_to_a_message(string name, string shown)
    {
        var added = await Run.Async(_api, "role", "add", name);
        var missing = await Run.Async(_api, "get", name);

        Assert.Contains(shown, Assert.Single(added.Lines), StringComparison.Ordinal);
        Assert.Contains(shown, missing.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_prefix_without_a_slash_is_reverted_by_the_printed_commands()
    {
        await RunAsync("put app:1 value");
        var deleted = await RunAsync("del app: --prefix");
        Assert.Equal("to undo this: paxosctl revert --to 2 --prefix app:\n", deleted.Error);

        (await Run.Async(_api, "revert", "--to=2", "app:", "--yes")).AssertFailure(Ctl.Failure, "add --prefix");
        var reverted = await RunAsync("revert --to 2 --prefix app: --yes");

        Assert.Equal("value", (await RunAsync("get app:1")).Output);
        Assert.Contains("revert --to 3 --prefix app:", reverted.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Heartbeats_do_not_hide_a_delete()
    {
        var lease = await _api.Client.Lease.LeaseGrantAsync(new() { TTL = 600 });
        await RunAsync("put p/a 1", "del p/a", "put same 1", "put same 1", "put same 2");
        foreach (var beat in (string[])["1", "2", "3"])
        {
            var (key, value) = (ByteString.CopyFromUtf8("member"), ByteString.CopyFromUtf8(beat));
            await _api.Client.Kv.PutAsync(
                new()
                {
                    Key = key,
                    Value = value,
                    Lease = lease.ID,
                }
            );
        }

        Assert.Equal(["2", "3", "4", "6", "7"], RevisionsOf(await RunAsync("changes --no-heartbeats")));
        Assert.Equal(["3"], RevisionsOf(await RunAsync("changes --deletes --limit=1")));

        static IEnumerable<string> RevisionsOf(Run run) => run.Lines.Skip(1).Select(line => line.Split(' ')[0]);
    }

    [Theory]
    [InlineData("no", Ctl.Failure, "1\n")]
    [InlineData("yes", Ctl.Success, "0\n")]
    public async Task Deleting_a_prefix_asks_on_a_terminal(string answer, int code, string left)
    {
        await RunAsync("put p/a 1");

        var run = await Run.WithAsync([], answer, Run.GetEndpoints(_api), "del", "p/", "--prefix");

        run.AssertFailure(code, "This deletes 1 key under 'p/'");
        Assert.Equal(left, (await RunAsync("get p/ --prefix --count-only")).Output);
    }

    [Fact]
    public async Task A_revert_stops_at_a_change_that_it_has_not_shown()
    {
        ApiHost? api = null;
        await using var host = api = await ApiHost.StartAsync(before: http =>
        {
            if (http.Request.Path.Value!.EndsWith("/Revert", StringComparison.Ordinal))
            {
                var put = new WriteCommand(new PutOp("k"u8.ToArray(), "unseen"u8.ToArray()));
                api!.Store.ExecuteAsync(put, default).AsTask().GetAwaiter().GetResult();
            }
        });
        (await Run.Async(host, "put", "k", "1")).AssertSuccess();
        (await Run.Async(host, "put", "k", "2")).AssertSuccess();

        var run = await Run.Async(host, "revert", "k", "--to=2", "--yes");

        run.AssertFailure(Ctl.Failure, "a key has changed since it was shown. 0 of 1 key");
        Assert.Equal("unseen", (await Run.Async(host, "get", "k")).Output);
    }

    [Fact]
    public async Task A_backup_has_the_authors_and_the_keys_after_a_compaction()
    {
        using var folder = new TemporaryFolder();
        var file = folder.At("backup");
        await RunAsync("put p/a 1", "put p/b 2", "del p/a", $"snapshot save {file}", "del p/b", "compact 5");

        (await Run.Async(_api, "revert", "p/", "--to=3")).AssertFailure(Ctl.Failure, "specify an older backup");
        (await Run.Async(_api, "revert", "p/", "--to=1h")).AssertFailure(Ctl.Failure, "specify an older backup");
        (await Run.Async(_api, "revert", "p/", "--to=nonsense")).AssertFailure(Ctl.Usage, "expected a revision");
        Assert.EndsWith(
            "127.0.0.1 etcd deleted p/a",
            (await RunAsync($"changes --backup {file}")).Lines[^1],
            StringComparison.Ordinal
        );

        // This host keeps no history files.
        Assert.Contains("begins after revision 5", (await RunAsync("changes")).Error, StringComparison.Ordinal);

        await RunAsync($"revert p/ --to {file} --yes");
        Assert.Equal(["p/b", "2"], (await RunAsync("get p/ --prefix")).Lines);
        await RunAsync($"revert p/ --to 3 --backup {file} --yes");
        Assert.Equal(["p/a", "1", "p/b", "2"], (await RunAsync("get p/ --prefix")).Lines);
    }

    [Fact]
    public async Task A_restricted_user_learns_nothing_about_other_keys_or_addresses()
    {
        (await Run.PipeAsync([.. "pw\n"u8], _api, "user", "add", "root")).AssertSuccess();
        (await Run.PipeAsync([.. "pw\n"u8], _api, "user", "add", "alice")).AssertSuccess();
        await RunAsync(
            "user grant-role root root",
            "role add r",
            "role grant-permission r readwrite a/ --prefix",
            "user grant-role alice r",
            "auth enable",
            "--user=root:pw put a/shared 1",
            "--user=root:pw put secret 1",
            "--user=alice:pw put a/own 1",
            "--user=root:pw del  --prefix --yes"
        );

        var changes = (await RunAsync("--user=alice:pw changes -w json")).Json.EnumerateArray();
        Assert.Equal(
            ["root  a/shared 0", "alice 127.0.0.1 a/own 0", "root  a/ 2"],
            changes.Select(change => Fields(change, "user", "address", "prefix", "deleted"))
        );
        var history = (await RunAsync("--user=alice:pw history a/shared -w json")).Json.EnumerateArray();
        Assert.Equal(
            ["put root ", "delete root "],
            history.Select(version => Fields(version, "event", "user", "address"))
        );
        Assert.Empty((await RunAsync("--user=alice:pw changes secret")).Output);

        string[] denied =
        [
            "history secret",
            "history / --znodes",
            "revert  --to=3 --yes",
            "revert / --znodes --to=3",
            "top",
        ];
        foreach (var command in denied)
        {
            var run = await Run.Async(_api, ["--user=alice:pw", .. command.Split(' ')]);
            run.AssertFailure(Ctl.Failure, "permission denied (user \"alice\" may not");
        }

        (await Run.Async(_api, "--user=alice:pw", "put", "b", "1")).AssertFailure(
            Ctl.Failure,
            "\"alice\" may not Put \"b\""
        );
        (await Run.Async(_api, "--user=alice:pw", "watch", "b")).AssertFailure(
            Ctl.Failure,
            "\"alice\" may not Watch \"b\""
        );
        await RunAsync("--user=alice:pw revert a/ --to=4 --yes");
    }

    [Fact]
    public async Task Top_groups_by_the_given_columns()
    {
        await RunAsync("put app/config/a 1", "get app/config/a", "get app/config/a");

        var rows = (await RunAsync("top --by=prefix,api --sort=requests -w json")).Json.EnumerateArray();

        var row = Assert.Single(rows, row => row.GetProperty("prefix").GetString() == "app/config/");
        Assert.Equal("etcd", row.GetProperty("api").GetString());
        Assert.False(row.TryGetProperty("user", out _));
        (await Run.Async(_api, "top", "--by=key")).AssertFailure(Ctl.Usage, "expected some of user,address");
    }

    [Fact]
    public async Task Top_counts_a_renewal_once_although_it_has_a_stream_of_its_own()
    {
        using var client = new Client.PaxosStoreClient(_api.Endpoint);
        for (var i = 0; i < 10; i++)
        {
            var lease = await client.GrantLeaseAsync(TimeSpan.FromMinutes(1));
            Assert.True(await client.RenewLeaseAsync(lease.Id));
        }

        var rows = (await RunAsync("top --by=prefix -w json")).Json.EnumerateArray().ToList();

        Assert.Equal(RateOf("LeaseGrant"), RateOf("LeaseKeepAlive"));

        double RateOf(string method) =>
            rows.Single(row => row.GetProperty("prefix").GetString()!.Contains(method, StringComparison.Ordinal))
                .GetProperty("requests")
                .GetDouble();
    }

    [Fact]
    public async Task A_lease_is_listed_shown_and_revoked()
    {
        await RunAsync("put k v --ttl=600");
        var id = (await RunAsync("get k -w json")).Json.GetProperty("lease").GetString();

        Assert.Matches($@"^{id} 127.0.0.1 10 min \d+ s 1 k$", (await RunAsync("lease list")).Lines[1]);
        Assert.Equal("k", (await RunAsync($"lease show {id}")).Lines[1]);
        (await Run.Async(_api, "lease", "revoke", id!)).AssertFailure(Ctl.Usage, "add --yes");
        await RunAsync($"lease revoke {id} --yes");

        (await Run.Async(_api, "get", "k")).AssertFailure(Ctl.Failure, "does not exist");
        (await Run.Async(_api, "lease", "show", id!)).AssertFailure(Ctl.Failure, "does not exist");
        (await Run.Async(_api, "lease", "show", "xyz")).AssertFailure(Ctl.Usage, "is invalid");
    }

    private static string Fields(JsonElement json, params string[] names) =>
        string.Join(' ', names.Select(name => json.GetProperty(name).ToString()));

    /// <summary>Runs commands that must succeed, and returns the last result.</summary>
    private async Task<Run> RunAsync(params string[] commands)
    {
        Run? run = null;
        foreach (var command in commands)
        {
            run = (await Run.Async(_api, command.Split(' '))).AssertSuccess();
        }

        return run!;
    }
}
