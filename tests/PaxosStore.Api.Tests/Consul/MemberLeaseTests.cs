using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>A member vouches for the programs of its own host.</summary>
public sealed class MemberLeaseTests : IAsyncLifetime
{
    private const string RegisterWeb = ConsulTestBase.Register + """{"Name":"web"}""";

    private ConsulHost _host = null!;

    private ConsulClient Local => new(_host.Address);

    public async Task InitializeAsync()
    {
        // Without its renewals the member is as good as dead, but still answers the test.
        _host = await ConsulHost.StartAsync(runsChecks: true);
        await _host.Services.GetRequiredService<MemberLease>().StopAsync(default);
    }

    public async Task DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task The_services_and_locks_of_a_dead_members_host_end_and_the_services_return_with_it()
    {
        await Local.OkAsync(RegisterWeb);
        var session = (await Local.OkAsync("PUT session/create")).Json["ID"];
        await Local.OkAsync($"PUT kv/lock?acquire={session}");

        await ExpireAsync();
        Assert.Empty(await ListHealthyAsync());
        Assert.Equal([""], (await Local.OkAsync("GET kv/lock")).Column("Session"));

        await Local.OkAsync("PUT session/create");
        Assert.Equal(["n1"], await ListHealthyAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_with_a_new_data_directory_inherits_nothing_from_a_dead_one(bool hasDied)
    {
        await Local.OkAsync(RegisterWeb);
        var catalog = new CatalogView(_host.Store.View);
        var former = catalog.Check("n1", CatalogCheck.NodeAlive)!.Record with { Definition = """{"Member":"1"}""" };
        var replacement = new CatalogRegisterCommand(catalog.Node("n1")!.Record, true, null, [former], false, false);
        await _host.Store.ExecuteAsync(replacement, default);
        if (hasDied)
        {
            await ExpireAsync();
        }

        await _host.Services.GetRequiredService<MemberLease>().StartAsync(default);

        await Poll.UntilAsync("the member has the lease", () =>
            new CatalogView(_host.Store.View).Check("n1", former.Id)!.Record.Definition != former.Definition
        );
        Assert.Equal(hasDied ? 0 : 1, (await ListHealthyAsync()).Length);
    }

    [Fact]
    public async Task A_member_vouches_for_the_members_at_its_own_address_and_for_no_others()
    {
        var own = _host.Store.Members[0];
        _host.Store.Members =
        [
            own with
            {
                Id = 1,
                Name = "beside",
            },
            own,
            new MemberInfo(3, "far", ["http://10.0.0.7:2380"], [], IsNonVoting: false),
        ];

        await Local.OkAsync(RegisterWeb);
        await Local.From("10.0.0.7").OkAsync(RegisterWeb);

        Assert.Equal(["beside"], new CatalogView(_host.Store.View).Checks.Select(check => check.Record.Node));
    }

    [Fact]
    public async Task The_host_of_a_removed_member_keeps_its_services_and_locks_until_it_is_forced_to_leave()
    {
        var far = await StartFarHostAsync();
        var session = (await far.OkAsync("PUT session/create")).Json["ID"];
        await far.OkAsync($"PUT kv/lock?acquire={session}");
        await _host.Services.GetRequiredService<MemberLease>().StartAsync(default);

        RemoveFarMember();

        await Poll.UntilAsync("the lease has no end", () => FindFarDeadline() is null);
        Assert.Equal(["far"], await ListHealthyAsync());
        Assert.Equal([$"{session}"], (await far.OkAsync("GET kv/lock")).Column("Session"));
        await Local.OkAsync("PUT agent/force-leave/far");
        Assert.Empty(await ListHealthyAsync());
    }

    [Theory]
    [InlineData("PUT agent/check/pass/service:web")]
    [InlineData("PUT session/create")]
    [InlineData(RegisterWeb)]
    public async Task The_services_of_a_member_that_was_down_at_its_removal_return_when_their_host_calls(string request)
    {
        var far = await StartFarHostAsync();
        await ExpireAsync();
        RemoveFarMember();
        await Local.FailsAsync("""PUT session/create {"Node":"far"}""", 500, "critical");
        Assert.Empty(await ListHealthyAsync());

        await far.OkAsync(request);

        Assert.Equal(["far"], await ListHealthyAsync());
        Assert.Null(FindFarDeadline());
    }

    [Fact]
    public async Task The_lease_is_no_check_of_the_hosts_programs()
    {
        await Local.OkAsync(RegisterWeb);

        Assert.Equal("{}", (await Local.OkAsync("GET agent/checks")).Body);
        Assert.Equal([""], (await Local.OkAsync("GET health/node/n1")).Column("Type"));
        await Local.FailsAsync("PUT agent/check/fail/serfHealth", 500, "does not have associated TTL");
        await Local.FailsAsync("PUT agent/check/deregister/serfHealth", 400, "belongs to the agent");
        await Local.FailsAsync("""PUT agent/check/register {"Name":"serfHealth","TTL":"1h"}""", 400, "belongs to");
    }

    /// <summary>Adds a member on another host, with a service and the lease that it would have written.</summary>
    private async Task<ConsulClient> StartFarHostAsync()
    {
        _host.Store.Members = [.. _host.Store.Members, new(3, "far", ["http://10.0.0.7:2380"], [], IsNonVoting: false)];
        var far = Local.From("10.0.0.7");
        await far.OkAsync(ConsulTestBase.Register + """{"Name":"web","Check":{"TTL":"1h","Status":"passing"}}""");
        var node = new CatalogView(_host.Store.View).Node("far")!.Record;
        var lease = AgentLease.Create("far") with { Kind = CheckKind.Ttl, Definition = """{"Member":"3"}""" };
        await _host.Store.ExecuteAsync(new CatalogRegisterCommand(node, true, null, [lease], false, false), default);
        return far;
    }

    private void RemoveFarMember() => _host.Store.Members = [_host.Store.Members[0]];

    private TimeSpan? FindFarDeadline()
    {
        var catalog = new CatalogView(_host.Store.View);
        return catalog.GetDeadline(catalog.Check("far", CatalogCheck.NodeAlive)!.Record);
    }

    private async Task<string[]> ListHealthyAsync() =>
        (await Local.OkAsync("GET health/service/web?passing")).Column("Node", "Node");

    private Task ExpireAsync()
    {
        _host.Store.TimeJump += AgentLease.Ttl;
        return Poll.UntilAsync("the lease has ended", async () =>
            (await Local.OkAsync("GET health/state/critical")).Column("CheckID") is [CatalogCheck.NodeAlive]
        );
    }
}
