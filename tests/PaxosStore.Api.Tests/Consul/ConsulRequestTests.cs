using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>
/// Tests that each field and parameter is supported, safely ignored, or rejected with an error that names it.
/// </summary>
public class ConsulRequestTests : ConsulTestBase
{
    [Theory]
    [InlineData("foo")]
    [InlineData("aaaaaaaa-dead-beef-0000-000000000001")]
    public async Task A_session_that_the_store_never_issued_holds_no_key(string session)
    {
        await Client.OkAsync("PUT kv/k 1");

        Assert.Equal("false", (await Client.OkAsync($"PUT kv/k?release={session} 2")).Body);
        await Client.FailsAsync(Transaction("unlock"), 409, "failed to unlock");
        await Client.FailsAsync(Transaction("check-session"), 409, session);
        await Client.OkAsync(Transaction("set"));

        string Transaction(string verb) =>
            $$$"""PUT txn [{"KV":{"Verb":"{{{verb}}}","Key":"k","Session":"{{{session}}}"}}]""";
    }

    [Fact]
    public async Task Patterns_that_would_exhaust_the_stack_or_the_memory_are_rejected()
    {
        var nested = "[a" + string.Concat(Enumerable.Repeat("-[a", 100_000)) + new string(']', 100_001);
        var template = $$"""{"Type":"name_prefix_match","Regexp":"{{nested}}"}""";
        await Client.FailsAsync(
            $$"""POST query {"Template":{{template}},"Service":{"Service":"x"},"Name":"q"}""",
            500,
            "too complex"
        );

        var manySets = string.Concat(Enumerable.Range(0x100, 300).Select(code => (char)code));
        string[] filters = [$"Node matches `{manySets}`", string.Join(" or ", Enumerable.Repeat("Node matches a", 17))];
        foreach (var filter in filters)
        {
            await Client.FailsAsync("GET catalog/nodes?filter=" + Uri.EscapeDataString(filter), 500, "too complex");
        }
    }

    [Theory]
    [InlineData("""{"Name":"t","Adress":"B","Chek":{"TTL":"5s"}}""", "unknown field \"Adress\"")]
    [InlineData("""{"Name":"t","Check":{"TTL":"5s","Note":"n"}}""", "unknown field \"Note\"")]
    [InlineData("""{"Name":"t","Connect":{"SidecarService":{}}}""", "Connect is not supported")]
    [InlineData("""{"Name":"t","Kind":"mesh-gateway"}""", "\"Kind\" is not supported")]
    [InlineData("""{"Name":"t","SocketPath":"/s"}""", "\"SocketPath\" is not supported")]
    [InlineData("""{"Name":"t","Check":{"OSService":"s","Interval":"1s"}}""", "\"OSService\" is not supported")]
    [InlineData("""{"Name":"t","Namespace":"other"}""", "\"Namespace\" is a Consul Enterprise feature")]
    [InlineData("""{"Name":"t","Port":"80"}""", "Port has the wrong type")]
    [InlineData("""{"Name":"t","Check":{"TTL":"5"}}""", "invalid duration \"5\"")]
    [InlineData("""{"Name":"t","Checks":[null]}""", "null is not allowed")]
    [InlineData("""{"Name":"t","Check":{"Script":"s","Interval":"1s"}}""", "\"Script\" is not supported")]
    [InlineData("""{"Name":"t","Ports":[{"name":"a","port":1}]}""", "exactly one must be the Default")]
    [InlineData("""{"Name":"t","Ports":[{"port":1,"default":true}]}""", "each needs a Name")]
    [InlineData("""{"Name":"t","Ports":[{"name":"a","port":1},{"name":"b","port":1}]}""", "must be unique")]
    [InlineData("""{"Name":"t","Port":2,"Ports":[{"name":"a","port":1,"default":true}]}""", "either Port or Ports")]
    public async Task An_unsupported_or_invalid_field_is_rejected_with_a_specific_error(string body, string error)
    {
        await Client.FailsAsync(Register + body, 400, error);

        Assert.Equal("{}", (await Client.OkAsync("GET agent/services")).Body);
    }

    [Theory]
    [InlineData("""{"Name":"t","Check":null,"Checks":null,"Connect":{},"Proxy":{"Expose":{}},"Future":0}""")]
    [InlineData("""{"name":"t","enable_tag_override":true,"Namespace":"default","Locality":{"Zone":"a"}} x""")]
    [InlineData("""{"Name":"other","Name":"t","Check":{"TTL":null},"Meta":{"k":"1","k":"2"}}""")]
    [InlineData("""{"Name":"t","Tags":[null],"Meta":{"k":null},"Check":{"TTL":"1h","Header":{"h":null}}}""")]
    public async Task Empty_and_harmless_fields_are_accepted(string body)
    {
        await Client.OkAsync(Register + body);

        await Client.OkAsync("GET agent/service/t");
    }

    [Fact]
    public async Task A_reply_can_be_sent_back_as_a_request()
    {
        await Client.OkAsync(Register + """{"Name":"t","Address":"10.0.0.1","Tags":["a"],"Check":{"TTL":"1h"}}""");
        var entry = (await Client.OkAsync("GET health/service/t")).Json[0]!;

        await Client.OkAsync($$$"""PUT txn [{"Node":{"Verb":"cas","Node":{{{entry["Node"]}}} }}]""");
        await Client.OkAsync(
            $$$"""PUT txn [{"Service":{"Verb":"cas","Node":"n1","Service":{{{entry["Service"]}}} }}]"""
        );
        await Client.OkAsync($$$"""PUT txn [{"Check":{"Verb":"cas","Check":{{{entry["Checks"]![1]}}} }}]""");
    }

    [Theory]
    [InlineData("{\"Name\":\"\u00FF\"}")]
    [InlineData("{\"Name\":\"t\",\"Meta\":{\"\u00FF\":\"\"}}")]
    [InlineData("""{"Name":"\ud800"}""")]
    public async Task Invalid_UTF8_in_JSON_is_a_bad_request(string body) =>
        Assert.Equal(400, (await Client.SendAsync(Register + body, Encoding.Latin1)).Status);

    [Fact]
    public async Task A_missing_session_hides_no_other_error_of_a_transaction()
    {
        var reply = await Client.SendAsync(
            """
            PUT txn [{"KV":{"Verb":"set","Key":"a"}},{"KV":{"Verb":"lock","Key":"k"}},{"KV":{"Verb":"get","Key":"k"}}]
            """
        );

        Assert.Equal(
            ["1 missing session", "2 key \"k\" doesn't exist"],
            reply.Json["Errors"]!.AsArray().Select(error => $"{error!["OpIndex"]} {error["What"]}")
        );
        Assert.Equal(404, (await Client.SendAsync("GET kv/a")).Status);
    }

    [Theory]
    [InlineData("-1", 0)]
    [InlineData("-9223372036854775808", 0)]
    [InlineData("\"-5s\"", 0)]
    [InlineData("5", 5)]
    [InlineData("1e300", 4_000_000_000)]
    public async Task A_negative_or_huge_lock_delay_is_clamped(string delay, long seconds)
    {
        await Client.OkAsync($$"""PUT session/create {"LockDelay":{{delay}}}""");

        Assert.Equal([$"{seconds * 1_000_000_000}"], (await Client.OkAsync("GET session/list")).Column("LockDelay"));
    }

    [Fact]
    public async Task The_shortest_session_is_an_option()
    {
        await Client.FailsAsync("""PUT session/create {"TTL":"5s"}""", 500, "between [10s=24h0m0s]");
        await ConfigureAsync(options => options with { MinSessionTtl = TimeSpan.FromSeconds(5) });

        await Client.OkAsync("""PUT session/create {"TTL":"5s"}""");
        await Client.FailsAsync("""PUT session/create {"TTL":"4s"}""", 500, "between [5s=24h0m0s]");
        Assert.Equal(5_000_000_000, (long)(await Client.OkAsync("GET agent/self")).Json["Config"]!["SessionTTLMin"]!);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_session_is_created_while_the_last_other_one_of_its_host_ends()
    {
        await ConfigureAsync(options => options with { UseSharedNode = true });

        await Task.WhenAll(CreateAndDestroyAsync(), CreateAndDestroyAsync());

        async Task CreateAndDestroyAsync()
        {
            for (var i = 0; i < 200; i++)
            {
                await Client.OkAsync($"PUT session/destroy/{(await Client.OkAsync("PUT session/create")).Json["ID"]}");
            }
        }
    }

    [Fact]
    public async Task A_migration_lowers_the_shortest_session_but_does_not_raise_it()
    {
        await Client.OkAsync("PUT operator/migration?session-ttl-min=2s");
        await Client.OkAsync("PUT operator/migration?above=1000");

        await Client.OkAsync("""PUT session/create {"TTL":"2s"}""");
        await Client.FailsAsync("""PUT session/create {"TTL":"1s"}""", 500, "between [2s=24h0m0s]");
        Assert.Equal("2s", $"{(await Client.OkAsync("GET agent/self")).Json["DebugConfig"]!["SessionTTLMin"]}");

        await Client.OkAsync("PUT operator/migration?session-ttl-min=1m");
        await Client.FailsAsync("""PUT session/create {"TTL":"2s"}""", 500, "between [10s=24h0m0s]");
    }

    [Fact]
    public async Task A_path_may_contain_any_UTF8()
    {
        await Client.OkAsync("PUT kv/€ 1");

        Assert.Equal(["€"], (await Client.OkAsync("GET kv//€")).Column("Key"));
        await Client.FailsAsync("GET agent/health/service/name/é?format=text", 404, "é Not Found");
    }

    [Theory]
    [InlineData("GET agent/host", 500, "/metrics")]
    [InlineData("GET agent/monitor", 500, "log")]
    [InlineData("PUT agent/reload", 500, "consul services register")]
    [InlineData("PUT agent/join/10.0.0.1", 500, "paxosctl member add")]
    [InlineData("PUT coordinate/update {}", 500, "distances")]
    [InlineData("GET operator/autopilot/configuration", 500, "autopilot")]
    [InlineData("DELETE operator/raft/peer?id=1", 500, "paxosctl member")]
    [InlineData("PUT snapshot x", 400, "paxosctl migrate consul")]
    [InlineData("GET health/service/t?peer=other", 400, "\"peer\"")]
    [InlineData("GET catalog/nodes?partition=other", 400, "\"partition\"")]
    [InlineData("GET catalog/nodes?max_stale=soon", 400, "max_stale")]
    [InlineData("""PUT txn [{"KV":{"Verb":"lock","Key":"k"}}]""", 409, "missing session")]
    [InlineData("""PUT txn [{"KV":{"Verb":"set","Key":"/k"}}]""", 409, "must not begin with a slash")]
    [InlineData("GET health/service/t?sg=other", 400, "\"sg\"")]
    [InlineData("PUT agent/force-leave/x?wan", 400, "?wan")]
    [InlineData("GET operator/license", 500, "Enterprise")]
    [InlineData("GET catalog/services?filter=ServiceProxy.Mode==direct", 500, "ServiceProxy.Mode")]
    [InlineData("""PUT txn [{"KV":{"Verb":"set","Key":"k"},"Node":{"Verb":"get"}}]""", 400, "exactly one")]
    public Task An_unsupported_request_gets_an_explanation(string request, int status, string text) =>
        Client.FailsAsync(request, status, text);

    [Theory]
    [InlineData("agent/self", "\"applied_index\"")]
    [InlineData("agent/self", "\"GRPCPort\":-1")]
    [InlineData("agent/version", "1.8.7")]
    [InlineData("agent/version", "\"BuildDate\":\"1970-01-01T00:00:00Z\"")]
    [InlineData("agent/metrics", "\"Gauges\":[]")]
    [InlineData("agent/members?filter=Status==4", "[]")]
    [InlineData("catalog/services?filter=ServiceName!=consul", "{}")]
    [InlineData("coordinate/datacenters", "\"Height\":0.00001")]
    [InlineData("coordinate/node/n1", "\"Node\":\"n1\"")]
    [InlineData("connect/intentions", "[]")]
    [InlineData("internal/ui/services", "\"ChecksPassing\":1")]
    [InlineData("internal/ui/nodes", "serfHealth")]
    [InlineData("internal/ui/node/n1", "serfHealth")]
    [InlineData("operator/autopilot/health", "\"LastContact\":\"0s\"")]
    [InlineData("operator/autopilot/state", "\"Status\":\"leader\"")]
    [InlineData("operator/raft/configuration", "\"Leader\":true")]
    [InlineData("status/peers", "[\"127.0.0.1:2380\"]")]
    public async Task Status_endpoints_return_the_fields_that_clients_read(string path, string text) =>
        Assert.Contains(text, (await Client.OkAsync("GET " + path)).Body, StringComparison.Ordinal);

    [Theory]
    [InlineData("GET snapshot", "X-Consul-KnownLeader", "true")]
    [InlineData("GET catalog/services?cached", "X-Cache", "MISS")]
    [InlineData("""PUT txn [{"KV":{"Verb":"get-tree","Key":"k"}}]""", "X-Consul-LastContact", "0")]
    public async Task A_response_has_Consuls_headers(string request, string header, string value) =>
        Assert.Equal(value, (await Client.OkAsync(request)).Headers[header]);

    [Fact]
    public Task An_unknown_node_has_no_coordinate() => Client.FailsAsync("GET coordinate/node/none", 404, "");

    [Fact]
    public async Task The_zero_weights_of_a_Go_client_select_the_default()
    {
        var service = """{"Service":"s","Weights":{"Passing":0,"Warning":0}}""";
        await Client.OkAsync($$"""PUT catalog/register {"Node":"x","Address":"10.0.0.1","Service":{{service}} }""");

        var instances = await Client.OkAsync("GET catalog/service/s");
        Assert.Equal(["1"], instances.Column("ServiceWeights", "Passing"));
        Assert.Equal(["1"], instances.Column("ServiceWeights", "Warning"));
    }

    [Fact]
    public async Task The_datacenter_name_is_configurable()
    {
        await ConfigureAsync(options => options with { Datacenter = "prod" });

        Assert.Equal(["prod"], (await Client.OkAsync("GET catalog/nodes?dc=prod")).Column("Datacenter"));
        await Client.FailsAsync("GET catalog/nodes?dc=dc1", 500, "No path to datacenter");
    }

    [Fact]
    public async Task A_member_without_a_leader_reports_its_staleness_and_honors_max_stale()
    {
        Host.Store.LeaderId = 0;
        Host.Store.Staleness = TimeSpan.FromSeconds(20);
        Host.Store.Fault = new KvException(KvErrorCode.NoLeader);

        Assert.Equal("20000", (await Client.OkAsync("GET catalog/services?stale")).Headers["X-Consul-LastContact"]);
        await Client.OkAsync("GET catalog/services?max_stale=21s");
        await Client.FailsAsync("GET catalog/services?max_stale=2s", 500, "No cluster leader");
    }

    [Theory]
    [InlineData(Outage.Lagging)]
    [InlineData(Outage.Partitioned)]
    public async Task A_member_out_of_service_fails_a_blocking_query_and_names_no_leader(Outage outage)
    {
        var index = (await Client.OkAsync("GET catalog/services")).Headers["X-Consul-Index"];
        Host.Store.BeforeRead = () => Host.Store.Outage = outage;

        await Client.FailsAsync($"GET catalog/services?index={index}", 500, "No cluster leader");

        await Client.FailsAsync("PUT kv/k v", 500, "No cluster leader");
        Assert.Equal("", $"{(await Client.OkAsync("GET status/leader")).Json}");
        await Client.OkAsync("GET agent/self");
    }

    [Fact]
    public async Task Only_a_partitioned_member_serves_stale_reads_in_an_outage()
    {
        Host.Store.Outage = Outage.Partitioned;
        Assert.Equal("false", (await Client.OkAsync("GET catalog/services?stale")).Headers["X-Consul-KnownLeader"]);

        Host.Store.Outage = Outage.Lagging;
        await Client.FailsAsync("GET catalog/services?stale", 500, "No cluster leader");
    }

    [Fact]
    public async Task The_output_of_a_TTL_check_is_cut_to_its_maximum_size()
    {
        await Client.OkAsync("""PUT agent/check/register {"Name":"c","TTL":"1h","OutputMaxSize":2}""");
        await Client.OkAsync("PUT agent/check/pass/c?note=hello");

        var checks = await Client.OkAsync("GET agent/checks");
        Assert.Equal("he ... (captured 2 of 5 bytes)", $"{checks.Json["c"]!["Output"]}");
    }
}
