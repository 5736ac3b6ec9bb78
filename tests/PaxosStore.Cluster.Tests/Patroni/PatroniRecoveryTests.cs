using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Patroni;

/// <summary>Runs Patroni on three hosts, each of which uses only its own member of the store.</summary>
[Trait("Suite", "Long")]
public sealed class PatroniRecoveryTests(ITestOutputHelper output) : PatroniScenario(output)
{
    [SkippableFact]
    public async Task A_lost_majority_that_returns_after_a_recovery_gives_no_second_primary()
    {
        PatroniCluster.RequirePrograms();
        await using var store = await TestCluster.StartAsync("patroni-recovery");
        await store.RunAsync(async () =>
        {
            await using var patroni = new PatroniCluster(store, "etcd3", (_, i) =>
                [$"hosts: 127.0.0.1:{store.Members[i].Ports.Client}", "use_proxies: true"]
            );
            await patroni.RunAsync(async () =>
            {
                await patroni.StartAsync();
                await AssertReplicatesAsync(patroni);
                var former = await patroni.WaitHealthyAsync(RecoveryTimeout);
                var hosts = store.Members.Zip(patroni.Members, (member, database) => (member, database)).ToArray();
                var survivor = hosts.First(host => host.database != former);
                var lost = hosts.Except([survivor]).ToArray();
                await patroni.Judge.EndPhaseAsync();
                foreach (var (member, database) in lost)
                {
                    member.Kill();
                    database.Kill();
                }

                await RecoverAsync(survivor.member);
                Assert.Equal(survivor.database, await patroni.WaitFailoverAsync(former, RecoveryTimeout));

                foreach (var (member, database) in lost)
                {
                    member.Start();
                    database.Start();
                }

                // LeaderAsync fails on a second primary. The former one would need less than a TTL to return.
                var end = TimeProvider.System.GetUtcNow() + PatroniCluster.Ttl;
                await PatroniCluster.UntilAsync("a TTL has passed", RecoveryTimeout, async () =>
                {
                    Assert.Equal(survivor.database, await patroni.LeaderAsync());
                    return TimeProvider.System.GetUtcNow() >= end;
                });
                foreach (var (member, _) in lost)
                {
                    Assert.Equal(1, await member.WaitExitAsync(RecoveryTimeout));
                    Assert.Contains("To rejoin", member.LogSinceStart, StringComparison.Ordinal);
                }
            });
        });
    }

    /// <summary>The backup's leader key names the former primary, and still has time left.</summary>
    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task The_restore_of_a_backup_from_just_before_a_switchover_keeps_the_one_primary()
    {
        PatroniCluster.RequirePrograms();
        await using var store = await TestCluster.StartAsync("patroni-restore");
        var backup = Path.Combine(store.Directory, "backup.snapshot");
        await store.RunAsync(async () =>
        {
            await using var patroni = new PatroniCluster(store, "etcd3", (_, i) =>
                [$"hosts: 127.0.0.1:{store.Members[i].Ports.Client}"]
            );
            await patroni.RunAsync(async () =>
            {
                await patroni.StartAsync();
                await AssertReplicatesAsync(patroni);
                var former = await patroni.WaitHealthyAsync(RecoveryTimeout);
                var next = patroni.Members.First(member => member != former);
                await patroni.Judge.EndPhaseAsync();

                await PaxosctlAsync("snapshot", "save", backup);
                (
                    await patroni.ControlAsync("switchover", PatroniMember.Scope, "--candidate", next.Name, "--force")
                ).EnsureSuccess();
                Assert.Equal(next, await patroni.WaitFailoverAsync(former, RecoveryTimeout));
                await RestoreAsync(next);

                File.Delete(backup);
                await PaxosctlAsync("snapshot", "save", backup);
                await RestoreAsync(next);
                Assert.Equal(next, await patroni.WaitHealthyAsync(RecoveryTimeout));

                async Task RestoreAsync(PatroniMember primary)
                {
                    await PaxosctlAsync("restore", backup, "--yes", "--no-save");
                    var end = TimeProvider.System.GetUtcNow() + PatroniCluster.Ttl;
                    await PatroniCluster.UntilAsync("a TTL has passed", RecoveryTimeout, async () =>
                    {
                        Assert.Equal(primary, await patroni.LeaderAsync());
                        return TimeProvider.System.GetUtcNow() >= end;
                    });
                }
            });
        });

        async Task PaxosctlAsync(params string[] arguments) =>
            (
                await Programs.RunAsync(
                    Target.ControlProgram(),
                    [.. arguments, "--endpoints", store.Members[0].ClientUrl]
                )
            ).EnsureSuccess();
    }

    private static async Task RecoverAsync(MemberProcess survivor)
    {
        await survivor.StopAsync(RecoveryTimeout);
        string[] arguments = ["offline", "recover", "--data-dir", survivor.DataDirectory, "--i-accept-data-loss"];
        (await Programs.RunAsync(Target.ControlProgram(), arguments)).EnsureSuccess();
        survivor.Start();
    }
}
