using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

public sealed class AgentForwardingTests : AgentTestBase
{
    [Fact]
    public async Task Requests_belong_to_the_agents_node_whatever_the_client_claims()
    {
        var agent = (await StartAgentAsync()).WithHeader(AgentProtocol.NodeHeader, "other");
        await Server.OkAsync(DnsProbe.Instance("web", "a", "127.0.1.9"));
        await agent.OkAsync(Register + """{"Name":"web"}""");

        Assert.Equal(["app", "a"], (await agent.OkAsync("GET catalog/service/web?near=_agent")).Column("Node"));
        await agent.OkAsync("""POST query {"Name":"q","Service":{"Service":"web","Near":"_agent"}}""");
        for (var shuffle = 0; shuffle < 10; shuffle++)
        {
            var nearest = (await agent.OkAsync("GET query/q/execute")).Json["Nodes"]![0]!;
            Assert.Equal("app", $"{nearest["Node"]!["Node"]}");
        }

        var member = (await agent.OkAsync("GET agent/self")).Json["Member"]!;
        Assert.Equal("app 127.0.1.1", $"{member["Name"]} {member["Addr"]}");
        Assert.Equal("{}", (await agent.OkAsync("GET agent/checks")).Body);
        var namesake = Server
            .WithHeader(AgentProtocol.NodeHeader, "APP")
            .WithHeader(AgentProtocol.AddressHeader, "127.0.1.2");
        await namesake.FailsAsync("PUT agent/service/deregister/web", 409, "in use by the agent at 127.0.1.1");
    }

    [Fact]
    public async Task The_agent_refuses_other_sites()
    {
        var browser = (await StartAgentAsync()).WithHeader("User-Agent", "Mozilla/5.0 Gecko/20100101");

        await browser.OkAsync("GET agent/self");
        await browser.WithHeader("Origin", "http://other.example").FailsAsync("PUT kv/a b", 403, "other sites");
        await browser.WithHeader("Host", "rebound.example").FailsAsync("GET agent/self", 421, "DNS rebinding");
        await browser.WithHeader("Origin", $"http://{Options.HttpEndPoints[0]}").OkAsync("PUT kv/a b");
    }

    [Fact]
    public async Task Keys_values_and_errors_pass_unchanged()
    {
        var agent = await StartAgentAsync();
        var value = new string('x', 500_000);
        await agent.OkAsync("PUT kv/a%2Fb%252F%3F%C3%A4 " + value);

        Assert.Equal(["a/b%2F?ä"], (await Server.OkAsync("GET kv/?keys")).Column());
        Assert.Equal(value, (await agent.OkAsync("GET kv/a%2Fb%252F%3F%C3%A4?raw")).Body);
        await agent.FailsAsync("GET kv/a?dc=other", 500, "No path to datacenter");
        await agent.FailsAsync("PUT snapshot x", 400, "paxosctl restore");
        await agent.OkAsync("DELETE kv/?recurse");
        Assert.Contains("X-Consul-Index", (await agent.SendAsync("GET kv/a")).Headers);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData("")]
    [InlineData(RealConsul.ManagementToken)]
    public async Task Dns_answers_have_the_size_of_the_servers(string defaultToken)
    {
        await StartAgentAsync(defaultToken: defaultToken);
        for (var i = 10; i < 50; i++)
        {
            await Server.OkAsync(DnsProbe.Instance("web", $"n{i}", $"127.0.2.{i}"));
        }

        foreach (var size in new[] { DnsProbe.ClassicUdp, 1232, 8192, DnsProbe.Tcp })
        {
            foreach (var name in new[] { "web.service.consul", "none.service.consul", "example.test" })
            {
                var expected = await DnsProbe.AskAsync(Host.DnsEndPoint, name, RecordType.Srv, size);
                var actual = await DnsProbe.AskAsync(Options.DnsEndPoints[0], name, RecordType.Srv, size);
                Assert.Equal(Describe(expected), Describe(actual));
            }
        }

        static string Describe(DnsMessage reply) =>
            $"{reply.TransactionID} {reply.ReturnCode} {reply.IsTruncated} {reply.AnswerRecords.Count} "
            + $"{reply.AdditionalRecords.Count} {reply.AuthorityRecords.Count}";
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_silent_server_loses_its_reads_to_another_but_a_write_is_not_sent_twice()
    {
        using var first = new FaultyLink(Host.Address);
        using var second = new FaultyLink(Host.Address);
        second.IsCut = true;
        var agent = await StartAgentAsync(servers: [first.Url, second.Url]);
        Assert.Equal(first.Url, SelectedServer);

        first.IsCut = true;
        var write = agent.FailsAsync("PUT kv/a 1", 500, "the write may have been applied");
        var read = agent.OkAsync("GET catalog/nodes");
        await Poll.UntilAsync("the write is lost", () => first.HasDropped("PUT /v1/kv/a"));
        second.IsCut = false;

        await Task.WhenAll(write, read);
        await agent.FailsAsync("GET kv/a", 404, "");
    }
}
