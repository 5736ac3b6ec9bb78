using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests administrative etcdctl commands against this API.</summary>
[Trait("Suite", "Long")]
public sealed class EtcdctlTests
{
    [SkippableFact]
    public async Task Administrative_commands_work()
    {
        Programs.Require(Target.Etcdctl);
        await using var api = await ApiHost.StartAsync();
        var folder = Directory.CreateTempSubdirectory("paxosstore-etcdctl-").FullName;
        try
        {
            Assert.Contains("OK", await RunAsync(api, "put", "a", "b"), StringComparison.Ordinal);
            var file = Path.Combine(folder, "backup");
            Assert.Contains(
                $"Snapshot saved at {file}",
                await RunAsync(api, "snapshot", "save", file),
                StringComparison.Ordinal
            );
            Assert.Contains(", 2, ", await RunAsync(api, "snapshot", "status", file), StringComparison.Ordinal);

            var added = await RunAsync(api, "member", "add", "two", "--learner", "--peer-urls=http://127.0.0.1:2390");
            Assert.Contains("added to cluster", added, StringComparison.Ordinal);
            var updated = await RunAsync(api, "member", "update", "100", "--peer-urls=http://127.0.0.1:2391");
            Assert.Contains("updated in cluster", updated, StringComparison.Ordinal);
            Assert.Contains(
                "in sync with leader",
                await RunAsync(api, "member", "promote", "100"),
                StringComparison.Ordinal
            );
            Assert.Contains(
                "100, unstarted, , http://127.0.0.1:2391, , true",
                await RunAsync(api, "member", "list"),
                StringComparison.Ordinal
            );
            Assert.Contains(
                "removed from cluster",
                await RunAsync(api, "member", "remove", "100"),
                StringComparison.Ordinal
            );

            await api.Store.ExecuteAsync(
                new AlarmCommand(Raise: true, InMemoryKvStore.Self, AlarmKind.NoSpace),
                default
            );
            Assert.Contains("database space exceeded", await RunAsync(api, "put", "a", "b"), StringComparison.Ordinal);
            Assert.Contains(
                "memberID:34 alarm:NOSPACE",
                await RunAsync(api, "alarm", "list"),
                StringComparison.Ordinal
            );
            Assert.Contains(
                "memberID:34 alarm:NOSPACE",
                await RunAsync(api, "endpoint", "status"),
                StringComparison.Ordinal
            );
            Assert.Contains(
                "memberID:34 alarm:NOSPACE",
                await RunAsync(api, "alarm", "disarm"),
                StringComparison.Ordinal
            );
            Assert.Contains("is healthy", await RunAsync(api, "endpoint", "health"), StringComparison.Ordinal);
            Assert.Contains(api.Port.ToString(), await RunAsync(api, "endpoint", "hashkv"), StringComparison.Ordinal);
            Assert.Contains("Finished defragmenting", await RunAsync(api, "defrag"), StringComparison.Ordinal);

            api.Store.Members = [.. api.Store.Members, new MemberInfo(5, "five", ["http://127.0.0.1:1"], [], false)];
            Assert.Contains(
                "Leadership transferred from 22 to 5",
                await RunAsync(api, "move-leader", "5"),
                StringComparison.Ordinal
            );
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private static async Task<string> RunAsync(ApiHost api, params string[] arguments)
    {
        var result = await Programs.RunAsync(Target.Etcdctl, [$"--endpoints=127.0.0.1:{api.Port}", .. arguments]);
        return result.Output + result.Error;
    }
}
