using System.Security.Cryptography;
using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Platform;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>
/// Tests the snapshot commands. A backup file appears only after it is complete, verified and durable.
/// </summary>
public sealed class SnapshotTests : IAsyncLifetime, IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private ApiHost _api = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync();
        for (var i = 0; i < 3; i++)
        {
            await _api.Client.Kv.PutAsync(
                new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("k" + i),
                    Value = ByteString.CopyFrom(new byte[100_000]),
                }
            );
        }
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Restoring_a_directory_of_backups_suggests_the_newest()
    {
        var newest = _folder.At("n1-20200102T000000Z-01.snapshot");
        await File.WriteAllTextAsync(newest, "");
        await File.WriteAllTextAsync(_folder.At("n2-20200101T000000Z-02.snapshot"), "");
        await File.WriteAllTextAsync(_folder.At("n2-20200103T000000Z-02.snapshot.part"), "");

        var run = await RestoreAsync(_folder.Path, "--data-dir", _folder.At("data"));

        run.AssertFailure(Ctl.Failure, $"such as the newest, {newest}");
    }

    [Fact]
    public async Task A_saved_backup_has_a_valid_hash_and_status()
    {
        var file = _folder.At("backup");
        var run = (await Run.Async(_api, "snapshot", "save", file)).AssertSuccess();
        Assert.Contains(
            $"{file}: revision 4, {new FileInfo(file).Length / 1024} KiB, from one",
            run.Output,
            StringComparison.Ordinal
        );
        Assert.Equal(["backup"], Directory.GetFiles(_folder.Path).Select(Path.GetFileName));

        var bytes = await File.ReadAllBytesAsync(file);
        Assert.Equal(32, bytes.Length % 512);
        Assert.Equal(SHA256.HashData(bytes.AsSpan(..^32)), bytes[^32..]);

        var status = JsonDocument
            .Parse((await Run.Async("snapshot", "status", file, "-w", "json")).AssertSuccess().Output)
            .RootElement;
        Assert.Equal(
            (4L, 3L, bytes.Length),
            (Number(status, "revision"), Number(status, "keys"), (int)Number(status, "size"))
        );
        Assert.Equal(
            ("PaxosStore", "OK"),
            (status.GetProperty("written_by").GetString(), status.GetProperty("hash").GetString())
        );
        var table = (await Run.Async("snapshot", "status", file)).AssertSuccess().Lines;
        Assert.StartsWith("written by revision compacted keys", table[0], StringComparison.Ordinal);
        Assert.StartsWith("PaxosStore 4 -1 3 0 0", table[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_interrupted_save_keeps_the_previous_backup()
    {
        var file = _folder.At("backup");
        (await Run.Async(_api, "snapshot", "save", file)).AssertSuccess();
        var good = await File.ReadAllBytesAsync(file);

        _api.Store.Backup = () => new BrokenBackup();
        (await Run.Async(_api, "snapshot", "save", file)).AssertFailure(Ctl.Failure, "error: ");
        Assert.Equal(good, await File.ReadAllBytesAsync(file));
        Assert.Equal(["backup"], Directory.GetFiles(_folder.Path).Select(Path.GetFileName));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_save_waits_for_a_member_that_scans_its_keys_for_longer_than_the_timeout()
    {
        var file = _folder.At("backup");
        (await Run.Async(_api, "snapshot", "save", file)).AssertSuccess();
        var bytes = await File.ReadAllBytesAsync(file);
        _api.Store.Backup = () =>
        {
            Thread.Sleep(TimeSpan.FromSeconds(5));
            return new PlainBackup(bytes);
        };

        (await Run.Async(_api, "snapshot", "save", file, "--timeout=4s")).AssertSuccess();
    }

    [Fact]
    public async Task A_save_replaces_no_file_but_a_backup()
    {
        var key = _folder.At("backup.key");
        await File.WriteAllTextAsync(key, "secret");

        (await Run.Async(_api, "snapshot", "save", key)).AssertFailure(Ctl.Failure, "is no plain backup");

        Assert.Equal("secret", await File.ReadAllTextAsync(key));
    }

    [Fact]
    public async Task An_invalid_backup_is_not_saved()
    {
        _api.Store.Backup = () => new PlainBackup(new byte[1000]);
        (await Run.Async(_api, "snapshot", "save", _folder.At("backup"))).AssertFailure(
            Ctl.Failure,
            "it is not an etcd database"
        );
        Assert.Empty(Directory.GetFiles(_folder.Path));
    }

    [Fact]
    public async Task An_invalid_destination_is_rejected_before_the_download()
    {
        (await Run.Async(_api, "snapshot", "save", _folder.Path)).AssertFailure(Ctl.Usage, "is a directory");
        (await Run.Async(_api, "snapshot", "save", _folder.At("no/such"))).AssertFailure(
            Ctl.Failure,
            "does not exist: create it first"
        );
    }

    [Theory]
    [InlineData(0, "its hash does not match its content")]
    [InlineData(16, "its hash does not match its content")]
    [InlineData(200_000, "its hash does not match its content")]
    [InlineData(-1, "its hash does not match its content")]
    public async Task A_corrupt_byte_is_detected(int at, string message)
    {
        var file = await SavedAsync();
        var bytes = await File.ReadAllBytesAsync(file);
        bytes[at < 0 ? bytes.Length + at : at] ^= 0x80;
        await File.WriteAllBytesAsync(file, bytes);
        (await Run.Async("snapshot", "status", file)).AssertFailure(Ctl.Failure, message);
        (await RestoreAsync(file, "--data-dir", _folder.At("n1"))).AssertFailure(Ctl.Failure, message);
        Assert.False(Directory.Exists(_folder.At("n1")));
    }

    [Theory]
    [InlineData(1, "is truncated")]
    [InlineData(512, "is truncated")]
    [InlineData(int.MaxValue, "it is not an etcd database")]
    public async Task A_truncated_file_is_detected(int missing, string message)
    {
        var file = await SavedAsync();
        using (var stream = File.OpenWrite(file))
        {
            stream.SetLength(Math.Max(0, stream.Length - missing));
        }

        (await Run.Async("snapshot", "status", file)).AssertFailure(Ctl.Failure, message);
    }

    [Fact]
    public async Task Restore_prepares_a_data_directory()
    {
        var file = await SavedAsync();
        var directory = _folder.At("n1.data");
        var run = (await RestoreAsync(file, "--data-dir", directory, "--revision-bump=500")).AssertSuccess();

        var bytes = await File.ReadAllBytesAsync(file);
        Assert.Equal(bytes, await File.ReadAllBytesAsync(Path.Combine(directory, "restore.snapshot")));
        Assert.Equal(
            new(RevisionBump: 500),
            RestoreRequest.Parse(File.ReadAllText(_folder.At("n1.data/restore.json")))
        );
        Assert.Equal(2, Directory.GetFileSystemEntries(directory).Length);

        Assert.Contains("starts above revision 504", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restore_takes_the_directory_and_the_members_from_the_configuration()
    {
        var config = _folder.At("paxosstore.conf");
        var dataDirectory = JsonSerializer.Serialize(_folder.At("data"));
        string[] restore = ["offline", "restore", "--allow-open-access", await SavedAsync(), "--config-file", config];

        const string Members = """["a=http://a:1", "b=http://b:1"]""";
        var settings = $"paxosstore {{ data-dir = {dataDirectory}, initial-cluster = {Members} }}";
        await File.WriteAllTextAsync(config, $"{settings}\npaxosstore.join = \"http://c:1\"");
        (await Run.Async(restore)).AssertFailure(Ctl.Failure, "but a restore bootstraps a cluster");
        Assert.False(Directory.Exists(_folder.At("data")));

        await File.WriteAllTextAsync(config, settings);
        var run = (await Run.Async(restore)).AssertSuccess();
        Assert.Contains("(a=http://a:1,b=http://b:1)", run.Output, StringComparison.Ordinal);
        Assert.True(File.Exists(_folder.At("data/restore.json")));
    }

    [Fact]
    public async Task Restore_opens_no_API_that_is_in_use_without_its_flag()
    {
        const string Root = "--user=root:secret";
        var config = _folder.At("paxosstore.conf");
        var dataDirectory = JsonSerializer.Serialize(_folder.At("data"));
        await File.WriteAllTextAsync(config, $"paxosstore {{ data-dir = {dataDirectory}, zookeeper = true }}");
        (await SaveAndRestoreAsync()).AssertFailure(Ctl.Failure, "credentials: etcd, ZooKeeper. To accept that, add");

        await _api.Client.PutAsync("consul/vault/key");
        await _api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        string[] enable = ["auth", "enable", "--keep-open=consul", "--keep-open=zookeeper", "--allow-lockout"];
        (await Run.Async(_api, enable)).AssertSuccess();
        (await SaveAndRestoreAsync()).AssertFailure(Ctl.Failure, "credentials: Consul, ZooKeeper.");
        Assert.False(Directory.Exists(_folder.At("data")));

        (await Run.Async(_api, "auth", "enable", "--api=consul", Root)).AssertSuccess();
        await File.AppendAllTextAsync(config, "\npaxosstore.zookeeper = false");
        (await SaveAndRestoreAsync()).AssertSuccess();

        async Task<Run> SaveAndRestoreAsync()
        {
            (await Run.Async(_api, "snapshot", "save", _folder.At("backup"), Root)).AssertSuccess();
            return await Run.Async("offline", "restore", _folder.At("backup"), "--config-file", config);
        }
    }

    [SkippableFact]
    public async Task What_root_writes_belongs_to_the_owner_of_the_directory()
    {
        Programs.Require(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "root");
        var file = await SavedAsync();
        var home = Directory.CreateDirectory(_folder.At("home")).FullName;
        var directory = Path.Combine(home, "new", "data");
        await Programs.RunAsync("chown", ["1234:5678", home]);

        (await RestoreAsync(file, "--data-dir", directory + "/")).AssertSuccess();
        (await Run.Async("offline", "auth-off", "--data-dir", directory)).AssertSuccess();

        var owners = await Programs.RunAsync("find", [home, "-printf", "%U:%G\n"]);
        Assert.Equal(Enumerable.Repeat("1234:5678", 6), owners.Output.TrimEnd().Split('\n'));
    }

    [Fact]
    public async Task By_default_the_clock_chooses_the_revision_bump()
    {
        (await RestoreAsync(await SavedAsync(), "--data-dir", _folder.At("n1"))).AssertSuccess();
        Assert.Null(RestoreRequest.Parse(await File.ReadAllTextAsync(_folder.At("n1/restore.json"))).RevisionBump);
    }

    [Fact]
    public async Task Restore_requires_an_empty_directory()
    {
        var file = await SavedAsync();
        Directory.CreateDirectory(_folder.At("empty"));

        // A member has waited here for a cluster.
        await File.WriteAllTextAsync(_folder.At("empty/LOCK"), "");
        await File.WriteAllTextAsync(_folder.At("empty/joining"), "");
        (await RestoreAsync(file, "--data-dir", _folder.At("empty"))).AssertSuccess();
        (await RestoreAsync(file, "--data-dir", _folder.At("empty"))).AssertFailure(
            Ctl.Failure,
            "is not empty: stop its member and move the directory away"
        );
        (await RestoreAsync(file, "--data-dir", file)).AssertFailure(Ctl.Failure, "is a file");
        (await RestoreAsync(_folder.At("nothing"), "--data-dir", _folder.At("n2"))).AssertFailure(
            Ctl.Failure,
            "does not exist"
        );
    }

    /// <summary>A member that started from a partial restore would be empty.</summary>
    [Fact]
    public async Task An_interrupted_restore_leaves_an_empty_directory()
    {
        var terminal = new Terminal(Stream.Null, Stream.Null, TextWriter.Null);
        string[] restore =
        [
            "offline",
            "restore",
            "--allow-open-access",
            await SavedAsync(),
            "--data-dir",
            _folder.At("n1"),
        ];
        Assert.Equal(
            Ctl.Failure,
            await Ctl.RunAsync(
                restore,
                new Dictionary<string, string>(),
                terminal,
                new CancellationToken(canceled: true)
            )
        );
        Assert.Empty(Directory.GetFileSystemEntries(_folder.At("n1")));
    }

    /// <summary>
    /// A database without a hash comes from an etcd data directory. The latest writes may exist only in etcd's
    /// write-ahead log, which can be in another directory.
    /// </summary>
    [Fact]
    public async Task A_database_without_its_log_requires_the_ignore_log_flag()
    {
        var file = Path.Combine(Directory.CreateDirectory(_folder.At("etcd/member/snap")).FullName, "db");
        await File.WriteAllBytesAsync(file, (await File.ReadAllBytesAsync(await SavedAsync()))[..^32]);
        Directory.CreateDirectory(_folder.At("etcd/member/wal"));
        foreach (var source in (string[])[file, _folder.At("etcd")])
        {
            (await RestoreAsync(source, "--data-dir", _folder.At("n1"))).AssertFailure(
                Ctl.Failure,
                $"copy or link the log (etcd's --wal-dir) to {_folder.At("etcd/member/wal")}"
            );
            Assert.False(Directory.Exists(_folder.At("n1")));
        }

        (await RestoreAsync(file, "--data-dir", _folder.At("n1"), "--ignore-log")).AssertSuccess();
    }

    private static Task<Run> RestoreAsync(params string[] arguments) =>
        Run.Async(["offline", "restore", "--allow-open-access", .. arguments]);

    private async Task<string> SavedAsync()
    {
        (await Run.Async(_api, "snapshot", "save", _folder.At("backup"))).AssertSuccess();
        return _folder.At("backup");
    }

    private static long Number(JsonElement element, string name) => element.GetProperty(name).GetInt64();

    private sealed class PlainBackup(byte[] content) : IStoreBackup
    {
        public long Length => content.Length;

        public IEnumerable<ReadOnlyMemory<byte>> Chunks() => [content];

        public void Dispose() { }
    }

    private sealed class BrokenBackup : IStoreBackup
    {
        public long Length => 1 << 20;

        public IEnumerable<ReadOnlyMemory<byte>> Chunks()
        {
            yield return new byte[100_000];
            throw new KvException(KvErrorCode.Stopped);
        }

        public void Dispose() { }
    }
}
