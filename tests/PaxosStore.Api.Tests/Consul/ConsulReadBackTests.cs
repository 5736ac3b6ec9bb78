using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>What the API accepts reads back, because declarative tools compare it with what they wrote.</summary>
public class ConsulReadBackTests
{
    private const string Secret = "22222222-0000-4000-8000-000000000000";
    private const string Accessor = "33333333-0000-4000-8000-000000000000";

    private static readonly string[] OwnFields = ["ID", "Hash", "CreateTime", "CreateIndex", "ModifyIndex"];

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Objects_read_back_as_from_Consul()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync(withAcls: true);
        await using var host = await ConsulAclTests.StartAsync();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var identities = """
            "ServiceIdentities":[{"ServiceName":"a"},{"ServiceName":"a","Datacenters":["dc2"]},
                {"ServiceName":"b","Datacenters":["dc1"]},{"ServiceName":"b","Datacenters":["dc2"]}],
            "NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"},{"NodeName":"n","Datacenter":"dc2"}]
            """;
        string[] requests =
        [
            """PUT acl/policy {"Name":"p","Description":"d","Rules":"acl = \"read\"","Datacenters":["dc2","dc1"]}""",
            "GET acl/policy/name/p",
            $$"""PUT acl/role {"Name":"r","Description":"d","Policies":[{"Name":"p"}],{{identities}}}""",
            "GET acl/roles",
            $$"""
                PUT acl/token {"AccessorID":"{{Accessor}}","SecretID":"{{Secret}}","Local":true,"Roles":[{"Name":"r"}],
                    "ExpirationTime":"{{DateTime.UtcNow.AddHours(1):s}}Z"}
                """,
            $$"""PUT acl/token/{{Accessor}} {"Description":"no longer local"}""",
            $$"""PUT acl/token/{{Accessor}} {"Description":"d","Local":true,"Policies":[{"Name":"p"}]}""",
            $"GET acl/token/{Accessor}",
            $"GET acl/token/{Accessor}?token={Secret}",
            $"GET acl/token/{AclToken.Anonymous.Accessor}",
            $$$"""
                PUT acl/auth-method {"Name":"m","Type":"jwt","DisplayName":"M","Description":"d","MaxTokenTTL":"5m",
                    "TokenLocality":"global","Config":{"ClockSkewLeeway":-1,"ClaimMappings":{"a":"b"},
                    "JWTValidationPubKeys":[{{{JsonSerializer.Serialize(key.ExportSubjectPublicKeyInfoPem())}}}]}}
                """,
            "GET acl/auth-method/m",
            "GET acl/auth-method/none",
            """
                PUT acl/binding-rule {"AuthMethod":"m","Description":"d","Selector":"value.b != x","BindType":"role",
                    "BindName":"r-${value.b}"}
                """,
            "GET acl/binding-rules?authmethod=m",
            $$"""POST query {"Name":"q","Service":{"Failover":{"NearestN":2},"Service":"s"},"Token":"{{Secret}}"}""",
            "GET query",
            """
                PUT catalog/register {"Node":"x","Address":"10.0.0.1","Checks":[
                    {"CheckID":"a","Type":"own","Definition":{"HTTP":"http://x","Interval":"1s"}},
                    {"CheckID":"b","Definition":{"TTL":"5s"}},
                    {"CheckID":"c","Definition":{"ScriptArgs":["s"],"Interval":"1s"}},
                    {"CheckID":"d","Definition":{"ScriptArgs":["s"],"DockerContainerID":"d","Shell":"sh",
                        "Interval":"1s"}}]}
                """,
            "GET health/node/x",
            """PUT session/create {"Node":"x","Checks":[],"LockDelay":"90s","Behavior":"delete","TTL":"1m"}""",
            "GET session/node/x",
        ];

        foreach (var request in requests)
        {
            var theirs = await AsRoot(real.Address).SendAsync(request);
            var ours = await AsRoot(host.Address).SendAsync(request);
            Assert.True(
                theirs.Status == ours.Status
                    && (ours.Status != 200 || JsonNode.DeepEquals(Strip(theirs.Json), Strip(ours.Json))),
                $"{request}\n{theirs.Status} {theirs.Body}\n{ours.Status} {ours.Body}"
            );
        }

        static JsonNode? Strip(JsonNode? node) =>
            node switch
            {
                JsonArray items => new JsonArray([.. items.Select(Strip)]),
                JsonObject fields => new JsonObject(
                    fields
                        .ExceptBy(OwnFields, field => field.Key)
                        .Select(field => KeyValuePair.Create(field.Key, Strip(field.Value)))
                ),
                _ => node?.DeepClone(),
            };
    }

    [Fact]
    public async Task A_locality_reads_back()
    {
        await using var host = await ConsulHost.StartAsync();
        var client = new ConsulClient(host.Address);

        await client.OkAsync(
            """
            PUT catalog/register {"Node":"x","Address":"10.0.0.1","Locality":{"Region":"r"},
                "Service":{"Service":"s","Locality":{"Region":"r","Zone":"z"}}}
            """
        );
        await client.OkAsync("""PUT agent/service/register {"Name":"t","Locality":{"Zone":"y"}}""");

        var health = await client.OkAsync("GET health/service/s");
        Assert.Equal(
            ["r", "z"],
            [.. health.Column("Node", "Locality", "Region"), .. health.Column("Service", "Locality", "Zone")]
        );
        Assert.Equal("y", $"{(await client.OkAsync("GET agent/service/t")).Json["Locality"]!["Zone"]}");
    }

    [Fact]
    public async Task What_names_only_other_datacenters_grants_nothing()
    {
        await using var host = await ConsulAclTests.StartAsync();
        var root = AsRoot(host.Address);
        var client = root.WithToken(Secret);
        await root.OkAsync("""PUT agent/service/register {"Name":"first"}""");
        await root.OkAsync("""PUT acl/policy {"Name":"far","Rules":"acl = \"read\"","Datacenters":["dc2"]}""");
        await root.OkAsync(
            """PUT acl/role {"Name":"r","ServiceIdentities":[{"ServiceName":"a","Datacenters":["dc2"]}]}"""
        );
        await root.OkAsync(
            $$"""
            PUT acl/token {"SecretID":"{{Secret}}","Policies":[{"Name":"far"}],"Roles":[{"Name":"r"}],
                "ServiceIdentities":[{"ServiceName":"b","Datacenters":["dc2"]},
                    {"ServiceName":"c","Datacenters":["dc2","dc1"]}]}
            """
        );

        await client.FailsAsync("GET acl/policies", 403, "Permission denied");
        await client.FailsAsync("""PUT agent/service/register {"Name":"a"}""", 403, "Permission denied");
        await client.FailsAsync("""PUT agent/service/register {"Name":"b"}""", 403, "Permission denied");
        await client.OkAsync("""PUT agent/service/register {"Name":"c"}""");
    }

    [Fact]
    public async Task The_read_only_policy_reads_everything_but_secrets()
    {
        await using var host = await ConsulAclTests.StartAsync();
        var root = AsRoot(host.Address);
        var reader = root.WithToken(Secret);
        await root.OkAsync(
            $$"""PUT acl/token {"SecretID":"{{Secret}}","Policies":[{"Name":"builtin/global-read-only"}]}"""
        );
        await root.OkAsync($$$"""POST query {"Name":"q","Token":"{{{Secret}}}","Service":{"Service":"s"}}""");
        await root.OkAsync("PUT kv/a 1");

        await reader.OkAsync("GET kv/a");
        await reader.OkAsync("GET operator/autopilot/state");
        await reader.FailsAsync("PUT kv/a 2", 403, "Permission denied");
        await reader.FailsAsync("GET snapshot", 403, "Permission denied");
        Assert.Equal(["<hidden>"], (await reader.OkAsync("GET acl/tokens")).Column("SecretID").Distinct());
        Assert.Equal(["<hidden>"], (await reader.OkAsync("GET query")).Column("Token"));
        Assert.Contains(Secret, (await root.OkAsync("GET acl/tokens")).Column("SecretID"));
        await root.FailsAsync($"DELETE acl/policy/{AclPolicy.ReadOnly.Id}", 500, "not permitted");
        await root.FailsAsync("""PUT acl/policy {"Name":"Global-Management"}""", 500, "already exists");

        // A guest of the open API may use every query, but must not learn a token that outlasts its opening.
        await RunAsync(host, new ApiSwitchCommand(ClientApi.Consul, Close: false));
        Assert.Equal(["<hidden>"], (await new ConsulClient(host.Address).OkAsync("GET query")).Column("Token"));
    }

    [Fact]
    public async Task Only_a_migration_keeps_an_ID_and_a_secret_that_is_no_UUID()
    {
        await using var host = await ConsulAclTests.StartAsync();
        var root = AsRoot(host.Address);
        var policy = $$"""{"ID":"{{Accessor}}","Name":"team/keys","Rules":"key \"a\" { policy = \"write\" }"}""";
        var token = $$"""{"SecretID":"from-a-file","Policies":[{"ID":"{{Accessor}}"}]}""";

        await root.FailsAsync($"PUT acl/policy {policy}", 400, "do not match");
        await root.OkAsync($"PUT acl/policy?keep-id {policy}");
        await root.FailsAsync($"PUT acl/token {token}", 500, "not a valid UUID");
        await root.OkAsync($"PUT acl/token?keep-id {token}");

        await root.WithToken("from-a-file").OkAsync("PUT kv/a 1");
        await root.WithToken("from-a-file").FailsAsync("PUT kv/b 1", 403, "Permission denied");
    }

    [Fact]
    public async Task Built_in_records_exist_before_the_first_change()
    {
        await using var host = await ConsulHost.StartAsync();
        await RunAsync(host, new UserAddCommand("root", BCrypt.Net.BCrypt.HashPassword("pw", workFactor: 4)));
        await RunAsync(host, new UserRoleCommand("root", "root", Grant: true));
        await RunAsync(host, new AuthSwitchCommand(true));
        var root = new ConsulClient(host.Address).WithHeader(
            "Authorization",
            "Basic " + Convert.ToBase64String("root:pw"u8)
        );

        Assert.Equal(
            ["global-management", "builtin/global-read-only"],
            (await root.OkAsync("GET acl/policies")).Column("Name")
        );
        Assert.Equal([AclToken.Anonymous.Accessor], (await root.OkAsync("GET acl/tokens")).Column("AccessorID"));
        await root.OkAsync("GET acl/policy/name/builtin/global-read-only");
        await root.OkAsync(
            $$"""PUT acl/token/{{AclToken.Anonymous.Accessor}} {"Policies":[{"ID":"{{AclPolicy.ReadOnly.Id}}"}]}"""
        );
    }

    private static ConsulClient AsRoot(Uri address) => new ConsulClient(address).WithToken(RealConsul.ManagementToken);

    private static async Task RunAsync(ConsulHost host, KvCommand command) =>
        await host.Store.ExecuteAsync(command with { Caller = Caller.Member }, default);
}
