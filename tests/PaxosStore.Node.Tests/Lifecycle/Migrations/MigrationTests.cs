using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Node.Lifecycle.Migrations;

namespace PaxosStore.Node.Tests.Lifecycle.Migrations;

/// <summary>The stores have the data that version 0.1 leaves: a policy with too many rules, and open APIs.</summary>
public sealed class MigrationTests
{
    private const string Text = """
        acl = "write" acl = "read"
        key_prefix "a/" { policy = "deny" policy = "read" }
        service "web" { policy = "write" } service "web" { policy = "read" }
        """;

    private static readonly DataVersion Latest = Enum.GetValues<DataVersion>().Max();

    // Only the first rule goes: a denial stays, and two blocks for one service both count.
    private static readonly AclPolicy Policy = new(
        "id",
        "old",
        "",
        Text,
        [
            new(AclResource.Acl, "", false, Access.ReadWrite),
            new(AclResource.Acl, "", false, Access.Read),
            new(AclResource.Key, "a/", true, Access.None),
            new(AclResource.Key, "a/", true, Access.Read),
            new(AclResource.Service, "web", false, Access.ReadWrite),
            new(AclResource.Service, "web", false, Access.Read),
        ]
    );

    private static readonly KvCommand[] OldData =
    [
        new UserAddCommand("root", null),
        new UserRoleCommand("root", "root", Grant: true),
        new AuthSwitchCommand(Enable: true),
        new AclPolicyCommand(Policy, IsNew: true),
    ];

    private readonly FakeLogger _log = new();

    // The APIs that each of two members serves, or null for a silent one.
    private ClientApi[]?[] _served =
    [
        [ClientApi.Consul],
        [ClientApi.ZooKeeper],
    ];

    [Fact]
    public void Every_version_after_the_first_has_its_row_in_order() =>
        Assert.Equal(Enum.GetValues<DataVersion>().Skip(1), MigrationTable.Rows.Select(row => row.Version));

    [Theory]
    [InlineData(FeatureLevel.Oldest)]
    [InlineData(FeatureLevel.Latest)]
    public async Task The_missing_rows_run_once(int level)
    {
        using var store = await CreateOldStoreAsync(level);
        var migrator = new Migrator(store, Observe, _log);

        await migrator.RunAsync(default);

        AssertMigrated(store.View);
        Assert.True(store.View.Auth.IsOpen(ClientApi.Consul));
        Assert.Equal(level == FeatureLevel.Latest ? Latest : DataVersion.Format2, store.View.Cluster.DataVersion);
        Assert.Equal(2, _log.Collector.Count);

        // No row looks again, so it would not find this.
        await RunAsync(store, new AclPolicyCommand(Policy, IsNew: false));
        await migrator.RunAsync(default);
        Assert.Equal(Policy.Rules, GetRules(store.View));
    }

    [Fact]
    public async Task A_late_correction_does_not_undo_a_change_of_the_policy()
    {
        using var store = await CreateOldStoreAsync();
        var step = PolicyMigration.FindSteps(store.View, Observe)!.Single();
        await RunAsync(store, new AclPolicyCommand(Policy with { Source = "", Rules = [] }, IsNew: false));

        await Assert.ThrowsAsync<KvException>(() => RunAsync(store, step.Command));

        Assert.Empty(GetRules(store.View));
    }

    [Fact]
    public async Task The_rows_run_again_after_a_restore()
    {
        using var source = await CreateOldStoreAsync(FeatureLevel.Initial);
        using var store = new InMemoryKvStore();
        var migrator = new Migrator(store, Observe, _log);
        await migrator.RunAsync(default);
        Assert.Equal(Latest, store.View.Cluster.DataVersion);
        using var backup = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(source.View))
        {
            backup.Add(chunk.Span);
        }

        var image = new RestoreImage(backup.Complete(RestoreOptions.ForRunningCluster).View, id: 1, isMigration: false);
        await RunAsync(store, [new RestoreBeginCommand(image.Offer), .. image.Pieces()]);
        await RunAsync(store, new RestoreCommitCommand(image.Offer.Id, TakesUsers: true));
        _served =
        [
            [ClientApi.Consul],
            [ClientApi.Consul],
        ];

        await migrator.RunAsync(default);

        AssertMigrated(store.View);
        Assert.Equal(Latest, store.View.Cluster.DataVersion);
    }

    [Fact]
    public async Task A_policy_is_corrected_when_it_counts_again()
    {
        using var store = await CreateOldStoreAsync();
        await RunAsync(store, new AuthSwitchCommand(Enable: false));
        var migrator = new Migrator(store, Observe, _log);
        store.BeforeCommand = command => Assert.Fail($"A row that waits has proposed {command}.");
        await migrator.RunAsync(default);
        store.BeforeCommand = null;

        await RunAsync(store, [.. AuthSwitchCommand.EnableAndClose([])]);
        await migrator.RunAsync(default);

        AssertMigrated(store.View);
    }

    [Fact]
    public async Task An_API_with_data_closes_only_when_every_member_has_said_that_it_does_not_serve_it()
    {
        using var store = await CreateOldStoreAsync();
        var migrator = new Migrator(store, Observe, _log);
        _served =
        [
            [ClientApi.Etcd],
            null,
        ];

        await migrator.RunAsync(default);

        AssertMigrated(store.View);
        Assert.True(store.View.Auth.IsOpen(ClientApi.Consul));
        Assert.Equal(DataVersion.PoliciesNarrowed, store.View.Cluster.DataVersion);

        _served =
        [
            [ClientApi.Etcd],
            [ClientApi.Etcd],
        ];
        await migrator.RunAsync(default);
        Assert.False(store.View.Auth.IsOpen(ClientApi.Consul));
        Assert.Equal(Latest, store.View.Cluster.DataVersion);
    }

    [Fact]
    public async Task A_step_that_fails_is_logged_holds_up_no_other_and_runs_later()
    {
        using var store = await CreateOldStoreAsync();
        var migrator = new Migrator(store, Observe, _log);
        store.BeforeCommand = command =>
        {
            if (command is AclPolicyRulesCommand)
            {
                throw new KvException(KvErrorCode.NoSpace);
            }
        };

        await migrator.RunAsync(default);

        Assert.Single(_log.Collector.GetSnapshot(), line => line.Message.Contains("NoSpace", StringComparison.Ordinal));
        Assert.False(store.View.Auth.IsOpen(ClientApi.ZooKeeper));
        Assert.Equal(DataVersion.Format2, store.View.Cluster.DataVersion);
        store.BeforeCommand = null;
        await migrator.RunAsync(default);
        AssertMigrated(store.View);
    }

    [Fact]
    public async Task A_member_migrates_the_directory_of_level_1()
    {
        await using var cluster = new InProcessCluster();
        cluster.Start("a", ["a"], adjust: settings => settings with { MaxFeatureLevel = FeatureLevel.Initial });
        await cluster.ReadyAsync("a");
        await RunAsync(cluster["a"].Store, OldData);
        await cluster.StopAsync("a");

        var store = cluster.Start("a", ["a"]).Store;
        await cluster.ReadyAsync("a");

        await cluster.LogsAsync("a", "close the unused API zookeeper");
        AssertMigrated(store.View);
    }

    private static void AssertMigrated(KvView view)
    {
        Assert.Equal(Policy.Rules.Skip(1), GetRules(view));
        Assert.False(view.Auth.IsOpen(ClientApi.ZooKeeper));
    }

    private static AclRule[] GetRules(KvView view) => [.. new CatalogView(view).Policy(Policy.Id)!.Record.Rules];

    private static async Task<InMemoryKvStore> CreateOldStoreAsync(int level = FeatureLevel.Latest)
    {
        var store = new InMemoryKvStore(level);
        await RunAsync(store, [.. OldData, Commands.Put("consul/key", "in use")]);
        return store;
    }

    private static async Task RunAsync(IKvStore store, params KvCommand[] commands)
    {
        foreach (var command in commands)
        {
            await store.ExecuteAsync(command with { Caller = Caller.Member }, default);
        }
    }

    private Observation Observe()
    {
        var statuses = _served
            .OfType<ClientApi[]>()
            .Select(apis => new MemberStatus
            {
                Name = "",
                Version = "",
                Apis = new ServingStatus(apis, [], []),
            })
            .ToList();
        return new Observation(
            statuses[0],
            [.. _served.Select((_, id) => new MemberInfo((ulong)id, "", [], [], IsNonVoting: false))],
            [.. statuses.Skip(1).Select(status => new AgedStatus(status, TimeSpan.Zero))]
        );
    }
}
