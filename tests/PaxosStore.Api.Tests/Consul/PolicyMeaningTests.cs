using System.Text.Json;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>The rights that the text of a policy gives.</summary>
public sealed class PolicyMeaningTests
{
    private const string Refused = "refused";

    // A right is named if its request succeeds.
    private static readonly (string Right, string Request)[] Probes =
    [
        ("read", "GET kv/a/x"),
        ("write", "PUT kv/a/x 1"),
        ("odd-read", "GET kv/policy"),
        ("escaped-read", "GET kv/%C3%A4$%7Bf(%22%5Cx41%22)%7D"),
        ("acl-read", "GET acl/policies"),
        ("acl-write", """PUT acl/token {}"""),
        ("operator", "GET operator/raft/configuration"),
        ("service", """PUT agent/service/register {"Name":"web"}"""),
    ];

    private static readonly (string Text, string Rights)[] Forms =
    [
        ("""key_prefix "a/" { policy = "write" policy = "read" }""", "read"),
        ("""key_prefix "a/" { policy = "deny", policy = "read" }""", "read"),
        ("""key_prefix "a/" { policy = "write" Policy = "deny" }""", ""),
        ("""key_prefix "a/" { policy = "none" policy = "write" }""", "read write"),
        ("""key_prefix "a/" { policy = "write" policy = "" }""", Refused),
        ("""key_prefix "a/" { policy = "write" } key_prefix "a/" { policy = "read" }""", "read write"),
        ("""key_prefix "a/" { policy = "deny" } key_prefix "a/" { policy = "read" }""", ""),
        ("""acl = "write" acl = "read" """, "acl-read"),
        ("""acl = "write" ACL = "read" acl = "" """, ""),
        ("""acl = "deny" operator = "write" acl = "write" operator = "deny" """, "acl-read acl-write"),
        ("""Key_Prefix "a/" { POLICY = "Write" }""", "read write"),
        ("""key_prefix "a/" { policy = "Write" } key_prefix "a/" { policy = "read" }""", "read"),
        ("""key_prefix "a/" { policy = "Read" } key_prefix "a/" { policy = "Write" }""", "read"),
        ("""key_prefix "a/" { policy = "write" } key_prefix "a/" { policy = "Deny" }""", "read write"),
        ("""key_prefix "" { policy = "write" } key "a/x" { policy = "DENY" }""", "odd-read escaped-read"),
        ("""key_prefix "a/" { policy = "List" }""", "read"),
        ("""acl = "Write" operator = "Read" """, ""),
        ("""Operator = "read" keyring = "" """, "operator"),
        ("""operator = "list" """, Refused),
        ("""keyring = "none" """, Refused),
        ("""acl = ["write"]""", Refused),
        ("acl = true", Refused),
        ("""key_prefix "a/" { policy = ["read", "write"] }""", Refused),
        ("""service "web" { policy = "write" intentions = "" }""", "service"),
        ("""service "web" { policy = "write" intentions = "none" }""", Refused),
        ("""service "web" { intentions = "read" }""", Refused),
        ("""service "web" { policy = "list" }""", Refused),
        ("""key { policy = "read" }""", "odd-read"),
        ("""key_prefix { "a/" { policy = "write" } "a/" { policy = "read" } }""", "read write"),
        ("""key_prefix = { "a/" = { policy = "write", policy = "read" } }""", "read"),
        ("""key_prefix a { policy = "read" } key = [] node {}""", "read"),
        ("""key_prefix "a/" "b" { policy = "read" }""", Refused),
        ("""key_prefix "\x61\057" { policy = "r\u0065ad" }""", "read"),
        ("key \"\\xc3\\xa4${f(\"\\x41\")}\" { policy = \"read\" }", "escaped-read"),
        ("""key "\U000000e4${f(\"A\")}" { policy = "read" }""", ""),
        ("key \"\t\" { policy = \"read\" }", ""),
        ("""key "a/${" { policy = "read" }""", Refused),
        ("""key "\q" { policy = "read" }""", Refused),
        ("# acl = \"write\"\r\n/* acl = \"write\" */ operator = \"read\" // acl = \"write\"", "operator"),
        ("""{"acl":"write","acl":"read"}""", "acl-read"),
        ("""{"acl":"write","ACL":null}""", ""),
        ("""{"key_prefix":{"a/":{"policy":"write","policy":"read"}}}""", "read"),
        ("""{"key_prefix":{"a/":{"policy":"write"},"a/":{"policy":"read"}}}""", "read write"),
        ("""{"key_prefix":{"a/":[{"policy":"write"},{"policy":"read"}]}}""", "read write"),
        ("""{"key_prefix":[{"a/":{"policy":"write"}}],"key_prefix":{"a/x":{"policy":"read"}}}""", "read"),
        ("""{"key_prefix":{"a/":"read"}}""", Refused),
        ("""{"key":{"\u00e4${f(\"\\x41\")}":{"Policy":"Read"}}}""", "escaped-read"),
    ];

    [Fact]
    public async Task A_text_gives_the_rights_of_the_table()
    {
        await using var host = await ConsulAclTests.StartAsync();

        await AssertRightsAsync(host.Address);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Consul_gives_the_rights_of_the_table()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync(withAcls: true);

        await AssertRightsAsync(real.Address);
    }

    /// <summary>Consul takes these, and silently skips a part that its author meant to count.</summary>
    [Theory]
    [InlineData("""{"acl":"read" "operator":"write"}""", "needs a comma")]
    [InlineData("""key_prefx "a/" { policy = "deny" }""", "key_prefx is not a known rule")]
    [InlineData("""key "a" { policy = "write" sentinel { code = "x" } }""", "sentinel is not a known rule")]
    public async Task A_text_that_Consul_reads_in_part_is_refused(string rules, string reason)
    {
        await using var host = await ConsulAclTests.StartAsync();

        await AsRoot(host.Address).FailsAsync(Put("p", rules), 500, reason);
    }

    private static async Task AssertRightsAsync(Uri server)
    {
        var root = AsRoot(server);
        foreach (
            var (_, request) in Probes.Where(probe => probe.Request.StartsWith("GET kv", StringComparison.Ordinal))
        )
        {
            await root.OkAsync($"PUT {request[4..]} 1");
        }

        List<string> differences = [];
        foreach (var (i, (text, expected)) in Forms.Index())
        {
            var reply = await root.SendAsync(Put($"p{i}", text));
            var rights = reply.Status == 200 ? await ProbeAsync(server, $"p{i}") : Refused;
            if (rights != expected)
            {
                differences.Add($"{text}: '{rights}' instead of '{expected}'");
            }
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    private static async Task<string> ProbeAsync(Uri server, string policy)
    {
        var token = await AsRoot(server).OkAsync($$"""PUT acl/token {"Policies":[{"Name":"{{policy}}"}]}""");
        var holder = new ConsulClient(server).WithToken((string)token.Json["SecretID"]!);
        List<string> rights = [];
        foreach (var (right, request) in Probes)
        {
            if ((await holder.SendAsync(request)).Status == 200)
            {
                rights.Add(right);
            }
        }

        return string.Join(' ', rights);
    }

    private static ConsulClient AsRoot(Uri server) => new ConsulClient(server).WithToken(RealConsul.ManagementToken);

    private static string Put(string name, string rules) =>
        "PUT acl/policy " + JsonSerializer.Serialize(new { name, rules });
}
