using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Cli.Tests;

public sealed class ZooKeeperMigrationTests
{
    private const string Ann = "ann:secret";

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_copy_from_ZooKeeper_preserves_acls_versions_and_sequence_numbers()
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync();
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        using var theirs = await ZkClient.ConnectAsync(real.Port);
        using var ours = await ZkClient.ConnectAsync(host.Port);
        await ours.DoAsync(Auth(Ann));
        await theirs.DoAsync(Auth(Ann));
        await theirs.DoAsync([
            Create("/queue", data: null),
            .. Enumerable.Repeat(Create("/queue/n", "x", ZkMode.Sequential), 450),
        ]);
        await theirs.DoAsync(
            Delete("/queue/n0000000000"),
            Create("/owner", mode: ZkMode.Ephemeral),
            SetData("/", "top")
        );
        await theirs.DoAsync(
            Create("/sealed"),
            Create("/sealed/ä"),
            SetData("/sealed", "two"),
            SetAcl("/sealed", [ZkAcl.Digest(Ann, ZkAcl.Read | ZkAcl.Admin)])
        );

        (await CopyAsync($"{host.Port}", $"{real.Port}")).AssertFailure(Ctl.Failure, "is not a PaxosStore server");
        var run = (await CopyAsync($"{real.Port}", $"{host.Port}", "--user", Ann)).AssertSuccess();

        Assert.StartsWith("copied 453 znodes with 455 B", run.Output, StringComparison.Ordinal);
        Assert.Contains("sessions and 1 ephemeral znode,", run.Error, StringComparison.Ordinal);
        await theirs.DoAsync(Delete("/owner"));
        foreach (var path in (string[])["/", "/queue", "/queue/n0000000449", "/sealed", "/sealed/ä"])
        {
            Assert.Equal(await ShowAsync(theirs, path), await ShowAsync(ours, path));
        }

        Assert.Equal("/queue/n0000000450", (await ours.DoAsync(Create("/queue/n", mode: ZkMode.Sequential))).Path);
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("true", Ctl.Failure)]
    [InlineData("false", Ctl.Success)]
    public async Task Only_a_ZooKeeper_with_TTL_nodes_must_show_its_files(string hasTtlNodes, int code)
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync(2000, $"zookeeper.extendedTypesEnabled={hasTtlNodes}");
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        string[] plan = ["migrate", "zookeeper", $"127.0.0.1:{real.Port}", $"127.0.0.1:{host.Port}", "--dry-run"];

        var run = await Run.Async(plan);

        Assert.Equal(
            (code, code == Ctl.Failure),
            (run.Code, run.Error.Contains("never expire", StringComparison.Ordinal))
        );
        (await Run.Async([.. plan, "--source-data", real.DataDirectory])).AssertSuccess();
    }

    /// <summary>With a snapshot after every few writes and no logs, or with logs and only the empty snapshot.</summary>
    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("snapshot.*", 4)]
    [InlineData("log.*", 100_000)]
    public async Task Containers_and_TTL_nodes_keep_their_kind(string files, int snapCount)
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync(2000, $"zookeeper.snapCount={snapCount}");
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        using var theirs = await ZkClient.ConnectAsync(real.Port);
        using var ours = await ZkClient.ConnectAsync(host.Port);
        await theirs.DoAsync(
            Create("/a"),
            Create("/a/plain", mode: ZkMode.Container),
            Delete("/a/plain"),
            Create("/a/plain")
        );
        await theirs.DoAsync(
            Multi(Create("/a/box", mode: ZkMode.Container), Create("/a/box/item")),
            CreateTtl("/a/timed", 600_000)
        );
        using var copy = new TemporaryFolder();
        await File.WriteAllBytesAsync(copy.At("log.0"), []);
        string[] arguments = ["--source-data", copy.Path];
        (await CopyAsync($"{real.Port}/a", $"{host.Port}/a", arguments)).AssertFailure(
            Ctl.Failure,
            "lacks the creation of /a"
        );

        await Poll.UntilAsync("the files have the tree", async () =>
        {
            await theirs.DoAsync(SetData("/", "more"));
            foreach (var file in Directory.GetFiles(real.DataDirectory, files, SearchOption.AllDirectories))
            {
                File.Copy(file, copy.At(Path.GetFileName(file)), overwrite: true);
            }

            return (await CopyAsync($"{real.Port}/a", $"{host.Port}/a", arguments)).Code == Ctl.Success;
        });

        await ours.DoAsync(Delete("/a/box/item"));
        Assert.Equal(["/a", "/a/plain", "/a/timed"], await ListAfterAsync(TimeSpan.FromMinutes(2)));
        Assert.Equal(["/a", "/a/plain"], await ListAfterAsync(TimeSpan.FromMinutes(11)));

        async Task<IEnumerable<string>> ListAfterAsync(TimeSpan time)
        {
            store.TimeJump = time;
            await Poll.UntilAsync("the store has seen the time", () => Task.FromResult(store.View.LogTime > time));
            var filter = new EntryFilter(KeySpace.Znodes, "/a"u8.ToArray());
            var entries = ChangeReader.Unrestricted(store.View).List(filter, store.View.Revision);
            return entries.Select(entry => Encoding.UTF8.GetString(entry.Name.Span));
        }
    }

    [Theory]
    [InlineData("/open", "/taken", "/taken exists")]
    [InlineData("/open", "", "/taken exists")]
    [InlineData("/open", "/no/parent", "its parent is missing")]
    [InlineData("/missing", "/new", "does not exist")]
    [InlineData("/closed", "/new", "can't read /closed/below (NoAuth); specify --user")]
    [InlineData("/masked", "/new", "has masked password hashes")]
    public async Task A_copy_that_would_lose_data_writes_nothing(string from, string to, string message)
    {
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        using var client = await ZkClient.ConnectAsync(host.Port);
        await client.DoAsync(
            Create("/taken", "other data"),
            Create("/open"),
            Create("/open/free"),
            Create("/open/taken"),
            Create("/closed")
        );
        await client.DoAsync(
            Create("/closed/below", acl: [ZkAcl.Digest(Ann)]),
            Create("/masked", acl: [ZkAcl.World(ZkAcl.Read), ZkAcl.Digest(Ann)])
        );
        var before = await ShowAsync(client, "/") + await ShowAsync(client, "/taken");

        (await CopyAsync(host.Port + from, host.Port + to)).AssertFailure(Ctl.Failure, message);

        Assert.Equal(before, await ShowAsync(client, "/") + await ShowAsync(client, "/taken"));
    }

    [Fact]
    public async Task A_copy_succeeds_even_if_its_acls_shut_the_copying_user_out()
    {
        using var sourceStore = new InMemoryKvStore();
        using var targetStore = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(sourceStore, options =>
            options.SuperDigest = ZkAcl.Digest("super:secret").Id
        );
        await using var target = await ZooKeeperHost.StartAsync(targetStore);
        using var theirs = await ZkClient.ConnectAsync(source.Port);
        using var ours = await ZkClient.ConnectAsync(target.Port);
        await theirs.DoAsync(Auth(Ann), Create("/ann", "secret", acl: [ZkAcl.Digest(Ann)]));

        (await CopyAsync($"{source.Port}", $"{target.Port}", "--user", "super:secret")).AssertSuccess();

        await ours.DoAsync(Auth(Ann));
        Assert.Equal(await ShowAsync(theirs, "/ann"), await ShowAsync(ours, "/ann"));

        // A second run can't tell whether the znode is equal.
        var again = await CopyAsync($"{source.Port}", $"{target.Port}", "--user", "super:secret");
        again.AssertFailure(Ctl.Failure, "its ACL prevents a comparison");
    }

    /// <summary>Each write of the first run is the last in turn.</summary>
    [Fact]
    public async Task A_copy_that_was_interrupted_at_any_write_can_be_run_again()
    {
        using var sourceStore = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(sourceStore, options =>
            options.SuperDigest = ZkAcl.Digest("super:secret").Id
        );
        using var theirs = await ZkClient.ConnectAsync(source.Port);
        await theirs.DoAsync(Auth(Ann), SetData("/", "top"), Create("/a"), Create("/a/b", "1"), SetData("/a/b", "2"));
        await theirs.DoAsync(Create("/a/own", acl: [ZkAcl.Digest(Ann)]), Create("/a/own/c", acl: [ZkAcl.Digest(Ann)]));

        var interruptions = 0;
        for (var isInterrupted = true; isInterrupted; interruptions++)
        {
            using var targetStore = new InMemoryKvStore();
            await using var target = await ZooKeeperHost.StartAsync(targetStore, options =>
                options.SuperDigest = ZkAcl.Digest("super:secret").Id
            );
            var allowed = interruptions;
            targetStore.BeforeCommand = command =>
            {
                if (command is ZnodeWriteCommand or SequenceCommand && Interlocked.Decrement(ref allowed) < 0)
                {
                    throw new KvException(KvErrorCode.Timeout);
                }
            };
            isInterrupted = (await CopyAsync($"{source.Port}", $"{target.Port}", "--user=super:secret")).Code != 0;
            targetStore.BeforeCommand = null;

            (await CopyAsync($"{source.Port}", $"{target.Port}", "--user=super:secret")).AssertSuccess();

            using var ours = await ZkClient.ConnectAsync(target.Port);
            await ours.DoAsync(Auth(Ann));
            foreach (var path in (string[])["/", "/a", "/a/b", "/a/own", "/a/own/c"])
            {
                Assert.Equal(await ShowAsync(theirs, path), await ShowAsync(ours, path));
            }

            // A znode that a program has deleted since does not come back.
            await ours.DoAsync(Delete("/a/b"));
            (await CopyAsync($"{source.Port}", $"{target.Port}", "--user=super:secret")).AssertFailure(
                Ctl.Failure,
                "lacks /a/b"
            );

            // Nor does an ACL that it has replaced.
            await ours.DoAsync(SetAcl("/a", [ZkAcl.Digest(Ann)]));
            (await CopyAsync($"{source.Port}", $"{target.Port}", "--user=super:secret")).AssertFailure(
                Ctl.Failure,
                "/a exists"
            );
        }

        Assert.InRange(interruptions, 3, 30);
    }

    [Fact]
    public async Task A_second_run_repeats_no_token_of_the_locks_since_the_first()
    {
        using var sourceStore = new InMemoryKvStore();
        using var targetStore = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(sourceStore);
        await using var target = await ZooKeeperHost.StartAsync(targetStore);
        using var theirs = await ZkClient.ConnectAsync(source.Port);
        await theirs.DoAsync(Create("/app"));
        (await CopyAsync($"{source.Port}/app", $"{target.Port}/app", "--user", Ann)).AssertSuccess();
        for (var i = 0; i < 50; i++)
        {
            await theirs.DoAsync(Delete((await theirs.DoAsync(Create("/app/l", mode: ZkMode.Sequential))).Path!));
        }

        var lastZxid = sourceStore.View.Revision;
        (await CopyAsync($"{source.Port}/app", $"{target.Port}/app", "--user", Ann)).AssertSuccess();

        using var ours = await ZkClient.ConnectAsync(target.Port);
        Assert.Equal("/app/l0000000050", (await ours.DoAsync(Create("/app/l", mode: ZkMode.Sequential))).Path);
        Assert.True(targetStore.View.Revision > lastZxid);
    }

    [Fact]
    public async Task An_oversized_znode_or_a_dry_run_writes_nothing()
    {
        using var store = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(store);
        await using var small = await ZooKeeperHost.StartAsync(store, options => options.MaxRequestBytes = 1024);
        using var client = await ZkClient.ConnectAsync(source.Port);
        await client.DoAsync(Create("/a"), Create("/a/large", new string('x', 2000)));

        (await CopyAsync($"{source.Port}/a", $"{small.Port}/b")).AssertFailure(Ctl.Failure, "/a/large has 2000 bytes");
        (await CopyAsync($"{source.Port}/a", $"{source.Port}/b", "--dry-run")).AssertSuccess();

        Assert.Equal(ZkError.NoNode, (await client.AskAsync(Exists("/b"))).Error);
    }

    [Fact]
    public async Task The_features_of_ClickHouse_Keeper_are_not_copied()
    {
        using var sourceStore = new InMemoryKvStore();
        using var targetStore = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(sourceStore);
        await using var target = await ZooKeeperHost.StartAsync(targetStore);
        using var theirs = await ZkClient.ConnectAsync(source.Port);
        using var ours = await ZkClient.ConnectAsync(target.Port);
        await theirs.DoAsync(
            Create("/keeper"),
            Create("/keeper/feature_flags"),
            Create("/keeper/api_version"),
            Create("/keeper/data")
        );

        var run = (await CopyAsync($"{source.Port}", $"{target.Port}")).AssertSuccess();

        Assert.Contains("/keeper/feature_flags, because", run.Error, StringComparison.Ordinal);
        Assert.Equal(ZkError.NoNode, (await ours.AskAsync(Exists("/keeper/feature_flags"))).Error);
        Assert.Equal(ZkError.NoNode, (await ours.AskAsync(Exists("/keeper/api_version"))).Error);
        await ours.DoAsync(Exists("/keeper/data"));
    }

    [Theory]
    [InlineData("/a/b")]
    [InlineData("/a")]
    public async Task A_write_during_the_copy_is_reported(string changed)
    {
        using var sourceStore = new InMemoryKvStore();
        using var targetStore = new InMemoryKvStore();
        await using var source = await ZooKeeperHost.StartAsync(sourceStore);
        await using var target = await ZooKeeperHost.StartAsync(targetStore);
        using var theirs = await ZkClient.ConnectAsync(source.Port);
        await theirs.DoAsync(Create("/a"), Create("/a/b"), Create("/a/gone", mode: ZkMode.Ephemeral));

        // The copy first connects to the destination when it has read the source.
        targetStore.Stall = new TaskCompletionSource();
        var copy = CopyAsync($"{source.Port}", $"{target.Port}");
        await targetStore.Stalled.Task;
        await theirs.DoAsync(Delete("/a/gone"), changed == "/a" ? Create("/a/new") : SetData(changed, "new"));
        targetStore.Stall.SetResult();

        (await copy).AssertFailure(Ctl.Failure, $"{changed} at 127.0.0.1:{source.Port} has changed");
    }

    [Fact]
    public async Task An_invalid_or_unreachable_address_is_reported()
    {
        (await CopyAsync("2181,zk2:2181", "2181")).AssertFailure(Ctl.Usage, "expected one server");
        (await CopyAsync($"{FreePorts.One()}", "2181")).AssertFailure(Ctl.Failure, "is unreachable");
    }

    private static Task<Run> CopyAsync(string from, string to, params string[] more) =>
        Run.Async([
            "migrate",
            "zookeeper",
            "--yes",
            "--allow-differences",
            $"127.0.0.1:{from}",
            $"127.0.0.1:{to}",
            .. more,
        ]);

    private static async Task<string> ShowAsync(ZkClient client, string path)
    {
        var node = await client.DoAsync(GetData(path));
        var acl = await client.DoAsync(GetAcl(path));
        return $"{node.Data ?? "null"} {node.Stat! with { Pzxid = 0 }} "
            + $"{string.Join(',', acl.Acl!.AsEnumerable())}";
    }
}
