using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Restores and recovers under the holders of locks on all APIs. The cluster has one member, so that a recovery loses
/// no write, and nothing can excuse a second holder.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public sealed class LockSuccessionTests
{
    [Fact]
    public async Task No_restore_or_recovery_gives_a_lock_two_holders_or_a_lower_token()
    {
        var ports = new ApiPorts();
        await using var cluster = TestCluster.Prepare(
            new ClusterPlan("lock-succession", 1) { Target = Target.PaxosStore, FlagsOf = _ => ports.Allocate("n1") }
        );
        var member = cluster.Members[0];
        var (early, late) = (Path.Combine(cluster.Directory, "early"), Path.Combine(cluster.Directory, "late"));
        string[] online = ["--endpoints", member.ClientUrl];
        string[] offline = ["--data-dir", member.DataDirectory];
        var locks = new LockSuccession(new ClusterAccess(cluster, ports, new Credentials(), Password: null));
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            await PaxosctlAsync(["snapshot", "save", early, .. online]);
            await locks.HoldThroughAsync("a restore", RestoreAsync);
            await locks.HoldThroughAsync("a recovery", async () =>
            {
                member.Kill();
                await PaxosctlAsync(["offline", "recover", "--i-accept-data-loss", .. offline]);
                await cluster.StartAllAsync();
            });
            await locks.HoldThroughAsync("an offline restore", async () =>
            {
                await PaxosctlAsync(["snapshot", "save", late, .. online]);
                Wipe();
                await PaxosctlAsync(["offline", "restore", late, "--replace", "--allow-open-access", .. offline]);
                await cluster.StartAllAsync();
            });

            // A new cluster counts past the backup, but stays far behind the tokens of the lost one.
            Wipe();
            await cluster.StartAllAsync();
            for (var i = 0; i < 10; i++)
            {
                await cluster.Clients[0].Kv.PutAsync(new() { Key = Google.Protobuf.ByteString.CopyFromUtf8("key") });
            }

            await RestoreAsync();
            await locks.HoldThroughAsync("a restore into another cluster", () => Task.CompletedTask);

            var violations = locks.Check().ToList();
            Assert.True(violations.Count == 0, string.Join('\n', violations));
        });

        Task RestoreAsync() => PaxosctlAsync(["restore", early, "--yes", "--no-save", .. online]);

        void Wipe()
        {
            member.Kill();
            Directory.Delete(member.DataDirectory, recursive: true);
        }
    }

    /// <summary>
    /// The backup has a holder of each lock. Only the facade's lock is a plain key that expires, so only it may return.
    /// Two keys that nobody renews mark the log's time: one ends before that lock can, and one after it must.
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(15)]
    public async Task A_released_lock_returns_for_no_longer_than_its_time_and_never_beside_a_holder(int seconds)
    {
        var ports = new ApiPorts();
        await using var cluster = TestCluster.Prepare(
            new ClusterPlan("lock-return", 1) { Target = Target.PaxosStore, FlagsOf = _ => ports.Allocate("n1") }
        );
        var (backup, timeout) = (Path.Combine(cluster.Directory, "backup"), TimeSpan.FromSeconds(seconds));
        string[] online = ["--endpoints", cluster.Members[0].ClientUrl];
        var locks = new LockSuccession(new ClusterAccess(cluster, ports, new Credentials(), Password: null));
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            await MarkAsync("mark/before");
            await locks.HoldThroughAsync(
                "a backup",
                () => PaxosctlAsync(["snapshot", "save", backup, .. online]),
                timeout
            );
            await MarkAsync("mark/after");

            await RestoreAsync();
            var keys = await ListLeasedAsync();
            Assert.All(keys, key => Assert.Matches("^(mark/|locks/http)", key));
            Assert.True(keys.Contains(TransactionChecker.LockKey) || !keys.Contains("mark/before"));
            await Poll.UntilAsync(
                "the time of the backup's locks has passed",
                async () => !(keys = await ListLeasedAsync()).Contains("mark/after"),
                TimeSpan.FromSeconds(90)
            );
            Assert.Empty(keys);

            // This backup has the holders themselves, with all their time left, and their rivals.
            await locks.HoldThroughAsync("a restore of a fresh backup", SaveAndRestoreAsync, timeout);
            await locks.HoldThroughAsync("a restore of their predecessors", RestoreAsync, timeout);
            var violations = locks.Check().ToList();
            Assert.True(violations.Count == 0, string.Join('\n', violations));
        });

        Task MarkAsync(string key) => PaxosctlAsync(["put", key, "mark", "--ttl", $"{seconds}", .. online]);

        Task RestoreAsync() => PaxosctlAsync(["restore", backup, "--yes", "--no-save", .. online]);

        async Task SaveAndRestoreAsync()
        {
            File.Delete(backup);
            await PaxosctlAsync(["snapshot", "save", backup, .. online]);
            await RestoreAsync();
        }

        async Task<List<string>> ListLeasedAsync()
        {
            using var client = cluster.Connect(cluster.Members[0]);
            var all = Google.Protobuf.ByteString.CopyFrom(0);
            var reply = await client.Kv.RangeAsync(new() { Key = all, RangeEnd = all });
            return [.. reply.Kvs.Where(kv => kv.Lease != 0).Select(kv => kv.Key.ToStringUtf8())];
        }
    }

    private static async Task PaxosctlAsync(string[] arguments)
    {
        var result = await Programs.RunAsync(Target.ControlProgram(), arguments, timeout: TimeSpan.FromSeconds(90));
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
