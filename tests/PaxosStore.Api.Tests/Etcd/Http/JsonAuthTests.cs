using System.Text.RegularExpressions;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;

namespace PaxosStore.Api.Tests.Etcd.Http;

/// <summary>The JSON gateway answers user, role and token requests exactly as etcd does.</summary>
public sealed partial class JsonAuthTests
{
    private const string AllowedPut = """{"key":"YQ==","value":"MQ=="}""";
    private const string ForbiddenPut = """{"key":"eg==","value":"MQ=="}""";

    // The user that sends each request ("" = none, "x" = an invalid token), the path and the body.
    private static readonly (string User, string Path, string Body)[] Script =
    [
        ("", "auth/authenticate", """{"name":"root","password":"r"}"""),
        ("", "auth/enable", "{}"),
        ("", "auth/user/add", """{"name":"root","password":"r"}"""),
        ("", "auth/user/add", """{"name":"root","password":"r"}"""),
        ("", "auth/user/grant", """{"user":"root","role":"root"}"""),
        ("", "auth/user/add", """{"name":"ann","password":"a"}"""),
        ("", "auth/role/add", """{"name":"some"}"""),
        ("", "auth/role/grant", """{"name":"some","perm":{"permType":"READWRITE","key":"YQ==","range_end":"Yg=="}}"""),
        ("", "auth/user/grant", """{"user":"ann","role":"some"}"""),
        ("", "auth/role/get", """{"role":"some"}"""),
        ("", "auth/user/get", """{"name":"ann"}"""),
        ("", "auth/user/list", ""),
        ("", "auth/enable", ""),
        ("", "kv/put", AllowedPut),
        ("", "auth/authenticate", """{"name":"ann","password":"wrong"}"""),
        ("x", "kv/put", AllowedPut),
        ("ann", "kv/put", AllowedPut),
        ("ann", "kv/put", ForbiddenPut),
        ("ann", "kv/range", """{"key":"YQ=="}"""),
        ("ann", "kv/txn", """{"success":[{"request_put":{"key":"eg=="}}]}"""),
        ("ann", "auth/role/list", ""),
        ("root", "kv/put", ForbiddenPut),
        ("root", "auth/role/list", ""),
        ("root", "auth/role/revoke", """{"role":"some","key":"YQ==","range_end":"Yg=="}"""),
        ("root", "auth/user/delete", """{"name":"ann"}"""),
        ("ann", "kv/put", AllowedPut),
        ("root", "auth/disable", ""),
        ("", "kv/put", AllowedPut),
    ];

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Token_authorization_matches_etcd()
    {
        RealEtcd.Require();
        await using var etcd = await RealEtcd.StartAsync(overJson: true);
        await using var api = await ApiHost.StartAsync();
        var theirs = new Session(etcd.Endpoint);
        var ours = new Session(api.Endpoint);

        var differences = new List<string>();
        foreach (var (user, path, body) in Script)
        {
            var expected = await theirs.SendAsync(user, path, body);
            var actual = await ours.SendAsync(user, path, body);
            if (expected != actual)
            {
                differences.Add($"{user} {path} {body}\n  etcd: {expected}\n  ours: {actual}");
            }
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    // etcd 3.4 accepts only bare tokens.
    [Fact]
    public async Task A_token_may_have_the_Bearer_prefix()
    {
        await using var api = await ApiHost.StartAsync();
        var bare = new Session(api.Endpoint);
        var bearer = new Session(api.Endpoint, "Bearer ");
        foreach (var (user, path, body) in Script.TakeWhile(step => step.Path != "kv/put"))
        {
            await bare.SendAsync(user, path, body);
        }

        Assert.StartsWith(
            "400 {\"error\":\"etcdserver: user name is empty\"",
            await bare.SendAsync("", "kv/put", AllowedPut),
            StringComparison.Ordinal
        );
        Assert.StartsWith("200 ", await bearer.SendAsync("ann", "kv/put", AllowedPut), StringComparison.Ordinal);
        Assert.StartsWith("403 ", await bearer.SendAsync("ann", "kv/put", ForbiddenPut), StringComparison.Ordinal);
    }

    private sealed partial class Session(string endpoint, string scheme = "")
    {
        private readonly JsonApi _api = new(endpoint);
        private readonly Dictionary<string, string> _tokens = new() { ["x"] = "nonsense.1" };

        internal async Task<string> SendAsync(string user, string path, string body)
        {
            if (user.Length > 0 && !_tokens.ContainsKey(user))
            {
                var signedIn = await _api.PostAsync(
                    "/v3/auth/authenticate",
                    $$"""{"name":"{{user}}","password":"{{user[0]}}"}"""
                );
                _tokens[user] = Token().Match(signedIn.Body).Groups[1].Value;
            }

            (string, string)[] headers = user.Length > 0 ? [("Authorization", scheme + _tokens[user])] : [];
            var answer = await _api.PostAsync("/v3/" + path, body, headers: headers);
            return $"{(answer.Status == 412 ? 400 : answer.Status)} {JsonApi.Comparable(answer.Body)}";
        }

        [GeneratedRegex("\"token\":\"([^\"]+)\"")]
        private static partial Regex Token();
    }
}
