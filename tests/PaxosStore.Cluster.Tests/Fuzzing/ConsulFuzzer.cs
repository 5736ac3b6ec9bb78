using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using PaxosStore.Testing;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Requests to Consul's HTTP API: valid, with extreme values, or with damaged bytes.</summary>
internal sealed partial class ConsulFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private static readonly TimeSpan BlockingCallTimeout = TimeSpan.FromMilliseconds(30);

    private static readonly string[] Parameters =
    [
        "index",
        "index=1&wait",
        "hash",
        "cas",
        "flags",
        "acquire",
        "release",
        "keys&separator",
        "filter",
        "tag",
        "near",
        "node-meta",
        "dc",
        "stale",
        "token",
        "note",
        "reason",
        "name",
        "node",
        "service",
        "pretty",
    ];

    // What the generator leaves out, because two servers would answer differently.
    private static readonly ConsulRequest[] OtherRequests =
    [
        new("PUT", "/v1/acl/bootstrap"),
        new("PUT", "/v1/acl/policy", """{"Name":"p","Rules":"key_prefix \"run\" { policy = \"write\" }"}""", "policy"),
        new("PUT", "/v1/acl/policy/{policy}", """{"Name":"p","Rules":"node \"n1\" { policy = \"read\" }"}"""),
        new("PUT", "/v1/acl/token", """{"Description":"","Policies":[{"Name":"p"}],"ExpirationTTL":"1m"}""", "token"),
        new("PUT", "/v1/acl/token", """{"AccessorID":"","SecretID":"","ExpirationTime":null}""", "token"),
        new("PUT", "/v1/acl/token/{token}", """{"Policies":[{"ID":"{policy}"}],"Roles":[]}"""),
        new("DELETE", "/v1/acl/token/{token}"),
        new("DELETE", "/v1/acl/policy/{policy}"),
        new("PUT", "/v1/agent/check/register", """{"Name":"t","TCP":"x:1","Interval":"1s","Timeout":"1s"}"""),
        new("PUT", "/v1/agent/check/register", """{"Name":"a","AliasService":"probed","AliasNode":"n1"}"""),
        new(
            "PUT",
            "/v1/agent/service/register",
            """
            {"Name":"probed","Weights":{"Passing":1,"Warning":1},"Check":{"HTTP":"http://x","Interval":"1s",
            "Method":"GET","Header":{"a":["b"]},"FailuresBeforeCritical":1,"DeregisterCriticalServiceAfter":"1m"}}
            """
        ),
        new("PUT", "/v1/acl/role", """{"Name":"r","ServiceIdentities":[{"ServiceName":"web"}]}""", "role"),
        new("PUT", "/v1/acl/token/{token}", """{"Roles":[{"ID":"{role}"}]}"""),
        new("DELETE", "/v1/acl/role/{role}"),
        new(
            "POST",
            "/v1/query",
            """
            {"Name":"q","Session":"","Token":"","Template":{"Type":"name_prefix_match","Regexp":"q(.*)"},
            "Service":{"Service":"${name.suffix}","Tags":["!${match(1)}"],"Near":"_ip"},"DNS":{"TTL":"1s"}}
            """,
            "query"
        ),
        new("GET", "/v1/query/qconsul/execute?limit=1"),
        new("DELETE", "/v1/query/{query}"),
        new("PUT", "/v1/snapshot", "{}"),
        new("GET", "/v1/agent/self"),
        new("GET", "/v1/agent/members"),
        new("GET", "/v1/event/list"),
        new("GET", "/v1/session/list"),
        new("GET", "/v1/coordinate/nodes"),
        new("GET", "/v1/operator/autopilot/health"),
    ];

    private readonly HttpClient _http = fuzzTarget.ConnectToConsul();
    private readonly ConcurrentDictionary<string, string> _ids = new();

    public override bool CountsPrivilegedSuccesses => true;

    public override void Dispose()
    {
        _http.Dispose();
        base.Dispose();
    }

    public override async Task<string?> AttackAsync(Random random)
    {
        var request = random.Next(8) == 0 ? random.Pick(OtherRequests) : new ConsulGenerator(random.Next(), 0).Next();
        var target = Fill(request.Target);
        var text = Fill(request.Body ?? "");
        var body = Encoding.UTF8.GetBytes(text);

        // A damaged address of a check would be a host name, and its lookup would leave this machine.
        var mayDamage = !text.Contains("Interval", StringComparison.Ordinal);
        switch (random.Next(10))
        {
            case < 4 when text.StartsWith('{') || text.StartsWith('['):
                body = Encoding.UTF8.GetBytes(WithExtremes(JsonNode.Parse(text), random)?.ToJsonString() ?? "null");
                break;
            case 3 or 4:
                target += target.Contains('?', StringComparison.Ordinal) ? '&' : '?';
                target += $"{random.Pick(Parameters)}={Uri.EscapeDataString(random.Pick(Extremes.Texts))}";
                break;
            case 5:
                target += Uri.EscapeDataString(random.Pick(Extremes.Texts));
                break;
            case 6 when mayDamage:
                body = Mutator.Mutate(body, random, maxMutations: 3, JsonFuzzer.Tokens);
                break;
            case 7 when mayDamage:
                var whole =
                    $"{request.Method} {target} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                    + (fuzzTarget.Access == Access.Root ? $"Authorization: {FuzzTarget.BasicAuthentication}\r\n" : "")
                    + $"Content-Length: {body.Length}\r\n\r\n{text}";
                var bytes = Mutator.Mutate(Encoding.UTF8.GetBytes(whole), random, maxMutations: 3, JsonFuzzer.Tokens);
                await RawExchange.RunAsync(fuzzTarget.ConsulPort, bytes, abort: random.Next(8) == 0);
                return "damaged HTTP";
        }

        return await SendAsync(request, target, body);
    }

    private async Task<string?> SendAsync(ConsulRequest request, string target, byte[] body)
    {
        using var message = new HttpRequestMessage(new HttpMethod(request.Method), target);
        message.Content = new ByteArrayContent(body);
        message.Headers.Authorization = fuzzTarget.Access == Access.Root ? FuzzTarget.BasicAuthentication : null;
        var blocks = BlockingQuery().IsMatch(target);
        using var limit = new CancellationTokenSource(blocks ? BlockingCallTimeout : Timeout.InfiniteTimeSpan);
        try
        {
            using var response = await _http.SendAsync(message, limit.Token);
            if (response.StatusCode == HttpStatusCode.OK)
            {
                Learn(request, await response.Content.ReadAsStringAsync(limit.Token));
            }
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            // The client has left a blocking query.
        }

        return blocks ? null : $"{request.Method} {request.Target}";
    }

    private void Learn(ConsulRequest request, string reply)
    {
        if (request.Method == "PUT" && GuardedPath().IsMatch(request.Target))
        {
            CountPrivilegedSuccess();
        }

        if (request.Keeps is { } name && IdInReply().Match(reply) is { Success: true } id)
        {
            _ids[name] = id.Groups[1].Value;
        }
    }

    private string Fill(string text) =>
        Placeholder()
            .Replace(text, match => _ids.GetValueOrDefault(match.Groups[1].Value, "0"))
            .Replace("\"http://x\"", "\"http://127.0.0.1:1\"", StringComparison.Ordinal)
            .Replace("\"x:1\"", "\"127.0.0.1:1\"", StringComparison.Ordinal);

    private static JsonNode? WithExtremes(JsonNode? node, Random random) =>
        node switch
        {
            JsonValue when node.ToString().Contains("127.0.0.1", StringComparison.Ordinal) => node.DeepClone(),
            _ when random.Next(30) == 0 => JsonNode.Parse(
                random.Pick("null", "[null]", "{\"\":null}", "true", "1e999")
            ),
            JsonObject fields => new JsonObject(
                fields.Select(f => KeyValuePair.Create(f.Key, WithExtremes(f.Value, random)))
            ),
            JsonArray items => new JsonArray([.. items.Select(item => WithExtremes(item, random))]),
            _ when random.Next(4) > 0 => node?.DeepClone(),
            JsonValue value when value.TryGetValue(out long _) || random.Next(6) == 0 => random.Pick(Extremes.Numbers),
            _ => random.Pick(Extremes.Texts),
        };

    [GeneratedRegex(@"\{(\w+)\}")]
    private static partial Regex Placeholder();

    [GeneratedRegex("[?&](index|hash)=")]
    private static partial Regex BlockingQuery();

    [GeneratedRegex("/kv/|/register|/create|/acl/")]
    private static partial Regex GuardedPath();

    [GeneratedRegex("\"(?:AccessorID|ID|ModifyIndex)\":\"?([0-9a-f-]+)")]
    private static partial Regex IdInReply();
}
