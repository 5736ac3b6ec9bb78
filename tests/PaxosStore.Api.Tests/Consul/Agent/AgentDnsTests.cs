using System.Net;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>The DNS settings of Consul's files shape the answers of their host, and of no other.</summary>
public sealed class AgentDnsTests : AgentTestBase
{
    private const string Settings = """
        domain = "corp."
        alt_domain = "alt.corp"
        dns_config {
          only_passing = true
          enable_truncate = true
          node_ttl = "7s"
          service_ttl { "*" = "5s" }
        }
        """;

    private static readonly string[] Names =
    [
        "db.service.corp",
        "db.service.alt.corp",
        "db.service.consul",
        "n0.node.corp",
        "web.service.corp",
    ];

    private static readonly string[] Answers =
    [
        "NoError 1 for 5 s",
        "NoError 1 for 5 s",
        "Refused 0 for  s",
        "NoError 1 for 7 s",
        "NoError 3 for 5 s, truncated",
    ];

    [Fact]
    public async Task An_agent_answers_by_its_files()
    {
        WriteFile("consul.hcl", Settings);
        await StartAgentAsync();
        await RegisterAsync(Server);

        Assert.Equal(Answers, await Task.WhenAll(Names.Select(name => AskAsync(Options.DnsEndPoints[0], name))));
        Assert.Equal("NoError 2 for 0 s", await AskAsync(Host.DnsEndPoint, "db.service.consul"));
        Assert.Equal("NoError 3 for 0 s", await AskAsync(Host.DnsEndPoint, "web.service.consul"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Consul_gives_these_answers_too()
    {
        RealConsul.Require();
        await using var consul = await RealConsul.StartAsync(hcl: Settings);
        await RegisterAsync(new ConsulClient(consul.Address));

        var answers = await Task.WhenAll(Names.Select(name => AskAsync(consul.DnsEndPoint, name)));

        // Older versions fail a name outside their domain, where newer ones refuse it.
        Assert.Equal(
            Answers,
            answers.Select(answer => answer.Replace("ServerFailure", "Refused", StringComparison.Ordinal))
        );
    }

    [Fact]
    public async Task A_member_has_the_same_switches()
    {
        await ConfigureAsync(options => options with { DnsOnlyPassing = true, DnsMarksTruncation = true });
        await RegisterAsync(Server);

        Assert.Equal("NoError 1 for 0 s", await AskAsync(Host.DnsEndPoint, "db.service.consul"));
        Assert.Equal("NoError 3 for 0 s, truncated", await AskAsync(Host.DnsEndPoint, "web.service.consul"));
    }

    [Fact]
    public async Task The_recursors_of_the_files_get_the_names_that_the_catalog_lacks()
    {
        await using var recursor = new FakeDnsServer(new IPEndPoint(IPAddress.Loopback, FreePorts.One()), (query, _) =>
            [FakeDnsServer.Reply(query, [127, 1, 0, 9])]
        );
        WriteFile("consul.hcl", $"""recursors = ["{recursor.Address}"]""");
        await StartAgentAsync();
        await RegisterAsync(Server);
        var agent = Options.DnsEndPoints[0];

        Assert.Equal("NoError 2 for 0 s", await AskAsync(agent, "db.service.consul"));
        Assert.Single((await DnsProbe.AskAsync(agent, "1.0.2.127.in-addr.arpa", RecordType.Ptr)).AnswerRecords);
        Assert.Empty(recursor.Queries);
        Assert.StartsWith("NoError 1", await AskAsync(agent, "registry.test"), StringComparison.Ordinal);
        Assert.StartsWith("NoError 1", await AskAsync(agent, "9.9.2.127.in-addr.arpa"), StringComparison.Ordinal);
    }

    /// <summary>Registers five instances of web, and two of db. One of those has a warning.</summary>
    private static async Task RegisterAsync(ConsulClient catalog)
    {
        for (var i = 0; i < 7; i++)
        {
            var (service, status) = (i < 2 ? "db" : "web", i == 0 ? "warning" : "passing");
            await catalog.OkAsync(
                $$"""PUT catalog/register {"Node":"n{{i}}","Address":"127.2.0.{{i + 1}}","""
                    + $$""" "Service":{"Service":"{{service}}"},"""
                    + $$$""" "Check":{"Name":"lag","ServiceID":"{{{service}}}","Status":"{{{status}}}"}}"""
            );
        }
    }

    private static async Task<string> AskAsync(IPEndPoint server, string name)
    {
        var reply = await DnsProbe.AskAsync(server, name, RecordType.A, DnsProbe.ClassicUdp);
        Assert.False(reply.IsEDnsEnabled);
        var ttl = reply.AnswerRecords.FirstOrDefault()?.TimeToLive;
        return $"{reply.ReturnCode} {reply.AnswerRecords.Count} for {ttl} s" + (reply.IsTruncated ? ", truncated" : "");
    }
}
