using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>The agent is the source of truth for its host.</summary>
[Trait("Suite", "Long")]
public sealed class AgentHostTests : AgentTestBase
{
    private const string Web = """{"Name":"web","Meta":{"a":"b"},"Check":{"TTL":"1h","Status":"passing"}}""";

    [Fact]
    public async Task Without_servers_the_agent_serves_its_host_across_a_restart_and_then_updates_the_catalog()
    {
        using var link = new FaultyLink(Host.Address);
        var agent = await StartAgentAsync(servers: [link.Url]);
        await agent.OkAsync(Register + Web);
        await agent.OkAsync(Register + """{"Name":"old"}""");
        await agent.OkAsync(Register + """{"Name":"front","Check":{"AliasService":"web"}}""");
        await UntilAsync(Server, "health/checks/front", "passing");
        var described = (await agent.OkAsync("GET agent/service/web")).Body;

        link.IsCut = true;
        await agent.OkAsync("PUT agent/service/deregister/old");
        await agent.OkAsync(Register + """{"Name":"new","Check":{"TTL":"100ms","Status":"passing"}}""");
        await UntilAsync(agent, "agent/checks?filter=ServiceName+matches+n.w", "TTL expired");
        await StopAgentAsync();
        agent = await StartAgentAsync(servers: [link.Url], waits: false);

        Assert.Equal(described, (await agent.OkAsync("GET agent/service/web")).Body);
        await agent.OkAsync("GET agent/health/service/name/web");
        await agent.FailsAsync("GET agent/health/service/name/new", 503, "critical");
        await agent.FailsAsync("GET agent/service/old", 404, "unknown service");
        await agent.OkAsync("PUT agent/check/warn/service:web?note=slow");
        await UntilAsync(agent, "agent/checks", "Aliased check failing");
        await agent.OkAsync("PUT agent/service/maintenance/new?enable=true");

        link.IsCut = false;
        await UntilAsync(Server, "health/state/warning", "slow");
        await UntilAsync(Server, "health/checks/new", "Maintenance");
        Assert.Equal("front new web", ListStoredServices());
    }

    [Fact]
    public async Task The_agent_pays_for_the_objects_of_a_body_before_it_decodes_them()
    {
        var agent = await StartAgentAsync();
        var checks = string.Join(',', Enumerable.Repeat("{}", 150_000));

        await agent.FailsAsync(Register + $$"""{"Name":"web","Checks":[{{checks}}]}""", 413, "too many fields");

        await agent.OkAsync(Register + Web);
    }

    [Fact]
    public async Task The_result_of_a_check_waits_in_the_queue_of_its_host()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        var result = new TaskCompletionSource<KvCommand>(TaskCreationOptions.RunContinuationsAsynchronously);
        Host.Store.BeforeCommand = command =>
        {
            if (command is CheckStatusCommand { Status: CheckStatus.Warning })
            {
                result.TrySetResult(command);
            }
        };

        await agent.OkAsync("PUT agent/check/warn/service:web");

        Assert.Equal("127.0.0.1", (await result.Task.WaitAsync(TimeSpan.FromSeconds(30))).GetCallerName());
    }

    [Theory]
    [InlineData(true, "agent/checks")]
    [InlineData(true, "agent/health/service/name/web")]
    [InlineData(false, "health/service/web")]
    public async Task A_reply_that_repeats_the_tags_for_each_check_is_streamed(bool asksAgent, string path)
    {
        var agent = await StartAgentAsync();
        var checks = string.Join(',', Enumerable.Repeat("""{"TTL":"1h","Status":"passing"}""", 20));
        await agent.OkAsync(
            Register + $$"""{"Name":"web","Tags":["{{new string('t', 100_000)}}"],"Checks":[{{checks}}]}"""
        );
        using var http = new HttpClient();
        var address = asksAgent ? new Uri($"http://{Options.HttpEndPoints[0]}") : Host.Address;

        using var reply = await http.GetAsync(new Uri(address, $"/v1/{path}"));

        Assert.True(reply.Headers.TransferEncodingChunked);
        Assert.InRange((await reply.Content.ReadAsStringAsync()).Length, 2_000_000, 2_200_000);
    }

    [Fact]
    public async Task The_agent_undoes_other_changes_of_its_node_except_for_overridden_tags()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + """{"Name":"web","Port":80,"Tags":["own"],"EnableTagOverride":true}""");
        var hash = (await agent.OkAsync("GET agent/service/web")).Json["ContentHash"];
        var changed = agent.OkAsync($"GET agent/service/web?hash={hash}");

        foreach (var service in (string[])["""{"Service":"ghost"}""", """{"Service":"web","Tags":["leader"]}"""])
        {
            await Server.OkAsync(
                $$"""PUT catalog/register {"Node":"app","SkipNodeUpdate":true,"Service":{{service}}}"""
            );
        }

        Assert.Equal("leader", $"{(await changed).Json["Tags"]![0]}");
        await UntilAsync(Server, "catalog/service/web?tag=leader", "\"ServicePort\":80");
        Assert.Equal("web", ListStoredServices());
    }

    [Fact]
    public async Task A_second_agent_of_a_host_gets_the_node_only_after_the_first_has_stopped()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        var port = new IPEndPoint(IPAddress.Loopback, FreePorts.One());
        await using var second = Build(
            Options with
            {
                HttpEndPoints = [port],
                DnsEndPoints = [],
                DataDirectory = null,
            }
        );
        await second.StartAsync();
        var sync = second.Services.GetRequiredService<SyncLoop>();

        Assert.Contains("of the same host", await sync.RequestAsync(), StringComparison.Ordinal);

        await StopAgentAsync();
        await Poll.UntilAsync("the second agent is in sync", async () => await sync.RequestAsync() is null);
        await second.StopAsync();
    }

    [Fact]
    public async Task An_agent_stays_in_sync_although_a_full_store_keeps_its_former_port()
    {
        await StartAgentAsync();
        var options = Options with { HttpEndPoints = [new IPEndPoint(IPAddress.Loopback, FreePorts.One())] };
        await StopAgentAsync();
        await Host.Store.ExecuteAsync(new AlarmCommand(Raise: true, MemberId: 1, AlarmKind.NoSpace), default);
        await using var moved = Build(options);
        await moved.StartAsync();
        var sync = moved.Services.GetRequiredService<SyncLoop>();

        await Poll.UntilAsync("the agent is in sync", async () => await sync.RequestAsync() is null);

        Assert.Null(await sync.RequestAsync());
        await moved.StopAsync();
    }

    [Fact]
    public async Task An_agent_learns_its_node_over_a_link_that_needs_longer_than_a_sync_may_take()
    {
        var tag = new string('t', 300_000);
        await (await StartAgentAsync(keepsData: false)).OkAsync(Register + $$"""{"Name":"web","Tags":["{{tag}}"]}""");
        await StopAgentAsync();
        using var link = new FaultyLink(Host.Address) { BytesPerSecond = 50_000 };

        var agent = await StartAgentAsync(servers: [link.Url], keepsData: false);

        await agent.OkAsync("GET agent/service/web");
    }

    [Fact]
    public async Task An_agent_that_remembers_nothing_keeps_the_overridden_tags_of_a_file()
    {
        const string Primary = """{"Service":"db","Tags":["primary"],"EnableTagOverride":true}""";
        WriteFile("a.json", """{"service":{"name":"db","tags":["replica"],"enable_tag_override":true}}""");
        await Server.OkAsync($$"""PUT catalog/register {"Node":"app","Address":"127.0.1.1","Service":{{Primary}}}""");

        await StartAgentAsync(keepsData: false);

        Assert.Equal("primary", $"{(await Server.OkAsync("GET catalog/service/db")).Json[0]!["ServiceTags"]![0]}");
    }

    [Fact]
    public async Task An_agent_that_remembers_nothing_takes_over_its_node_and_changes_nothing()
    {
        WriteFile("a.json", """{"services":[{"name":"file","check":{"ttl":"1h"}},{"name":"deleted"}]}""");
        var agent = await StartAgentAsync(keepsData: false);
        await agent.OkAsync(Register + Web);
        await agent.OkAsync("PUT agent/check/pass/service:file");
        await UntilAsync(Server, "health/checks/file", "passing");
        var before = await DescribeAsync();

        await StopAgentAsync();
        WriteFile("a.json", """{"service":{"name":"file","check":{"ttl":"1h"}}}""");
        agent = await StartAgentAsync(keepsData: false);

        await agent.OkAsync("GET agent/health/service/name/web");
        await Poll.UntilAsync("the deleted definition is gone", () => ListStoredServices() == "file web");
        Assert.Equal(before, await DescribeAsync());

        async Task<string> DescribeAsync() =>
            (await Server.OkAsync("GET catalog/service/web")).Body
            + (await Server.OkAsync("GET health/checks/file")).Body;
    }

    [Fact]
    public async Task A_new_host_inherits_nothing_from_a_dead_one_of_its_name()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + """{"Name":"db"}""");
        await agent.OkAsync("PUT agent/maintenance?enable=true");
        await agent.OkAsync("""PUT session/create {"Name":"bound"}""");
        await agent.OkAsync("""PUT session/create {"Name":"timed","TTL":"1h","NodeChecks":[]}""");
        await StopAgentAsync();
        Directory.Delete(Data, recursive: true);
        Host.Store.TimeJump = AgentLease.RunningTime;
        var listedAtRenewal = new ConcurrentQueue<string>();
        Host.Store.BeforeCommand = command =>
        {
            if (command is CatalogRegisterCommand or CheckStatusCommand { Status: CheckStatus.Passing })
            {
                listedAtRenewal.Enqueue(ListStoredServices());
            }
        };

        agent = await StartAgentAsync();

        Assert.Equal([""], listedAtRenewal.Distinct());
        Assert.Equal("{}", (await agent.OkAsync("GET agent/services")).Body);
        Assert.Equal(["passing"], (await Server.OkAsync("GET health/node/app")).Column("Status"));
        Assert.Equal(["timed"], (await Server.OkAsync("GET session/list")).Column("Name"));
    }

    [Fact]
    public async Task An_agent_without_a_data_directory_confirms_only_what_the_catalog_has_and_keeps_that()
    {
        using var link = new FaultyLink(Host.Address);
        var agent = await StartAgentAsync(servers: [link.Url], keepsData: false);
        await agent.OkAsync(Register + Web);

        link.IsCut = true;
        await agent.FailsAsync(Register + """{"Name":"lost"}""", 500, "--data-dir");
        await agent.FailsAsync("PUT agent/service/maintenance/web?enable=true", 500, "is in effect on this host");
        await StopAgentAsync();
        Host.Store.TimeJump = AgentLease.Ttl;
        await UntilAsync(Server, "health/node/app", "critical");

        await StartAgentAsync();
        Assert.Equal("web", ListStoredServices());
    }

    [Fact]
    public async Task A_new_note_alone_stays_on_the_host()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        await SyncAsync();
        var revision = Host.Store.View.Revision;

        await agent.OkAsync("PUT agent/check/pass/service:web?note=busy");
        await SyncAsync();

        Assert.Equal(revision, Host.Store.View.Revision);
        Assert.Contains("busy", (await agent.OkAsync("GET agent/checks")).Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_keeps_its_fields_and_stays_until_it_leaves()
    {
        WriteFile("a.hcl", """node_meta { rack = "r1" } tagged_addresses { wan = "192.0.2.1" }""");
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        var node = (await Server.OkAsync("GET catalog/node/app")).Json["Node"]!;
        var addresses = node["TaggedAddresses"]!;
        Assert.Equal("r1 127.0.1.1 192.0.2.1", $"{node["Meta"]!["rack"]} {addresses["lan_ipv4"]} {addresses["wan"]}");
        Assert.True(Guid.TryParse($"{node["ID"]}", out _));

        await StopAgentAsync();
        Assert.Equal("web", ListStoredServices());
        await Server.OkAsync("PUT agent/force-leave/app");
        agent = await StartAgentAsync();
        await UntilAsync(Server, "health/service/web?passing", $"{node["ID"]}");

        await agent.OkAsync("PUT agent/leave");
        Assert.True(IsStopping);
        Assert.Equal("null", (await Server.OkAsync("GET catalog/node/app")).Body);
    }

    [Fact]
    public async Task A_data_directory_that_is_in_use_or_damaged_is_refused_and_a_failed_write_registers_nothing()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        var options = Options;
        Assert.Contains(
            "of its own",
            Assert.Throws<IOException>(() => Build(options)).Message,
            StringComparison.Ordinal
        );

        await Poll.RetryAsync(
            () => Task.FromResult(Directory.CreateDirectory(Path.Combine(Data, "host.json.part"))),
            e => e is IOException
        );
        await agent.FailsAsync(Register + """{"Name":"lost"}""", 500, "data directory");
        await agent.FailsAsync("GET agent/service/lost", 404, "");
        await Poll.UntilAsync("the catalog follows the agent", () => ListStoredServices() == "web");

        await StopAgentAsync();
        await File.WriteAllTextAsync(Path.Combine(Data, "host.json"), "{");
        Assert.Contains(
            "delete it",
            Assert.Throws<IOException>(() => Build(options)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_removal_and_a_maintenance_take_effect_although_the_disk_fails()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        await agent.OkAsync(Register + """{"Name":"old"}""");
        await Poll.RetryAsync(
            () => Task.FromResult(Directory.CreateDirectory(Path.Combine(Data, "host.json.part"))),
            e => e is IOException
        );

        await agent.FailsAsync("PUT agent/service/deregister/old", 500, "is in effect");
        await agent.FailsAsync("PUT agent/service/maintenance/web?enable=true", 500, "is in effect");
        await SyncAsync();

        Assert.Equal("web", ListStoredServices());
        Assert.Equal("[]", (await Server.OkAsync("GET health/service/web?passing")).Body);
    }

    [Fact]
    public async Task A_removal_takes_effect_on_the_host_while_the_members_refuse_the_agent()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        await Server.OkAsync("""PUT catalog/register {"Node":"app","Address":"127.0.9.9"}""");

        await agent.FailsAsync("PUT agent/service/deregister/web", 409, "is in effect");

        await agent.FailsAsync("GET agent/health/service/id/web", 404, "");
    }

    [Fact]
    public async Task The_catalog_takes_no_check_whose_ID_is_too_long_for_its_removal()
    {
        var check = $$"""{"CheckID":"{{new string('<', 2_049)}}"}""";

        await Server.FailsAsync($$"""PUT catalog/register {"Node":"a","Address":"a","Check":{{check}}}""", 400, "2048");
    }

    [Fact]
    public async Task The_agent_cleans_up_a_node_that_others_have_filled_while_it_was_down()
    {
        await (await StartAgentAsync()).OkAsync(Register + Web);
        await StopAgentAsync();

        // The clients get 120 MiB. Decoded all at once, the tags alone would take more.
        Host.Store.Memory.LimitBytes = 384 << 20;
        var tags = string.Join(',', Enumerable.Repeat("\"\"", 150_000));
        for (var i = 0; i < 24; i++)
        {
            var service = $$"""{"ID":"e{{i}}","Service":"evil","Tags":[{{tags}}]}""";
            await Server.OkAsync(
                $$"""PUT catalog/register {"Node":"app","SkipNodeUpdate":true,"Service":{{service}}}"""
            );
        }

        await StartAgentAsync();

        await Poll.UntilAsync("only the host's service is left", () => ListStoredServices() == "web");
    }

    [Fact]
    public async Task A_maintenance_takes_effect_although_the_store_refuses_it()
    {
        var agent = await StartAgentAsync();
        await agent.OkAsync(Register + Web);
        var alarm = new AlarmCommand(Raise: true, MemberId: 1, AlarmKind.NoSpace);
        await Host.Store.ExecuteAsync(alarm, default);

        await agent.FailsAsync("PUT agent/service/maintenance/web?enable=true", 500, "is in effect on this host");

        await agent.FailsAsync("GET agent/health/service/name/web", 503, "critical");
        await Host.Store.ExecuteAsync(alarm with { Raise = false }, default);
        await UntilAsync(Server, "health/checks/web", "Maintenance");
    }

    [Fact]
    public async Task A_caller_with_a_short_timeout_gets_its_answers_during_an_outage()
    {
        using var link = new FaultyLink(Host.Address);
        await (await StartAgentAsync(servers: [link.Url])).OkAsync(Register + Web);
        using var balancer = new HttpClient { Timeout = TimeSpan.FromMilliseconds(700) };
        var health = new Uri($"http://{Options.HttpEndPoints[0]}/v1/agent/health/service/name/web");

        link.IsCut = true;

        await Poll.RetryAsync(() => balancer.GetStringAsync(health), e => e is TaskCanceledException);
    }

    [Fact]
    public async Task A_check_id_has_a_limit_and_outputs_block_no_registration()
    {
        var agent = await StartAgentAsync(keepsData: false);
        var longCheck = $$"""{"Name":"{{new string('a', 2049)}}","TTL":"1h"}""";
        await agent.FailsAsync("PUT agent/check/register " + longCheck, 400, "too long");
        await agent.OkAsync(Register + Web);

        var result = new ProbeResult(CheckStatus.Passing, new string('a', 16 << 20));
        Get<HostStore>().Update(state => state.WithResult("service:web", result, Get<HostStore>().Now));

        await agent.OkAsync(Register + """{"Name":"db"}""");
    }

    private string ListStoredServices() =>
        string.Join(' ', new CatalogView(Host.Store.View).ServicesOf("app").Select(service => service.Record.Id));
}
