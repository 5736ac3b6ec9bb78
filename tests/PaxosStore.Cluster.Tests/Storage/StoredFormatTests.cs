using System.IO.Compression;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.S3;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Every version reads its own backups, and the data directories and backups in <c>Fixtures/</c>. Never replace the
/// fixture of a frozen level.
/// </summary>
[Trait("Suite", "Long")]
public sealed class StoredFormatTests
{
    // Large enough for the value files.
    private static readonly string Value = new('v', 1_000);
    private static readonly string[] Places = ["snapshot", "journal"];
    private static readonly BucketAddress BucketFolder = new("backups", "cluster", Endpoint: null, Region: null);
    private static readonly string Fixtures = Path.Combine(Repository.Root, "tests/PaxosStore.Cluster.Tests/Fixtures");
    private static readonly string Format1Archive = Path.Combine(Fixtures, "before-0.1.0.zip");

    [Fact]
    public async Task The_directory_and_the_backups_of_every_level_hold_the_data_of_all_apis()
    {
        var latest = Path.Combine(Fixtures, $"level-{FeatureLevel.Frozen}.zip");
        if (!File.Exists(latest))
        {
            await AllApisCluster.RunAsync(1, ["--snapshot-count=100"], member => RecordAsync(member, latest));
            Assert.Fail($"The latest level had no fixture. Commit {latest}.");
        }

        foreach (var archive in Directory.GetFiles(Fixtures, "level-*.zip").Append(Format1Archive))
        {
            await AllApisCluster.RunAsync(1, [], async member =>
            {
                var fixture = await InstallAsync(archive, member);
                await AssertDataAsync(member);
                Assert.Contains("snapshot loaded", member.Process.LogSinceStart, StringComparison.Ordinal);
                var history = await PaxosctlAsync("--endpoints", member.Process.ClientUrl, "history", "changed");
                Assert.Contains("compacted value", history, StringComparison.Ordinal);

                Wipe(member);
                await AssertBackupsRestoreAsync(member, fixture);
            });
        }
    }

    [Fact]
    public Task A_directory_of_format_1_exports_the_data_of_all_apis() => AllApisCluster.RunAsync(1, [], async member =>
        {
            var export = Path.Combine(await InstallAsync(Format1Archive, member), "export.snapshot");
            var before = DataFiles.HashFiles(member.Process.DataDirectory);

            await PaxosctlAsync("offline", "export", export, "--data-dir", member.Process.DataDirectory);

            Assert.Equal(before, DataFiles.HashFiles(member.Process.DataDirectory));
            Directory.Delete(member.Process.DataDirectory, recursive: true);
            await AssertRestoresAsync(member, export);
        });

    [Fact]
    public async Task A_scheduled_backup_restores_the_data_of_all_apis()
    {
        var backups = Directory.CreateTempSubdirectory("paxosstore-backups-");
        string[] flags = ["--snapshot-count=100", $"--backup-dir={backups}", "--backup-interval=1s", "--backup-keep=2"];
        await AllApisCluster.RunAsync(1, flags, async member =>
        {
            await WriteDataAsync(member);

            // The next backup may have begun before the last write, so wait for the one after it.
            int Written() => member.Process.LogSinceStart.AsSpan().Count("backup written");
            var before = Written();
            await Poll.UntilAsync("new backups exist", () => Written() >= before + 2);
            Wipe(member);

            var newest = backups.GetFiles("*.snapshot").Max(file => file.FullName)!;
            await AssertRestoresAsync(member, newest);

            // The restored member rotates its own backups, and leaves those of its predecessor.
            await Poll.UntilAsync("backups rotate", () => Written() >= 3);
            Assert.True(File.Exists(newest));
        });
        backups.Delete(recursive: true);
    }

    private static async Task RecordAsync(AllApisCluster member, string archive)
    {
        // A compaction moves the first value to a history file.
        string[] endpoint = ["--endpoints", member.Process.ClientUrl];
        await PaxosctlAsync([.. endpoint, "put", "changed", "compacted value"]);
        await PaxosctlAsync([.. endpoint, "put", "changed", "current value"]);
        var revision = (await member.Grpc.Maintenance.StatusAsync(new())).Header.Revision;
        await member.Grpc.Kv.CompactAsync(new() { Revision = revision });

        await WriteDataAsync(member);
        var fixture = Directory.CreateDirectory(Path.Combine(member.Cluster.Directory, "fixture")).FullName;
        var backup = Path.Combine(fixture, "backup.snapshot");
        await PaxosctlAsync([.. endpoint, "snapshot", "save", backup]);
        await WriteEncryptedAsync(backup, revision, fixture);
        await member.Process.StopAsync(AllApisCluster.Timeout);
        Directory.Move(member.Process.DataDirectory, Path.Combine(fixture, "data"));
        Directory.CreateDirectory(Fixtures);
        await ZipFile.CreateFromDirectoryAsync(fixture, archive);
    }

    /// <summary>Writes a new key, and the backup as a member would put it into a bucket.</summary>
    private static async Task WriteEncryptedAsync(string backup, long revision, string directory)
    {
        var key = AgeIdentity.Generate();
        await File.WriteAllTextAsync(Path.Combine(directory, "backup.key"), key.FormatFile());
        var time = DateTimeOffset.UtcNow;
        var writer = BackupSignature.CreateWriter([BackupSigningKey.Of(key)], time);
        var pieces = writer.Encrypt([await File.ReadAllBytesAsync(backup)]);
        byte[] encrypted = [.. pieces.SelectMany(piece => piece.ToArray())];
        var digest = await BackupName.ComputeDigestAsync(new MemoryStream(encrypted), default);
        var name = new BackupName(time, revision, digest);
        var address = name.Sign(BucketFolder, encrypted.Length, [BackupSigningKey.Of(key)]);
        await File.WriteAllBytesAsync(Path.Combine(directory, address.Name), encrypted);
    }

    /// <summary>Gives a stopped member the directory of an archive, and returns the folder with its backups.</summary>
    private static async Task<string> InstallAsync(string archive, AllApisCluster member)
    {
        var fixture = Path.Combine(member.Cluster.Directory, "fixture");
        await ZipFile.ExtractToDirectoryAsync(archive, fixture);
        Wipe(member);
        Directory.Move(Path.Combine(fixture, "data"), member.Process.DataDirectory);
        return fixture;
    }

    private static async Task AssertBackupsRestoreAsync(AllApisCluster member, string fixture)
    {
        await AssertRestoresAsync(member, Path.Combine(fixture, "backup.snapshot"));

        var encrypted = Assert.Single(Directory.GetFiles(fixture, "*.age"));
        var keyFile = Path.Combine(fixture, "backup.key");
        await AssertSignedAsync(encrypted, keyFile);
        Wipe(member);
        await AssertRestoresAsync(member, encrypted, "--identity", keyFile);
    }

    private static async Task AssertSignedAsync(string encrypted, string keyFile)
    {
        var key = Assert.Single(AgeIdentity.ParseFile(await File.ReadAllTextAsync(keyFile)));
        var name = Assert.NotNull(BackupName.TryParse(Path.GetFileName(encrypted)));
        await using var content = File.OpenRead(encrypted);
        Assert.Equal(name.Digest, await BackupName.ComputeDigestAsync(content, default));
        Assert.True(name.IsSigned(BucketFolder, content.Length, [key]));
    }

    private static async Task AssertRestoresAsync(AllApisCluster member, params string[] source)
    {
        string[] options = ["--replace", "--allow-open-access", "--data-dir", member.Process.DataDirectory];
        await PaxosctlAsync(["offline", "restore", .. source, .. options]);
        await AssertDataAsync(member);
    }

    private static void Wipe(AllApisCluster member)
    {
        member.Process.Kill();
        Directory.Delete(member.Process.DataDirectory, recursive: true);
    }

    private static async Task AssertDataAsync(AllApisCluster member)
    {
        await member.Cluster.StartAllAsync();
        using var zooKeeper = await ZkClient.ConnectAsync(member.ZooKeeperPort);
        foreach (var place in Places)
        {
            Assert.Equal("znode", (await zooKeeper.DoAsync(ZkRequest.GetData($"/{place}"))).Data);
            Assert.Equal(Value, await member.Consul.GetStringAsync($"kv/{place}?raw"));
            Assert.Contains(
                "\"Flags\":42",
                await member.Consul.GetStringAsync($"kv/{place}"),
                StringComparison.Ordinal
            );
            Assert.Contains(
                "\"Port\":80",
                await member.Consul.GetStringAsync($"health/service/{place}?passing"),
                StringComparison.Ordinal
            );
            Assert.Equal([place], (await member.Grpc.Auth.UserGetAsync(new() { Name = place })).Roles);
            Assert.Contains(place, await member.Consul.GetStringAsync("session/list"), StringComparison.Ordinal);
            Assert.True((await member.Grpc.Lease.LeaseTimeToLiveAsync(new() { ID = place.Length })).TTL > 0);
        }
    }

    private static async Task WriteDataAsync(AllApisCluster member)
    {
        using var zooKeeper = await ZkClient.ConnectAsync(member.ZooKeeperPort);
        foreach (var place in Places)
        {
            await zooKeeper.DoAsync(ZkRequest.Create($"/{place}", "znode"));
            await member.PutAsync($"kv/{place}?flags=42", Value);
            await member.PutAsync(
                "agent/service/register",
                $$"""{"Name":"{{place}}","Check":{"TTL":"24h","Status":"passing"},"Port":80}"""
            );
            await member.PutAsync("session/create", $$"""{"Name":"{{place}}"}""");
            await member.Grpc.Lease.LeaseGrantAsync(new() { ID = place.Length, TTL = 86_400 });
            await member.Grpc.Auth.RoleAddAsync(new() { Name = place });
            await member.Grpc.Auth.UserAddAsync(new() { Name = place, Password = place });
            await member.Grpc.Auth.UserGrantRoleAsync(new() { User = place, Role = place });
            await Poll.UntilAsync("the member has a snapshot", async () =>
            {
                await member.PutAsync("kv/filler", new string('x', 100));
                return Directory.GetFiles(member.Process.DataDirectory, "*.state", SearchOption.AllDirectories).Length
                    > 0;
            });
        }
    }

    private static async Task<string> PaxosctlAsync(params string[] arguments) =>
        (await Programs.RunAsync(Target.ControlProgram(), arguments)).EnsureSuccess();
}
