using System.IO.Compression;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Every version reads its own backups, and the data directories and backups in <c>Fixtures/</c>. Never replace the
/// fixture of a released level.
/// </summary>
[Trait("Suite", "Long")]
public sealed class StoredFormatTests
{
    // Large enough for the value files.
    private static readonly string Value = new('v', 1_000);
    private static readonly string[] Places = ["snapshot", "journal"];
    private static readonly string Fixtures = Path.Combine(Repository.Root, "tests/PaxosStore.Cluster.Tests/Fixtures");

    [Fact]
    public async Task The_directory_and_the_backup_of_every_level_hold_the_data_of_all_apis()
    {
        var latest = Path.Combine(Fixtures, $"level-{FeatureLevel.Latest}.zip");
        if (!File.Exists(latest))
        {
            await AllApisCluster.RunAsync(1, ["--snapshot-count=100"], member => RecordAsync(member, latest));
            Assert.Fail($"The latest level had no fixture. Commit {latest}.");
        }

        foreach (var archive in Directory.GetFiles(Fixtures))
        {
            await AllApisCluster.RunAsync(1, [], async member =>
            {
                var fixture = Path.Combine(member.Cluster.Directory, "fixture");
                await ZipFile.ExtractToDirectoryAsync(archive, fixture);
                Wipe(member);
                Directory.Move(Path.Combine(fixture, "data"), member.Process.DataDirectory);
                await AssertDataAsync(member, hasLeases: true);
                Assert.Contains("snapshot loaded", member.Process.LogSinceStart, StringComparison.Ordinal);

                Wipe(member);
                var backup = Path.Combine(fixture, "backup.snapshot");
                await PaxosctlAsync(
                    "offline",
                    "restore",
                    "--replace",
                    "--allow-open-access",
                    backup,
                    "--data-dir",
                    member.Process.DataDirectory
                );
                await AssertDataAsync(member, hasLeases: false);
            });
        }
    }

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
            await PaxosctlAsync(
                "offline",
                "restore",
                "--replace",
                "--allow-open-access",
                newest,
                "--data-dir",
                member.Process.DataDirectory
            );
            await AssertDataAsync(member, hasLeases: false);

            // The restored member rotates its own backups, and leaves those of its predecessor.
            await Poll.UntilAsync("backups rotate", () => Written() >= 3);
            Assert.True(File.Exists(newest));
        });
        backups.Delete(recursive: true);
    }

    private static async Task RecordAsync(AllApisCluster member, string archive)
    {
        await WriteDataAsync(member);
        var fixture = Directory.CreateDirectory(Path.Combine(member.Cluster.Directory, "fixture")).FullName;
        var backup = Path.Combine(fixture, "backup.snapshot");
        await PaxosctlAsync("--endpoints", member.Process.ClientUrl, "snapshot", "save", backup);
        await member.Process.StopAsync(AllApisCluster.Timeout);
        Directory.Move(member.Process.DataDirectory, Path.Combine(fixture, "data"));
        Directory.CreateDirectory(Fixtures);
        await ZipFile.CreateFromDirectoryAsync(fixture, archive);
    }

    private static void Wipe(AllApisCluster member)
    {
        member.Process.Kill();
        Directory.Delete(member.Process.DataDirectory, recursive: true);
    }

    private static async Task AssertDataAsync(AllApisCluster member, bool hasLeases)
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

            // A restore bumps the revision, which ends sessions and leases.
            var sessions = await member.Consul.GetStringAsync("session/list");
            Assert.Equal(hasLeases, sessions.Contains(place, StringComparison.Ordinal));
            Assert.Equal(
                hasLeases,
                (await member.Grpc.Lease.LeaseTimeToLiveAsync(new() { ID = place.Length })).TTL > 0
            );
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
                return Directory
                        .GetFiles(member.Process.DataDirectory, "*.snapshot", SearchOption.AllDirectories)
                        .Length > 0;
            });
        }
    }

    private static async Task PaxosctlAsync(params string[] arguments)
    {
        var result = await Programs.RunAsync(Target.ControlProgram(), arguments);
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
