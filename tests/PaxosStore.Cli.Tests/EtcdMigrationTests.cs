using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>Migrates a real etcd, with failures at each step. The stores must never take writes together.</summary>
[Trait("Suite", "Long")]
public sealed class EtcdMigrationTests : IAsyncLifetime, IDisposable
{
    private const string Etcd = "/opt/etcd-3.5/bin/etcd";
    private const long LeaseId = 77;

    private RealEtcd? _etcd;
    private EtcdClient _theirs = null!;
    private ApiHost _cluster = null!;

    private string Stop => $"--stop-command={Signals.FormatKillCommand(_etcd!.Pid)}";

    public async Task InitializeAsync() => _cluster = await ApiHost.StartAsync();

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await (_etcd?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    public void Dispose() => _theirs?.Dispose();

    [SkippableFact]
    public async Task Revisions_leases_and_users_stay()
    {
        await StartEtcdAsync();
        await _theirs.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _theirs.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await _theirs.Auth.AuthEnableAsync(new());

        var rehearsal = (await MigrateAsync("--user=root:secret", "--dry-run")).AssertSuccess();
        Assert.Contains("2 keys from etcd", rehearsal.Error, StringComparison.Ordinal);
        Assert.Equal(MigrationPhase.None, _cluster.Store.View.Cluster.Migration);

        // The failed attempt leaves etcd's users in the cluster.
        (await MigrateAsync("--source-user=root:secret", "--stop-command=exit 3")).AssertFailure(Ctl.Failure, "code 3");
        (await MigrateAsync("--source-user=root:secret", Stop)).AssertSuccess();

        var first = await Run.Async(_cluster, "get", "key", "--rev=2", "--user=root:secret");
        Assert.Equal("1", first.AssertSuccess().Output.Trim());
        Assert.Equal("lock"u8.ToArray(), _cluster.Store.View.Lease(LeaseId)!.Keys.Single().ToArray());
        (await Run.Async(_cluster, "put", "key", "3", "--user=root:secret")).AssertSuccess();
        Assert.Equal(5, _cluster.Store.View.Revision);
        Assert.Equal(ClusterMetadata.ForeignIncarnation, _cluster.Store.View.Cluster.MigratedFrom);
        Assert.DoesNotContain(Enum.GetValues<ClientApi>(), _cluster.Store.View.Auth.IsOpen);
    }

    [SkippableFact]
    public async Task The_plan_names_the_settings_that_the_cluster_lacks()
    {
        await StartEtcdAsync(
            "--quota-backend-bytes=8589934592",
            "--max-txn-ops",
            "1000",
            "-auto-compaction-mode=periodic",
            $"--listen-metrics-urls=http://127.0.0.1:{FreePorts.One()}"
        );
        _cluster.Store.QuotaBytes = 1 << 30;

        (await MigrateAsync()).AssertFailure(Ctl.Failure, "other answers:\n  etcd has --max-txn-ops=1000,");
        var plan = (await MigrateAsync("--dry-run", "--allow-differences")).AssertSuccess().Error;

        Assert.Contains("the quota is 8", plan, StringComparison.Ordinal);
        Assert.Contains("etcd has --max-txn-ops=1000,", plan, StringComparison.Ordinal);
        Assert.Contains("etcd has --listen-metrics-urls", plan, StringComparison.Ordinal);
        Assert.DoesNotContain("auto-compaction-mode", plan, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task A_failure_at_any_step_leaves_only_etcd_writable_and_a_later_run_succeeds()
    {
        await StartEtcdAsync();
        foreach (
            var step in (Type[])[typeof(RestoreBeginCommand), typeof(RestorePieceCommand), typeof(RestoreCommitCommand)]
        )
        {
            Before(step, () => throw new KvException(KvErrorCode.NoSpace));
            await AssertUndoneAsync(MigrateAsync(Stop), "database space exceeded");

            using var interrupt = new CancellationTokenSource();
            Before(step, interrupt.Cancel);
            await AssertUndoneAsync(
                Run.InterruptibleAsync(_cluster, Arguments("etcd", "--yes", Stop), interrupt.Token),
                "interrupted"
            );
        }

        Before(typeof(RestoreCommitCommand), () => _theirs.Auth.RoleAdd(new() { Name = "late" }));
        await AssertUndoneAsync(MigrateAsync(Stop), "differs from etcd in the user or role late");
        await AssertUndoneAsync(MigrateAsync("--stop-command=exit 3"), "ended with code 3");
        await AssertUndoneAsync(MigrateAsync("--stop-command=true", "--timeout=5"), "etcd has not closed");

        (await MigrateAsync(Stop)).AssertSuccess();
        Assert.True(await TakesWritesAsync(_cluster.Client));
    }

    [SkippableTheory]
    [InlineData(null)]
    [InlineData("http://127.0.0.9:{0}")]
    [InlineData("https://127.0.0.1:{0}")]
    public async Task A_migration_that_the_clients_could_not_follow_is_refused_before_the_freeze(string? takenOver)
    {
        await StartEtcdAsync();
        var port = $"{new Uri(_etcd!.Endpoint).Port}";
        await using var cluster = await ApiHost.StartAsync(common: options =>
            options.TakeOverUrls = takenOver is null
                ? []
                : [new Uri(takenOver.Replace("{0}", port, StringComparison.Ordinal))]
        );

        var run = await Run.Async(cluster, "migrate", "etcd", _etcd.Endpoint, "--yes", Stop);

        run.AssertFailure(Ctl.Failure, $"no member that answers takes over {_etcd.Endpoint}");
        Assert.True(await TakesWritesAsync(_theirs));
        Assert.Equal(MigrationPhase.None, cluster.Store.View.Cluster.Migration);
    }

    [SkippableFact]
    public async Task A_migration_does_not_turn_authentication_off_without_its_flag()
    {
        await StartEtcdAsync();
        await _cluster.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _cluster.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await _cluster.Client.Auth.AuthEnableAsync(new());

        (await MigrateAsync(Stop, "--user=root:secret")).AssertFailure(Ctl.Failure, "add --allow-open-access");
        Assert.True(await TakesWritesAsync(_theirs));
    }

    [SkippableFact]
    public async Task A_right_that_anonymous_callers_get_after_the_plan_prevents_the_copy()
    {
        await StartEtcdAsync();
        await _theirs.Auth.UserAddAsync(new() { Name = AuthState.Anonymous, Password = "unused" });
        foreach (var side in (EtcdClient[])[_theirs, _cluster.Client])
        {
            await side.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
            await side.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
            await side.Auth.AuthEnableAsync(new());
        }

        (await Run.Async(_cluster, "auth", "enable", "--api=consul", "--user=root:secret")).AssertSuccess();
        var signIn = await _theirs.Auth.AuthenticateAsync(new() { Name = "root", Password = "secret" });
        var asRoot = new Metadata { { "token", signIn.Token } };
        var grant = new AuthUserGrantRoleRequest { User = AuthState.Anonymous, Role = "root" };
        Before(typeof(SuspendCommand), () => _theirs.Auth.UserGrantRole(grant, asRoot));

        var run = await MigrateAsync(Stop, "--user=root:secret");

        run.AssertFailure(Ctl.Failure, "add --allow-open-access. etcd takes writes as before");
        Assert.Equal(0UL, _cluster.Store.View.Cluster.RestoreId);
    }

    [SkippableFact]
    public async Task Etcd_is_not_taken_for_the_new_cluster()
    {
        await StartEtcdAsync();

        var run = await Run.Async(Arguments("etcd", "--yes", $"--endpoints={_etcd!.Endpoint}"));

        run.AssertFailure(Ctl.Usage, "--endpoints names etcd itself");
        (await Run.Async("status", $"--endpoints={_etcd.Endpoint}")).AssertFailure(
            Ctl.Failure,
            "For etcd, use etcdctl"
        );
    }

    [SkippableFact]
    public async Task A_write_after_somebody_disarmed_the_alarm_prevents_the_switch()
    {
        await StartEtcdAsync();
        var etcdctl = $"{Etcd}ctl --endpoints {_etcd!.Endpoint}";

        var run = MigrateAsync($"--stop-command={etcdctl} alarm disarm && {etcdctl} put late 1");

        await AssertUndoneAsync(run, "after the copy, because its alarm was disarmed");
    }

    [SkippableFact]
    public async Task A_thaw_during_the_copy_prevents_the_switch()
    {
        await StartEtcdAsync();
        Before(typeof(RestoreBeginCommand), DisarmAlarm);

        await AssertUndoneAsync(MigrateAsync(Stop), "its alarm was disarmed");
    }

    [SkippableFact]
    public async Task A_role_that_the_frozen_etcd_accepts_prevents_the_switch()
    {
        await StartEtcdAsync();

        var run = MigrateAsync($"--stop-command={Etcd}ctl --endpoints {_etcd!.Endpoint} role add late");

        await AssertUndoneAsync(run, "users or roles changed after the copy");
    }

    [SkippableFact]
    public async Task A_thaw_drops_the_copy_that_a_failed_undo_has_left()
    {
        await StartEtcdAsync();
        Before(typeof(RestoreCommitCommand), () =>
            Before(typeof(SuspendCommand), () => throw new KvException(KvErrorCode.NoSpace))
        );
        (await MigrateAsync("--stop-command=exit 3")).AssertFailure(Ctl.Failure, "Do not switch to it");
        Assert.True(await TakesWritesAsync(_theirs));

        (await Run.Async(_cluster, Arguments("thaw"))).AssertSuccess();

        (await Run.Async(_cluster, Arguments("switch", "--yes"))).AssertFailure(Ctl.Failure, "holds no copy");
    }

    [SkippableFact]
    public async Task A_thaw_from_another_terminal_prevents_the_switch()
    {
        await StartEtcdAsync();
        var migration = MigrateAsync();
        await WaitForCopyAsync(migration);
        Assert.False(await TakesWritesAsync(_theirs));
        Assert.False(await TakesWritesAsync(_cluster.Client));
        (await Run.Async(_cluster, Arguments("switch", "--yes"))).AssertFailure(Ctl.Failure, "accepts connections");

        (await Run.Async(_cluster, Arguments("thaw"))).AssertSuccess();

        Assert.True(await TakesWritesAsync(_theirs));
        (await Run.Async(_cluster, Arguments("switch", "--yes"))).AssertFailure(Ctl.Failure, "holds no copy");
        await AssertUndoneAsync(migration, "error: ");
    }

    [SkippableFact]
    public async Task A_switch_that_failed_after_etcd_stopped_is_repeated_by_one_command()
    {
        await StartEtcdAsync();
        Before(typeof(SwitchCommand), () => throw new KvException(KvErrorCode.NoSpace));

        (await MigrateAsync(Stop)).AssertFailure(Ctl.Failure, "paxosctl migrate switch");
        Assert.False(await TakesWritesAsync(_cluster.Client));

        (await Run.Async(_cluster, Arguments("switch", "--yes"))).AssertSuccess();
        Assert.True(await TakesWritesAsync(_cluster.Client));
    }

    [SkippableFact]
    public async Task Nothing_thaws_etcd_after_the_switch()
    {
        await StartEtcdAsync();
        using var interrupt = new CancellationTokenSource();
        var migration = Run.InterruptibleAsync(_cluster, Arguments("etcd", "--yes"), interrupt.Token);
        await WaitForCopyAsync(migration);

        // An operator has switched while etcd was down, and etcd has started again.
        await _cluster.Store.ExecuteAsync(new SwitchCommand(_cluster.Store.View.Cluster.RestoreId), default);
        await interrupt.CancelAsync();

        (await migration).AssertFailure(Ctl.Failure, "etcd stays frozen");
        (await Run.Async(_cluster, Arguments("thaw"))).AssertFailure(Ctl.Failure, "the cluster has taken over");
        await using var other = await ApiHost.StartAsync();
        (await Run.Async(other, Arguments("thaw"))).AssertFailure(Ctl.Failure, "etcd was not migrating into");
        (await Run.Async(other, Arguments("etcd", "--yes"))).AssertFailure(Ctl.Failure, "into another cluster");
        Assert.False(await TakesWritesAsync(_theirs));
    }

    [SkippableFact]
    public async Task A_used_cluster_or_an_alarm_is_refused_before_the_freeze()
    {
        await StartEtcdAsync();
        Assert.True(await TakesWritesAsync(_cluster.Client));
        (await MigrateAsync(Stop)).AssertFailure(Ctl.Failure, "the cluster has been used");
        Assert.True(await TakesWritesAsync(_theirs));

        await _theirs.Maintenance.AlarmAsync(
            new() { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace }
        );
        (await MigrateAsync(Stop)).AssertFailure(Ctl.Failure, "etcd has an alarm");
    }

    private static PutRequest Put(string key, string value, long lease = 0) =>
        new()
        {
            Key = ByteString.CopyFromUtf8(key),
            Value = ByteString.CopyFromUtf8(value),
            Lease = lease,
        };

    private static async Task<bool> TakesWritesAsync(EtcdClient store)
    {
        try
        {
            await store.Kv.PutAsync(Put("probe", ""));
            return true;
        }
        catch (RpcException e)
            when (e.Status.Detail is "etcdserver: corrupt cluster" || e.Status.Detail.Contains("suspended"))
        {
            return false;
        }
    }

    private async Task StartEtcdAsync(params string[] flags)
    {
        Programs.Require(Etcd);
        _etcd = await RealEtcd.StartAsync(Etcd, flags);
        _theirs = new EtcdClient(_etcd.Endpoint);
        await _theirs.Lease.LeaseGrantAsync(new() { ID = LeaseId, TTL = 600 });
        await _theirs.Kv.PutAsync(Put("key", "1"));
        await _theirs.Kv.PutAsync(Put("key", "2"));
        await _theirs.Kv.PutAsync(Put("lock", "holder", LeaseId));
    }

    private void DisarmAlarm()
    {
        var alarm = _theirs.Maintenance.Alarm(new AlarmRequest()).Alarms.Single();
        _theirs.Maintenance.Alarm(
            new()
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            }
        );
    }

    private string[] Arguments(string command, params string[] more) =>
        ["migrate", command, _etcd!.Endpoint, .. command == "etcd" ? (string[])["--clients-move"] : [], .. more];

    private Task<Run> MigrateAsync(params string[] more) => Run.Async(_cluster, Arguments("etcd", ["--yes", .. more]));

    private void Before(Type step, Action action) =>
        _cluster.Store.BeforeCommand = command =>
        {
            if (command.GetType() == step)
            {
                _cluster.Store.BeforeCommand = null;
                action();
            }
        };

    private async Task WaitForCopyAsync(Task<Run> migration)
    {
        await Task.WhenAny(migration, _cluster.Store.ReadAsync(revision: 2, default).AsTask());
        Assert.False(migration.IsCompleted, migration.IsCompleted ? (await migration).Error : "");
    }

    private async Task AssertUndoneAsync(Task<Run> migration, string reason)
    {
        var run = await migration;
        run.AssertFailure(Ctl.Failure, reason);
        run.AssertFailure(Ctl.Failure, "etcd takes writes as before");
        Assert.True(await TakesWritesAsync(_theirs));
        Assert.False(await TakesWritesAsync(_cluster.Client));
        Assert.Equal(MigrationPhase.Waiting, _cluster.Store.View.Cluster.Migration);
    }
}
