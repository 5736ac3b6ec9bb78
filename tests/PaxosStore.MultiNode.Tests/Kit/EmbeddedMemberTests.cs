using Akka.Actor;
using Akka.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.Sql;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests.Kit;

/// <summary>Tests nodes that embed a member. The scenarios of <c>StoreSpec</c> cover the faults.</summary>
public sealed class EmbeddedMemberTests(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    private RoleName[] _later = [];
    private RoleName[] _roles = [First];
    private RoleName[] _members = [First];
    private Action<EmbeddedOptions>? _configure;

    protected override IReadOnlyList<RoleName> Roles => _roles;

    protected override IReadOnlyList<RoleName> InitialParticipants => [.. _roles.Except(_later)];

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_kit_runs_a_member_with_the_paths_of_production_and_its_crash_is_no_clean_stop()
    {
        var production = Path.Combine(Path.GetTempPath(), $"absent-{Guid.NewGuid():N}");
        _configure = options =>
        {
            options.Name = "a";
            options.Members["a"] = "http://192.0.2.1:2380";
            options.DataDirectory = production;
            options.ListenClientUrl = "http://192.0.2.1:2379";
            options.Settings["storage_provider"] = "SQLite.MS";
            options.Settings["storage_connection"] = $"Data Source={production}/votes.db";
            options.Settings["backup_dir"] = $"{production}/backups";
        };
        await RunAsync(async () =>
        {
            var held = await ClientOf(First).LockAsync("job", new LeaseOptions { TimeToLive = 2 * MaxWait });
            await Node.System.ActorOf(Props.Create(() => new Holder(held))).Ask(new Identify(null), MaxWait);

            // A clean stop would record the end of the journal in this file.
            var identity = Path.Combine(Node.Directory, "member", "identity");
            var before = await File.ReadAllTextAsync(identity);
            await TestConductor.CrashAsync(First);
            Assert.Equal(before, await File.ReadAllTextAsync(identity));
            await TestConductor.StartAsync(First);

            using var outsider = new PaxosStoreClient(new PaxosStoreClientOptions { Endpoints = [Node.StoreEndpoint] });
            await AwaitStoreAsync();
            Assert.NotEmpty(await outsider.ListAsync(KeyRange.Prefix("job")).ToListAsync());
            Assert.True(File.Exists(Path.Combine(Node.Directory, "member", "votes.db")));
        });

        Assert.False(Directory.Exists(production));
        Assert.False(Directory.Exists(NodeOf(First).Directory));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public Task Members_without_options_form_the_store_of_all_nodes_and_a_cut_from_the_store_isolates_one()
    {
        _roles = [First, Second, Third];
        _members = [First, Second];
        return RunAsync(() => RunOnAsync(RunScriptAsync, First));

        async Task RunScriptAsync()
        {
            await AwaitStoreAsync();
            await ClientOf(Third).PutAsync("color", "red");
            Assert.Equal("red", await ClientOf(Second).GetStringAsync("color"));
            Assert.Equal("red", await Store.GetStringAsync("color"));
            await Assert.ThrowsAsync<InvalidOperationException>(TestConductor.StopStoreAsync);

            await TestConductor.CutOffFromStoreAsync(Second);
            await AwaitConditionAsync("first has no leader", () => MemberOf(First).Engine.Store.Status.LeaderId == 0);
            await TestConductor.ReconnectToStoreAsync(Second);
            await AwaitConditionAsync("first has a leader", () => MemberOf(First).Engine.Store.Status.LeaderId != 0);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public Task The_kit_adds_a_later_member_without_options_as_a_learner()
    {
        _roles = _members = [First, Second];
        _later = [Second];
        return RunAsync(() => RunOnAsync(RunScriptAsync, First));

        async Task RunScriptAsync()
        {
            await Store.PutAsync("color", "red");
            await TestConductor.StartAsync(Second);
            await MemberOf(Second).Ready.WaitAsync(MaxWait);
            Assert.True(MemberOf(Second).Engine.Store.Status.IsNonVoting);
            Assert.Equal(2, (await Store.Members.ListAsync()).Count);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_role_that_the_members_omit_is_a_client_inside_the_scenario()
    {
        _roles = _members = [First, Second];
        _configure = options =>
        {
            options.Members[First.Name] = "http://192.0.2.1:2380";
            options.ListenClientUrl = "http://0.0.0.0:2379";
        };
        return RunAsync(() => RunOnAsync(RunScriptAsync, First));

        async Task RunScriptAsync()
        {
            await AwaitStoreAsync();
            await ClientOf(Second).PutAsync("color", "red");
            Assert.Equal("red", await ClientOf(First).GetStringAsync("color"));
            Assert.Equal((false, true), (MemberOf(First).IsClient, MemberOf(Second).IsClient));
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Two_members_with_one_peer_URL_are_refused()
    {
        _roles = _members = [First, Second];
        _configure = options => options.ListenPeerUrl = "http://127.0.0.1:2380";

        var failure = await Assert.ThrowsAsync<ScenarioException>(() => RunAsync(() => Task.CompletedTask));

        Assert.Contains("have the same peer URL", failure.Message, StringComparison.Ordinal);
    }

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node)
    {
        if (_members.Contains(node.Role))
        {
            builder.Services.AddPaxosStoreSql().AddPaxosStore(_configure);
        }

        builder.Services.AddAkka("shop", akka => akka.WithPaxosStore());
    }

    private IPaxosStoreClient ClientOf(RoleName role) => NodeOf(role).Services.GetRequiredService<IPaxosStoreClient>();

    private EmbeddedMember MemberOf(RoleName role) => NodeOf(role).Services.GetRequiredService<EmbeddedMember>();

    /// <summary>Releases its lock when it stops, and gives that a second to succeed.</summary>
    private sealed class Holder(StoreLock held) : ReceiveActor
    {
        protected override void PostStop() => Task.WaitAny([held.DisposeAsync().AsTask()], TimeSpan.FromSeconds(1));
    }
}
