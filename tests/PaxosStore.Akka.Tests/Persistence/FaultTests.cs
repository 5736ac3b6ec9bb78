using Akka.Persistence;
using PaxosStore.Client.Administration;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Tests which faults are failures, which stop the actor, and which are rejections.</summary>
public sealed class FaultTests : PersistenceTestKit
{
    [Theory]
    [InlineData(true, "a b c")]
    [InlineData(false, "a")]
    public async Task A_write_with_an_unknown_outcome_is_a_failure_and_stays_atomic(bool isApplied, string recovered)
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteAsync("a");
        Link.Before = isApplied ? Link.Before : AtRequest(1, LoseReply);
        Link.After = isApplied ? AtRequest(1, LoseReply) : Link.After;

        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.WriteAsync("b", "c"));

        Assert.Equal(Outcome.Unknown, error.Outcome);
        Assert.Equal(recovered, (await Notebook.RecoverAsync(App)).Text);
    }

    [Fact]
    public async Task No_write_of_a_batch_is_stored_behind_one_that_failed()
    {
        var notebook = await Notebook.OpenAsync(App);
        Link.Before = AtRequest(2, LoseReply);

        await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.WriteBatchAsync(SingleWrites(350)));

        Assert.Equal(new Notes(string.Join(' ', Enumerable.Range(1, 100)), 100), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task A_snapshot_with_an_unknown_outcome_neither_loses_the_state_nor_stops_the_actor()
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteAsync("a");
        await notebook.SaveSnapshotAsync();
        await notebook.DeleteEventsAsync(1);
        Link.After = AtRequest(1, LoseReply);

        await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.SaveSnapshotAsync());

        Assert.Empty(await notebook.WriteAsync("b"));
        Assert.Equal(new Notes("a b", 2, Snapshot: 1), await Notebook.RecoverAsync(App));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1_600_000)]
    [InlineData(5_000_000)]
    public async Task What_is_too_large_is_refused_with_the_limit_and_the_actor_continues(int size)
    {
        using var client = ConnectWithoutRetries(Server);
        var notebook = await Notebook.OpenAsync(StartSystem(Plugins, client));
        var large = new string('x', size);

        var rejections = await notebook.WriteBatchAsync([
            ["a"],
            ["b", large],
            [new Unserializable()],
            ["c"],
        ]);
        await notebook.SaveSnapshotAsync();
        var failure = await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.SaveSnapshotAsync(large));

        Assert.Equal(3, rejections.Length);
        Assert.All([rejections[0], failure], error => Assert.Contains("--max-request-bytes", error.Message));
        Assert.Equal(new Notes("a c", 5, Snapshot: 5), await Notebook.RecoverAsync(App));
        var withoutSnapshot = new Recovery(SnapshotSelectionCriteria.None);
        Assert.Equal(new Notes("a c", 5), await Notebook.RecoverAsync(App, recovery: withoutSnapshot));
    }

    [Fact]
    public async Task Writes_that_fit_alone_are_stored_by_members_with_lower_limits()
    {
        await using var server = await ApiHost.StartAsync(options => options.MaxTxnOps = 8);
        using var client = ConnectWithoutRetries(server);
        var system = StartSystem(Plugins, client);

        Assert.Empty(await (await Notebook.OpenAsync(system)).WriteBatchAsync(SingleWrites(20)));

        Assert.Equal(string.Join(' ', Enumerable.Range(1, 20)), (await Notebook.RecoverAsync(system)).Text);
    }

    [Fact]
    public async Task A_full_store_fails_writes_but_recovers_and_deletes()
    {
        Server.Store.QuotaBytes = 100_000;
        var large = new string('x', 30_000);
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteAsync(large);
        await notebook.SaveSnapshotAsync(large);

        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.WriteAsync(large, large));

        Assert.Equal(StoreError.NoSpace, error.Error);
        notebook = await Notebook.OpenAsync(App);
        await notebook.DeleteEventsAsync(1);
        await notebook.DeleteSnapshotAsync(1);
        Assert.Equal(new Notes("", 1), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task The_journal_of_a_full_store_is_not_healthy()
    {
        await (await Notebook.OpenAsync(App)).WriteAsync(new string('x', 30_000));
        Assert.True(await IsHealthyAsync(App));

        Server.Store.QuotaBytes = 10_000;

        Assert.False(await IsHealthyAsync(App));
    }

    [Fact]
    public async Task A_user_needs_only_the_applications_prefix_and_a_missing_permission_is_a_failure()
    {
        var prefix = KeyRange.Prefix("akka/persistence/My-Shop/");
        foreach (var name in (string[])["root", "shop"])
        {
            await Store.Auth.AddUserAsync(name, "secret");
            await Store.Auth.AddRoleAsync(name);
            await Store.Auth.GrantRoleAsync(name, name);
        }

        await Store.Auth.GrantPermissionAsync("shop", prefix, KeyAccess.Read);
        await Store.Auth.EnableAsync();
        using var root = new PaxosStoreClient($"Endpoints={Server.Endpoint};User=root;Password=secret");
        using var shop = new PaxosStoreClient($"Endpoints={Server.Endpoint};User=shop;Password=secret");
        var system = StartSystem(Plugins, shop);
        var notebook = await Notebook.OpenAsync(system);

        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => notebook.WriteAsync("refused"));
        Assert.Equal(StoreError.PermissionDenied, error.Error);
        Assert.False(await IsHealthyAsync(system));

        await root.Auth.GrantPermissionAsync("shop", prefix, KeyAccess.ReadWrite);
        Assert.True(await IsHealthyAsync(system));
        notebook = await Notebook.OpenAsync(system);
        await notebook.WriteAsync("a", "b");
        await notebook.SaveSnapshotAsync();
        await notebook.DeleteSnapshotAsync(2);
        await notebook.DeleteEventsAsync(1);
        Assert.Equal(new Notes("b", 2), await Notebook.RecoverAsync(system));
    }

    [Fact]
    public async Task A_new_incarnation_waits_for_the_last_write_of_the_old_one()
    {
        var old = await Notebook.OpenAsync(App);
        var sent = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Link.Before = AtRequest(1, () =>
        {
            sent.SetResult();
            return release.Task;
        });
        _ = old.WriteAsync("a");
        await sent.Task.WaitAsync(MaxWait);
        await old.CloseAsync();

        var opening = Notebook.OpenAsync(App);

        // The recovery of another actor takes as long as this one would without waiting.
        await Notebook.RecoverAsync(App, "other");
        release.SetResult();
        await (await opening).WriteAsync("b");
        Assert.Equal(new Notes("a b", 2), await Notebook.RecoverAsync(App));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Actors_write_on_without_a_failure_when_the_leader_dies_during_their_writes()
    {
        await using var cluster = await TestCluster.StartAsync("persistence");
        var leader = cluster.Members[await cluster.LeaderAsync(MaxWait)];
        using var client = new PaxosStoreClient([.. cluster.Members.Select(member => member.ClientUrl)]);
        var system = StartSystem(Plugins, client);
        var acknowledged = 0;
        const int writesPerActor = 30;

        await Task.WhenAll(Enumerable.Range(0, 20).Select(actor => WriteAndRecoverAsync($"book-{actor}")));

        Assert.False(leader.IsRunning);

        async Task WriteAndRecoverAsync(string id)
        {
            var notebook = await Notebook.OpenAsync(system, id);
            foreach (var write in SingleWrites(writesPerActor))
            {
                Assert.Empty(await notebook.WriteAsync(write));
                if (Interlocked.Increment(ref acknowledged) == 200)
                {
                    leader.Kill();
                }
            }

            var expected = new Notes(string.Join(' ', Enumerable.Range(1, writesPerActor)), writesPerActor);
            Assert.Equal(expected, await Notebook.RecoverAsync(system, id));
        }
    }

    private static async Task<bool> IsHealthyAsync(ActorSystem system)
    {
        using var timeout = new CancellationTokenSource(MaxWait);
        var health = await Akka
            .Persistence.Persistence.Instance.Apply(system)
            .CheckJournalHealthAsync("", timeout.Token);
        return health.Status == PersistenceHealthStatus.Healthy;
    }

    // On a busy machine a first attempt can time out. The outcome is then unknown, so even a refusal is a failure.
    private static PaxosStoreClient ConnectWithoutRetries(ApiHost server) =>
        new(
            new PaxosStoreClientOptions
            {
                Endpoints = [server.Endpoint],
                RequestTimeout = MaxWait,
                AttemptTimeout = MaxWait,
            }
        );
}
