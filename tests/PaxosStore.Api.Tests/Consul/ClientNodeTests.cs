using System.Net;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Clients on several hosts, with and without proxies.</summary>
public class ClientNodeTests : ConsulTestBase
{
    private const string RegisterWeb = Register + """{"Name":"web"}""";

    private ConsulClient A => Client.From("10.0.0.7");

    private ConsulClient B => Client.From("10.0.0.8");

    [Fact]
    public async Task Hosts_that_register_the_same_id_stay_apart()
    {
        await A.OkAsync(RegisterWeb);
        await B.OkAsync(RegisterWeb);
        Assert.Equal(["10.0.0.7", "10.0.0.8"], await InstancesAsync("Address"));

        // A later node with the same address does not take over the client.
        await Client.OkAsync("""PUT catalog/register {"Node":"aaa","Address":"10.0.0.7"}""");
        await A.OkAsync("GET agent/service/web");
        await Client.OkAsync("""PUT catalog/deregister {"Node":"aaa"}""");

        // A node that was created for a client is removed with its last service.
        await A.OkAsync("PUT agent/service/deregister/web");
        Assert.Equal(["host-10-0-0-8", "n1"], (await Client.OkAsync("GET catalog/nodes")).Column("Node"));
        await B.OkAsync("GET agent/service/web");
    }

    [Theory]
    [InlineData("10.9.0.1", "10.0.0.7", "10.0.0.7")]
    [InlineData("::ffff:10.9.0.1", "[fd00::7]:4711", "fd00::7")]
    [InlineData("10.9.0.1", "10.6.6.6, 10.0.0.7, 10.9.0.2", "10.0.0.7")]
    [InlineData("10.9.0.1", "127.0.0.1", "10.9.0.1")]
    [InlineData("10.0.0.8", "10.0.0.7", "10.0.0.8")]
    public async Task Only_a_trusted_proxy_can_name_the_client(string source, string forwardedFor, string expected)
    {
        await ConfigureAsync(options => options with { TrustedProxies = [IPNetwork.Parse("10.9.0.0/24")] });

        await Client.From(source).WithHeader("X-Forwarded-For", forwardedFor).OkAsync(RegisterWeb);

        Assert.Equal([expected], await InstancesAsync("Address"));
    }

    [Fact]
    public async Task With_a_shared_node_any_client_replaces_and_removes_a_registration()
    {
        await ConfigureAsync(options => options with { UseSharedNode = true });

        await A.OkAsync(Register + """{"Name":"web","Address":"a"}""");
        await B.OkAsync("GET agent/service/web");
        await B.OkAsync(Register + """{"Name":"web","Address":"b"}""");
        Assert.Equal(["b"], await InstancesAsync("ServiceAddress"));

        await A.OkAsync("PUT agent/service/deregister/web");
        Assert.Empty(await InstancesAsync("ServiceAddress"));
    }

    [Fact]
    public async Task Deregistering_what_another_host_registered_fails()
    {
        await A.OkAsync(Register + """{"Name":"web","Check":{"TTL":"1h"}}""");

        await B.FailsAsync("PUT agent/service/deregister/web", 404, "--consul-shared-node");
        await B.FailsAsync("PUT agent/check/deregister/service:web", 404, "--consul-shared-node");
        await B.OkAsync("PUT agent/service/deregister/unknown");
    }

    [Theory]
    [InlineData("")]
    [InlineData("'HTTP':'http://web-1:80/','Interval':'1h'")]
    [InlineData("'TTL':'1h'")]
    public async Task No_host_removes_the_instance_of_another_that_has_the_same_ID(string check)
    {
        var request = Register + $"{{'ID':'web-1','Name':'web','Check':{{{check}}}}}".Replace('\'', '"');
        await A.OkAsync(request);
        await B.OkAsync(request);
        Assert.Equal(["10.0.0.7", "10.0.0.8"], await InstancesAsync("Address"));

        await B.OkAsync("PUT agent/service/deregister/web-1");
        await B.FailsAsync("PUT agent/service/deregister/web-1", 404, "/v1/catalog/deregister");
        Assert.Equal(["10.0.0.7"], await InstancesAsync("Address"));
    }

    [Fact]
    public async Task A_new_note_alone_reaches_the_catalog_once_in_five_minutes()
    {
        await A.OkAsync(Register + """{"Name":"web","Check":{"TTL":"1h","Status":"passing"}}""");
        var revision = Host.Store.View.Revision;

        await A.OkAsync("PUT agent/check/pass/service:web?note=first");
        Assert.Equal(revision, Host.Store.View.Revision);
        Assert.Equal("first", $"{(await A.OkAsync("GET agent/checks")).Json["service:web"]!["Output"]}");

        Host.Store.TimeJump = TimeSpan.FromMinutes(5);
        await A.OkAsync("PUT agent/check/pass/service:web?note=due");
        await A.OkAsync("PUT agent/check/pass/service:web?note=held");
        Assert.Equal(["due"], (await A.OkAsync("GET health/checks/web")).Column("Output"));

        await A.OkAsync("PUT agent/check/warn/service:web?note=slow");
        Assert.Equal(["slow"], (await A.OkAsync("GET health/checks/web")).Column("Output"));
    }

    [Fact]
    public async Task The_agent_describes_the_callers_node()
    {
        var member = (await B.OkAsync("GET agent/self")).Json["Member"]!;

        Assert.Equal("host-10-0-0-8 10.0.0.8", $"{member["Name"]} {member["Addr"]}");
        await B.OkAsync("""PUT session/create {"Node":"host-10-0-0-8"}""");
    }

    [Theory]
    [InlineData("health/service/web?near=_agent", "Node", "Node")]
    [InlineData("catalog/service/web?near=host-10-0-0-8", "Node")]
    [InlineData("catalog/nodes?near=_agent", "Node")]
    [InlineData("health/state/any?near=_agent", "Node")]
    public async Task Near_lists_that_node_first(string path, params string[] field)
    {
        await A.OkAsync(RegisterWeb);
        await B.OkAsync(RegisterWeb);

        Assert.Equal("host-10-0-0-8", (await B.OkAsync("GET " + path)).Column(field)[0]);
    }

    [Fact]
    public async Task Force_leave_removes_a_host_and_releases_its_locks()
    {
        await B.OkAsync(RegisterWeb);
        var session = (await B.OkAsync("PUT session/create")).Json["ID"];
        Assert.Equal("true", (await B.OkAsync($"PUT kv/lock?acquire={session}")).Body);

        await A.OkAsync("PUT agent/force-leave/host-10-0-0-8?prune=1");

        Assert.Equal([""], (await A.OkAsync("GET kv/lock")).Column("Session"));
        Assert.Empty(await InstancesAsync("Node"));
        await A.FailsAsync("PUT agent/force-leave/host-10-0-0-8", 500, "No node found");
        await A.FailsAsync("PUT agent/force-leave/n1", 500, "paxosctl member remove");
    }

    [Fact]
    public async Task Without_a_leader_questions_about_the_own_node_get_the_last_known_state()
    {
        await A.OkAsync(Register + """{"Name":"web","Check":{"TTL":"1h","Status":"passing"}}""");
        Host.Store.Outage = Outage.Partitioned;

        string[] questions =
        [
            "agent/health/service/name/web",
            "agent/services",
            "agent/checks",
            "agent/service/web",
            "health/service/web?cached",
        ];
        foreach (var question in questions)
        {
            Assert.Contains("web", (await A.OkAsync("GET " + question)).Body, StringComparison.Ordinal);
        }

        await A.FailsAsync("GET kv/a?cached", 500, "No cluster leader");
        await A.FailsAsync("PUT agent/service/deregister/web", 500, "No cluster leader");
    }

    [Fact]
    public async Task An_event_reaches_the_nodes_that_have_an_instance_with_both_its_service_and_its_tag()
    {
        await A.OkAsync(Register + """{"Name":"web","ID":"1","Tags":["blue"]}""");
        await A.OkAsync(Register + """{"Name":"web","ID":"2","Tags":["green"]}""");
        await A.OkAsync(Register + """{"Name":"db"}""");
        string[] events = ["a?service=web&tag=green", "b?service=db&tag=green", "c?service=db", "d?service=db&tag=.*"];
        foreach (var fired in events)
        {
            await B.OkAsync("PUT event/fire/" + fired);
        }

        Assert.Equal(["a", "c"], (await A.OkAsync("GET event/list")).Column("Name"));
        Assert.Empty((await B.OkAsync("GET event/list")).Column("Name"));
    }

    [Fact]
    public async Task A_client_that_bypasses_an_agent_registers_nothing_that_the_agent_would_remove()
    {
        const string Sync = """
            PUT internal/agent/sync {"Node":{"Id":"","Meta":{},"TaggedAddresses":{}},
            "Files":null,"Version":"","Results":[],"Tokens":{}}
            """;
        var agent = Client.WithHeader(AgentProtocol.AddressHeader, "10.0.0.7");
        await agent.WithHeader(AgentProtocol.NodeHeader, "app").OkAsync(Sync);
        await agent.WithHeader(AgentProtocol.NodeHeader, "n1").OkAsync(Sync);

        await A.OkAsync(RegisterWeb);
        await Client.FailsAsync(RegisterWeb, 500, "has an agent");

        Assert.Equal(["host-10-0-0-7"], await InstancesAsync("Node"));
    }

    [Fact]
    public async Task A_client_registers_nothing_on_a_node_that_the_lease_of_a_dead_agent_will_remove()
    {
        var node = new NodeInfo { Node = "n1", Address = "10.0.0.1" }.ToRecord();
        var lease = AgentLease.Create("n1") with { Status = CheckStatus.Critical };
        await Host.Store.ExecuteAsync(new CatalogRegisterCommand(node, false, null, [lease], false, false), default);

        await Client.FailsAsync(RegisterWeb, 500, "/v1/catalog/deregister");
        await Client.OkAsync("""PUT catalog/deregister {"Node":"n1","CheckID":"serfHealth"}""");
        await Client.OkAsync(RegisterWeb);
    }

    [Fact]
    public async Task An_external_node_has_no_serf_check()
    {
        await Client.OkAsync("""PUT catalog/register {"Node":"ext","Address":"10.0.0.9"}""");
        await A.OkAsync(RegisterWeb);

        Assert.Equal(["host-10-0-0-7", "n1"], (await Client.OkAsync("GET health/state/any")).Column("Node"));
    }

    [Fact]
    public async Task An_unreachable_server_leaves_the_service_consul_before_the_services_of_its_host_fail()
    {
        var dead = new MemberInfo(2, "n2", ["http://10.0.0.7:2380"], [], IsNonVoting: false) { IsUnreachable = true };
        Host.Store.Members = [.. Host.Store.Members, dead];
        await A.OkAsync(RegisterWeb);

        Assert.Equal(["n1"], (await Client.OkAsync("GET health/service/consul?passing")).Column("Node", "Node"));
        Assert.Equal(["n2"], (await Client.OkAsync("GET health/service/web?passing")).Column("Node", "Node"));
    }

    private async Task<string[]> InstancesAsync(string field) =>
        (await Client.OkAsync("GET catalog/service/web")).Column(field);
}
