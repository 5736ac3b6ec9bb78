using System.Net;
using System.Text.Json;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Kv.Consul;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Runs each scenario against the store and against a real Consul, which validates the expectations.</summary>
public abstract class ConsulScenarios
{
    internal ConsulClient Root { get; set; } = null!;

    internal IPEndPoint DnsEndPoint { get; set; } = null!;

    [SkippableFact]
    public async Task A_token_follows_the_changes_of_its_role()
    {
        await StartAsync();
        var policy = await IdAsync("""PUT acl/policy {"Name":"p","Rules":"key \"a\" { policy = \"write\" }"}""");
        var role = await IdAsync("""PUT acl/role {"Name":"r","Policies":[{"Name":"p"}]}""");
        var user = await TokenAsync("""{"Roles":[{"Name":"r"}]}""");
        await user.OkAsync("PUT kv/a 1");
        await DeniedAsync(user, "PUT kv/b 1");
        await DeniedAsync(user, """PUT acl/role {"Name":"mine"}""");
        await DeniedAsync(user, $"DELETE acl/role/{role}");
        await Root.FailsAsync("""PUT acl/role {"Name":"r"}""", 500, "A Role with Name \"r\" already exists");
        Assert.Equal([role], (await Root.OkAsync($"GET acl/roles?policy={policy}")).Column("ID"));
        Assert.Single((await Root.OkAsync($"GET acl/tokens?role={role}")).Json.AsArray());

        await Root.OkAsync($$"""PUT acl/policy/{{policy}} {"Name":"p","Rules":"key \"b\" { policy = \"write\" }"}""");
        await user.OkAsync("PUT kv/b 1");
        await DeniedAsync(user, "PUT kv/a 1");

        // Writing a token back must not turn what its role grants into its own permission.
        await Root.OkAsync($$"""PUT acl/role/{{role}} {"Name":"r","Policies":[{"Name":"global-management"}]}""");
        var self = await user.OkAsync("GET acl/token/self");
        await user.OkAsync($"PUT acl/token/{self.Json["AccessorID"]} {self.Body}");
        await Root.OkAsync($"DELETE acl/role/{role}");
        await DeniedAsync(user, "PUT kv/b 1");
        await Root.FailsAsync("GET acl/role/name/r", 404, "");
        await Root.FailsAsync("""PUT acl/token {"Roles":[{"Name":"r"}]}""", 500, "No such ACL role with name \"r\"");
    }

    [SkippableFact]
    public async Task An_identity_allows_its_own_service_or_node()
    {
        await StartAsync();
        var service = await TokenAsync("""{"ServiceIdentities":[{"ServiceName":"web"}]}""");
        await service.OkAsync("""PUT agent/service/register {"Name":"web"}""");
        await DeniedAsync(service, """PUT agent/service/register {"Name":"web2"}""");
        Assert.Equal(["n1"], (await service.OkAsync("GET catalog/service/consul")).Column("Node"));
        Assert.Single((await service.OkAsync("GET acl/token/self")).Json["ServiceIdentities"]!.AsArray());

        await Root.OkAsync("""PUT acl/role {"Name":"x","NodeIdentities":[{"NodeName":"x","Datacenter":"dc1"}]}""");
        var node = await TokenAsync("""{"Roles":[{"Name":"x"}]}""");
        await node.OkAsync("""PUT catalog/register {"Node":"x","Address":"10.0.0.1"}""");
        await DeniedAsync(node, """PUT catalog/register {"Node":"y","Address":"10.0.0.1"}""");
        await DeniedAsync(node, "PUT agent/force-leave/x");
        await Root.FailsAsync("""PUT acl/token {"ServiceIdentities":[{"ServiceName":"*"}]}""", 500, "invalid name");
    }

    [SkippableFact]
    public async Task A_token_with_templated_policies_or_a_name_is_rejected()
    {
        await StartAsync();

        await Root.FailsAsync("""PUT acl/token {"TemplatedPolicies":[{}]}""", 400, "\"TemplatedPolicies\"");
        await Root.FailsAsync("""PUT acl/token {"Name":"n"}""", 400, "\"Name\"");
    }

    [SkippableFact]
    public async Task A_token_with_the_zero_time_of_Go_is_valid()
    {
        await StartAsync();

        var token = await Root.OkAsync("""PUT acl/token {"ExpirationTime":"0001-01-01T00:00:00Z"}""");

        await Root.WithToken($"{token.Json["SecretID"]}").OkAsync("GET acl/token/self");
    }

    [SkippableFact]
    public async Task A_prepared_query_selects_instances()
    {
        await StartWithInstancesAsync();
        var id = await IdAsync("""POST query {"Name":"q","Service":{"Service":"db"}}""");
        Assert.Equal("passing warning", await ExecuteAsync(Root, id));
        Assert.Equal("warning", await ExecuteAsync(Root, "Q", "near=warning&limit=1"));
        await Root.FailsAsync("""POST query {"Name":"Q","Service":{"Service":"db"}}""", 500, "aliases an existing");
        await Root.FailsAsync("""POST query {"Name":"other"}""", 500, "Must provide a Service name");

        (string Fields, string Nodes)[] cases =
        [
            ("'OnlyPassing':true", "passing"),
            ("'IgnoreCheckIDs':['c']", "critical passing warning"),
            ("'Tags':['!PASSING']", "warning"),
            ("'NodeMeta':{'n':'warning'}", "warning"),
            ("'ServiceMeta':{'s':'critical'}", ""),
        ];
        foreach (var (fields, nodes) in cases)
        {
            await Root.OkAsync(
                $"PUT query/{id} {{'Name':'r','Service':{{'Service':'db',{fields}}}}}".Replace('\'', '"')
            );
            await Root.OkAsync($"PUT query/{id} {(await Root.OkAsync($"GET query/{id}")).Json[0]}");
            Assert.Equal(nodes, await ExecuteAsync(Root, "r"));
        }

        await Root.FailsAsync("GET query/q/execute", 404, "Query not found");
        await Root.OkAsync($"DELETE query/{id}");
        await Root.FailsAsync("GET query/r/execute", 404, "Query not found");
        await Root.FailsAsync($"DELETE query/{id}", 500, "Cannot modify non-existent prepared query");
    }

    [SkippableFact]
    public async Task The_template_with_the_longest_prefix_serves_a_name_until_its_session_ends()
    {
        await StartWithInstancesAsync();
        var session = await IdAsync("""PUT session/create {"Checks":[]}""");
        await Root.OkAsync(
            """POST query {"Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.full}"}}"""
        );
        await Root.OkAsync(
            $$$"""
            POST query {"Name":"t-","Session":"{{{session}}}",
            "Service":{"Service":"${match(1)}","Tags":["${match(2)}"]},
            "Template":{"Type":"name_prefix_match","Regexp":"^t-([a-z]+)-?(.*)$","RemoveEmptyTags":true}}
            """
        );
        Assert.Equal("passing warning", await ExecuteAsync(Root, "db"));
        Assert.Equal("passing warning", await ExecuteAsync(Root, "t-db"));
        Assert.Equal("warning", await ExecuteAsync(Root, "t-db-warning"));

        await Root.OkAsync($"PUT session/destroy/{session}");

        Assert.Equal("t-db", $"{(await Root.OkAsync("GET query/t-db/explain")).Json["Query"]!["Service"]!["Service"]}");
        Assert.Equal([""], (await Root.OkAsync("GET query")).Column("Name"));
    }

    [SkippableFact]
    public async Task A_prepared_query_runs_with_its_own_token_over_HTTP_and_DNS()
    {
        await StartWithInstancesAsync();
        await Root.OkAsync("""PUT acl/policy {"Name":"p","Rules":"query_prefix \"q\" { policy = \"write\" }"}""");
        var author = await TokenAsync("""{"Policies":[{"Name":"p"}]}""");
        var reader = (await Root.OkAsync("""PUT acl/token {"ServiceIdentities":[{"ServiceName":"a"}]}""")).Json;
        var foreign = await IdAsync("""POST query {"Name":"other","Service":{"Service":"db"}}""");
        await author.OkAsync(
            $$$"""
            POST query {"Name":"q","Token":"{{{reader["SecretID"]}}}",
            "Service":{"Service":"db"},"DNS":{"TTL":"9s"}}
            """
        );

        await DeniedAsync(author, $$$"""PUT query/{{{foreign}}} {"Name":"q2","Service":{"Service":"db"}}""");
        await DeniedAsync(author, $"GET query/{foreign}");
        await DeniedAsync(author, $"DELETE query/{foreign}");
        Assert.Equal(["<hidden>"], (await author.OkAsync("GET query")).Column("Token"));
        Assert.Equal("", await ExecuteAsync(author, "other"));
        Assert.Equal("passing warning", await ExecuteAsync(author, "q"));
        var answer = await DnsProbe.AskAsync(DnsEndPoint, "q.query.consul", RecordType.A);
        Assert.Equal(["q.query.consul. 9 IN A 10.0.0.1"], DnsProbe.Show(answer.AnswerRecords));

        await Root.OkAsync($"DELETE acl/token/{reader["AccessorID"]}");
        await author.FailsAsync("GET query/q/execute", 403, "ACL not found");
        answer = await DnsProbe.AskAsync(DnsEndPoint, "q.query.consul", RecordType.A);
        Assert.Equal(ReturnCode.ServerFailure, answer.ReturnCode);
    }

    /// <summary>Starts an empty server with ACLs, and sets <see cref="Root"/> and <see cref="DnsEndPoint"/>.</summary>
    protected abstract Task StartAsync();

    /// <summary>
    /// Registers one instance of "db" for each status, which is also its node name, tag and metadata.
    /// </summary>
    private async Task StartWithInstancesAsync()
    {
        await StartAsync();
        foreach (var status in (string[])["passing", "warning", "critical"])
        {
            var body = new
            {
                Node = status,
                Address = "10.0.0.1",
                NodeMeta = new { n = status },
                Service = new
                {
                    Service = "db",
                    Tags = new[] { status },
                    Meta = new { s = status },
                },
                Check = new { Name = "c", status },
            };
            await Root.OkAsync("PUT catalog/register " + JsonSerializer.Serialize(body));
        }
    }

    private static async Task<string> ExecuteAsync(ConsulClient client, string query, string parameters = "")
    {
        var nodes = (await client.OkAsync($"GET query/{query}/execute?{parameters}")).Json["Nodes"]!.AsArray();
        return string.Join(' ', nodes.Select(entry => $"{entry!["Node"]!["Node"]}").Order(StringComparer.Ordinal));
    }

    private static Task DeniedAsync(ConsulClient client, string request) =>
        client.FailsAsync(request, 403, "Permission denied");

    private async Task<string> IdAsync(string request) => $"{(await Root.OkAsync(request)).Json["ID"]}";

    private async Task<ConsulClient> TokenAsync(string body) =>
        Root.WithToken($"{(await Root.OkAsync("PUT acl/token " + body)).Json["SecretID"]}");
}

public sealed class StoreScenarioTests : ConsulScenarios, IAsyncLifetime
{
    private ConsulHost _host = null!;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _host.DisposeAsync();
        // One scenario asks DNS for a query whose token is gone.
        Assert.All(_host.Warnings, line => Assert.Contains("its token is unknown", line, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("""{"KV":{"Verb":"set","Key":"public/a"}}""", 409)]
    [InlineData("""{"KV":{"Verb":"set","Key":"own"}},{"KV":{"Verb":"delete-tree","Key":"public/"}}""", 409)]
    [InlineData("""{"Node":{"Verb":"delete","Node":{"Node":"none"}}}""", 409)]
    [InlineData("""{"Service":{"Verb":"delete","Node":"none","Service":{"ID":"none"}}}""", 200)]
    [InlineData("""{"Check":{"Verb":"delete","Check":{"Node":"none","CheckID":"none"}}}""", 200)]
    [InlineData("""{"Check":{"Verb":"set","Check":{"Node":"none","CheckID":"c","ServiceID":"none"}}}""", 409)]
    public async Task A_transaction_that_cannot_write_does_not_reach_the_log(string operations, int status)
    {
        await StartAsync();
        const string Rules = """key_prefix \"public/\" { policy = \"read\" } key \"own\" { policy = \"write\" }""";
        await Root.OkAsync($$"""PUT acl/policy {"Name":"p","Rules":"{{Rules}}"}""");
        var token = await Root.OkAsync("""PUT acl/token {"Policies":[{"Name":"p"}]}""");
        var user = Root.WithToken($"{token.Json["SecretID"]}");
        var transactions = 0;
        _host.Store.BeforeCommand = command => transactions += command is CatalogTxnCommand ? 1 : 0;

        var request = $$$"""PUT txn [{{{operations}}},{"KV":{"Verb":"get-tree","Key":"public/"}}]""";
        await (status == 200 ? user.OkAsync(request) : user.FailsAsync(request, status, "OpIndex"));
        Assert.Equal(0, transactions);

        await user.OkAsync("""PUT txn [{"KV":{"Verb":"set","Key":"own"}}]""");
        Assert.Equal(1, transactions);
    }

    protected override async Task StartAsync()
    {
        _host = await ConsulAclTests.StartAsync();
        Root = new ConsulClient(_host.Address).WithToken(RealConsul.ManagementToken);
        DnsEndPoint = _host.DnsEndPoint;
    }
}

[Trait("Suite", "Long")]
public sealed class RealConsulScenarioTests : ConsulScenarios, IAsyncLifetime
{
    private RealConsul? _consul;

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _consul?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    protected override async Task StartAsync()
    {
        RealConsul.Require();
        _consul = await RealConsul.StartAsync(withAcls: true);
        Root = new ConsulClient(_consul.Address).WithToken(RealConsul.ManagementToken);
        DnsEndPoint = _consul.DnsEndPoint;
    }
}
