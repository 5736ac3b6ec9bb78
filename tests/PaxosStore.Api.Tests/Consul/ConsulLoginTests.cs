using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Microsoft.IdentityModel.Tokens;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Consul.Acl;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Auth methods, binding rules, login and logout.</summary>
public sealed class ConsulLoginTests : IAsyncLifetime
{
    private static readonly RSA Key = RSA.Create(2048);
    private static readonly RSA OtherKey = RSA.Create(2048);
    private static readonly string Pem = Key.ExportSubjectPublicKeyInfoPem();

    private ConsulHost _host = null!;

    private static long Now => DateTimeOffset.UtcNow.ToUnixTimeSeconds();

    private ConsulClient Anybody => new(_host.Address);

    private ConsulClient Root => Anybody.WithToken(RealConsul.ManagementToken);

    public async Task InitializeAsync()
    {
        _host = await ConsulAclTests.StartAsync();
        await Root.OkAsync(Method());
        await Root.OkAsync(Rule("service", "${value.service}", "service in value"));
    }

    public async Task DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task The_logins_of_one_address_are_one_caller()
    {
        await Root.OkAsync("""PUT agent/service/register {"Name":"first"}""");
        var callers = new ConcurrentBag<string>();
        for (var i = 0; i < 2; i++)
        {
            var token = (await Anybody.OkAsync(Login(Sign("""{"name":"web"}""")))).Json;
            _host.Store.BeforeCommand = command => callers.Add(command.GetCallerName());
            await Anybody.WithToken($"{token["SecretID"]}").OkAsync("""PUT agent/service/register {"Name":"web"}""");
        }

        Assert.Contains("login at 127.0.0.1", callers);
        Assert.DoesNotContain(callers, name => name.StartsWith("consul-", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Logins_cannot_fill_the_store()
    {
        _host.Store.QuotaBytes = 20 * (16 << 10);
        var login = Login(Sign("""{"name":"web"}"""));
        var secrets = new List<string>();
        while (secrets.Count < 20)
        {
            secrets.Add($"{(await Anybody.OkAsync(login)).Json["SecretID"]}");
        }

        await Anybody.FailsAsync(login, 429, "has 20 tokens");
        await Root.OkAsync("PUT kv/k 1");
        await Anybody.WithToken(secrets[0]).OkAsync("POST acl/logout");
        await Anybody.OkAsync(login);
    }

    [Fact]
    public async Task A_login_gets_what_the_rules_bind_until_its_logout()
    {
        await Root.OkAsync("""PUT acl/policy {"Name":"keys","Rules":"key \"k\" { policy = \"write\" }"}""");
        await Root.OkAsync("""PUT acl/role {"Name":"team-7"}""");
        await Root.OkAsync(Rule("policy", "keys", "ops in list.groups"));
        await Root.OkAsync(Rule("role", "team-${value.team}"));
        await Root.OkAsync(Rule("role", "root"));
        await Root.OkAsync(Rule("node", "host", "value.team == 8"));

        // The client still sends a token that has ended.
        var login = Login(Sign("""{"groups":["ops"],"org":{"team":7},"name":"Web"}"""));
        var token = (await Anybody.WithToken($"{Guid.NewGuid()}").OkAsync(login)).Json;
        var workload = Anybody.WithToken($"{token["SecretID"]}");

        Assert.Equal(["team-7"], token["Roles"]!.AsArray().Select(role => $"{role!["Name"]}"));
        Assert.Equal(("m", true, null), ($"{token["AuthMethod"]}", (bool)token["Local"]!, token["NodeIdentities"]));
        Assert.Equal(
            [$"{token["AccessorID"]}"],
            (await Root.OkAsync("GET acl/tokens?authmethod=m")).Column("AccessorID")
        );
        await workload.OkAsync("PUT kv/k 1");
        await Root.OkAsync("""PUT agent/service/register {"Name":"first"}""");
        await workload.OkAsync("""PUT agent/service/register {"Name":"web"}""");
        await workload.FailsAsync("""PUT agent/service/register {"Name":"db"}""", 403, "Permission denied");
        await Root.FailsAsync($"PUT acl/token/{token["AccessorID"]}/clone {{}}", 500, "Cannot clone");
        await Root.FailsAsync("POST acl/logout", 403, "does not come from a login");
        await Anybody.FailsAsync("POST acl/logout", 403, "ACL not found");

        await workload.OkAsync("POST acl/logout");
        await workload.FailsAsync("PUT kv/k 1", 403, "ACL not found");
    }

    [Fact]
    public async Task A_token_from_a_login_ends_on_the_time_of_the_log()
    {
        var token = (await Anybody.OkAsync(Login(Sign("{}")))).Json;
        var workload = Anybody.WithToken($"{token["SecretID"]}");
        Assert.Equal(TimeSpan.FromMinutes(10), (DateTime)token["ExpirationTime"]! - (DateTime)token["CreateTime"]!);

        _host.Store.TimeJump = TimeSpan.FromMinutes(8);
        await workload.OkAsync("GET acl/token/self");

        _host.Store.TimeJump = TimeSpan.FromMinutes(10);
        await workload.FailsAsync("GET acl/token/self", 403, "ACL not found");
    }

    [Fact]
    public async Task Only_a_valid_JWT_gets_a_token()
    {
        var valid = Sign("{}");
        var parts = valid.Split('.');
        var hmacInput = $"{Encode("""{"alg":"HS256"}""")}.{parts[1]}";
        (string Jwt, string Reason)[] refused =
        [
            (Sign($$"""{"exp":{{Now - 120}}}"""), "has expired"),
            (Sign($$"""{"exp":null,"iat":{{Now - 600}}}"""), "has expired"),
            (Sign("""{"exp":null,"iat":null}"""), "none of the claims"),
            (Sign($$"""{"nbf":{{Now + 120}}}"""), "not valid yet"),
            (Sign("""{"aud":"other"}"""), "audience"),
            (Sign("""{"aud":null}"""), "audience"),
            (Sign("""{"iss":"other"}"""), "issuer"),
            (Sign("""{"iss":null}"""), "issuer"),
            (Sign("""{"name":null}"""), "no binding rule"),
            (Sign("""{"name":"a b"}"""), "invalid service name"),
            (Sign("""{"name":"\u212A"}"""), "invalid service name"),
            (Sign("""{"name":["web"]}"""), "the claim 'name'"),
            (Sign("""{"exp":"soon"}"""), "Login refused"),
            (Sign("{}", OtherKey), "signature"),
            ($"{Encode("""{"alg":"none"}""")}.{parts[1]}.", "signature"),
            ($"{Encode("""{"alg":"none"}""")}.{parts[1]}.{parts[2]}", "signature"),
            ($"{parts[0]}.{parts[1]}.", "signature"),
            ($"{parts[0]}.{Sign("""{"name":"db"}""").Split('.')[1]}.{parts[2]}", "signature"),
            (WithHmac(Encoding.ASCII.GetBytes(Pem)), "signature"),
            (WithHmac(Key.ExportSubjectPublicKeyInfo()), "signature"),
            ("a.b.c.d.e", "signature"),
            ("", "signature"),
        ];

        foreach (var (jwt, reason) in refused)
        {
            await Anybody.FailsAsync(Login(jwt), 403, reason);
        }

        Assert.Equal("[]", (await Root.OkAsync("GET acl/tokens?authmethod=m")).Body);
        await Anybody.FailsAsync($$"""POST acl/login {"Meta":{"a":"{{new string('<', 3000)}}"} }""", 400, "too large");
        await Anybody.OkAsync(Login(valid + @"\n"));
        await Anybody.OkAsync(Login(Sign("""{"exp":null,"aud":["other","consul.io"]}""")));
        await Root.OkAsync(Method("""{"BoundAudiences":null}"""));
        await Anybody.FailsAsync(Login(valid), 403, "audience");
        await Root.OkAsync(Method("""{"JWTSupportedAlgs":["PS256"]}"""));
        await Anybody.FailsAsync(Login(valid), 403, "signature");
        Assert.Empty(_host.Warnings);

        string WithHmac(byte[] secret) =>
            $"{hmacInput}.{Base64UrlEncoder.Encode(HMACSHA256.HashData(secret, Encoding.ASCII.GetBytes(hmacInput)))}";
    }

    [Fact]
    public async Task A_key_for_ECDSA_works_too()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var input = $"{Encode("""{"alg":"ES256"}""")}.{Sign("{}").Split('.')[1]}";
        var signature = key.SignData(Encoding.ASCII.GetBytes(input), HashAlgorithmName.SHA256);
        await Root.OkAsync(
            Method(
                JsonSerializer.Serialize(
                    new { JWTValidationPubKeys = new[] { Pem, key.ExportSubjectPublicKeyInfoPem() } }
                )
            )
        );

        await Anybody.OkAsync(Login($"{input}.{Base64UrlEncoder.Encode(signature)}"));
    }

    [Theory]
    [InlineData("^main$", "main", "main\n")]
    [InlineData("(?m)^main$", "main\n", "mains")]
    [InlineData(@"^\w+$", "prod_1", "pr\u043Ed")]
    [InlineData(@"^[\d.]+$", "1.2", "\u0661")]
    [InlineData(@"^[^\W]\S\D$", "a\u00A0\u0661", "\u043E--")]
    [InlineData("^[[:alpha:]]+$", "abc", ":]")]
    [InlineData(@"^\Q[a.$\E[]$[]\$$", "[a.$]$", "[ab$]$")]
    [InlineData("^(?P<name>a)$", "a", "b")]
    public void A_pattern_matches_what_it_matches_in_Go(string pattern, string match, string other)
    {
        using var request = new TestRequest();
        using var compiled = new GoPattern(pattern, "", request.Account);
        Assert.Equal((true, false), (compiled.IsMatch(match), compiled.IsMatch(other)));
    }

    [Theory]
    [InlineData("value.team matches \"^admin\"")]
    [InlineData("list.groups is not empty")]
    [InlineData("ops in list.groups")]
    public async Task A_missing_claim_satisfies_no_selector(string selector)
    {
        await Root.OkAsync(Rule("policy", "global-management", selector));

        Assert.Null((await Anybody.OkAsync(Login(Sign("{}")))).Json["Policies"]);
        Assert.NotNull(
            (await Anybody.OkAsync(Login(Sign("""{"org":{"team":"admins"},"groups":"ops"}""")))).Json["Policies"]
        );
    }

    [Fact]
    public async Task Invalid_methods_and_rules_are_refused_with_the_reason()
    {
        (string Request, string Reason)[] refused =
        [
            ("""PUT acl/auth-method {"Name":"k","Type":"kubernetes"}""", "Type should be one of: [jwt]"),
            (Method("""{"JWTValidationPubKeys":null}"""), "exactly one of"),
            (Method("""{"JWKSURL":"http://127.0.0.1:1"}"""), "exactly one of"),
            (Method("""{"JWTValidationPubKeys":null,"JWKSURL":"http://127.0.0.1:1"}"""), "error checking JWKSURL"),
            (
                Method(JsonSerializer.Serialize(new { JWTValidationPubKeys = Key.ExportPkcs8PrivateKeyPem() })),
                "public key"
            ),
            (Method("""{"JWTSupportedAlgs":["HS256"]}"""), "RS256"),
            (Method("""{"BoundAudience":"typo"}"""), "BoundAudience"),
            (Method("""{"ClaimMappings":"name"}"""), "ClaimMappings"),
            (Method("""{"OIDCDiscoveryURL":"https://issuer"}"""), "set JWKSURL"),
            (Rule("templated-policy", "x"), "unknown BindType"),
            (Rule("service", "${value.unmapped}"), "ClaimMappings lack"),
            (Rule("service", "${list.groups}"), "invalid BindName"),
            (Rule("service", "x", "claims.x == 1"), "Selector"),
        ];

        foreach (var (request, reason) in refused)
        {
            await Root.FailsAsync(request, 500, reason);
        }

        await Anybody.FailsAsync(Method(), 403, "Permission denied");
        await Anybody.FailsAsync(Rule("service", "x"), 403, "Permission denied");
        await Anybody.FailsAsync("DELETE acl/auth-method/m", 403, "Permission denied");
        await Anybody.FailsAsync("""PUT acl/token?keep-id {"AuthMethod":"m"}""", 403, "Permission denied");
    }

    [Fact]
    public async Task The_deletion_of_a_method_ends_all_its_rules_and_tokens()
    {
        var login = Login(Sign("{}"));
        await Parallel.ForAsync(0, 120, async (_, _) => await Anybody.OkAsync(login));

        await Root.OkAsync("DELETE acl/auth-method/m");

        foreach (var list in (string[])["tokens?authmethod=m", "binding-rules", "auth-methods"])
        {
            Assert.Equal("[]", (await Root.OkAsync($"GET acl/{list}")).Body);
        }

        Assert.Equal(0, _host.Store.View.LeaseCount);
        await Anybody.FailsAsync(login, 403, "auth method \"m\" not found");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_keys_at_a_JWKS_address_are_shared_follow_a_rotation_and_outlast_a_failure()
    {
        var (published, downloads) = (Jwks(Key), 0);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var issuer = builder.Build();
        issuer.Run(http =>
        {
            Interlocked.Increment(ref downloads);
            return http.Response.WriteAsync(published);
        });
        await issuer.StartAsync();
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var config = JsonSerializer.SerializeToElement(
            new { JWKSURL = issuer.Urls.Single(), BoundAudiences = "consul.io" }
        );
        var verifier = new JwtVerifier(JwtSettings.Parse(config), time);
        var (old, rotated) = (Sign("{}"), Sign("{}", OtherKey));

        Assert.All(await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => VerifyAsync(old))), status =>
            Assert.Equal(200, status)
        );
        Assert.Equal((403, 1), (await VerifyAsync(rotated), downloads));

        published = Jwks(Key, OtherKey);
        time.Advance(JwtVerifier.MinKeyAge);
        Assert.Equal((200, 2), (await VerifyAsync(rotated), downloads));

        published = Jwks(OtherKey);
        time.Advance(JwtVerifier.MaxKeyAge);
        Assert.Equal((403, 3), (await VerifyAsync(old), downloads));

        published = "<html>";
        time.Advance(JwtVerifier.MaxKeyAge);
        Assert.Equal((200, 500, 4), (await VerifyAsync(rotated), await VerifyAsync(old), downloads));

        published = Jwks();
        time.Advance(JwtVerifier.MaxKeyAge);
        Assert.Equal((500, 5), (await VerifyAsync(rotated), downloads));

        async Task<int> VerifyAsync(string jwt) =>
            await Record.ExceptionAsync(() => verifier.VerifyAsync(jwt, default)) is { } error
                ? Assert.IsType<ConsulException>(error).Status
                : 200;

        static string Jwks(params RSA[] keys) =>
            JsonSerializer.Serialize(
                new
                {
                    keys = keys.Select(key => key.ExportParameters(false))
                        .Select(key => new
                        {
                            kty = "RSA",
                            n = Base64UrlEncoder.Encode(key.Modulus),
                            e = Base64UrlEncoder.Encode(key.Exponent),
                        }),
                }
            );
    }

    private static string Method(string changes = "{}")
    {
        var config = new JsonObject
        {
            ["JWTValidationPubKeys"] = new JsonArray(Pem),
            ["BoundAudiences"] = new JsonArray("consul.io"),
            ["BoundIssuer"] = "nomad",
            ["ClaimMappings"] = new JsonObject { ["name"] = "service", ["/org/team"] = "team" },
            ["ListClaimMappings"] = new JsonObject { ["groups"] = "groups" },
        };
        var changed = Change(config, changes);
        return $$"""PUT acl/auth-method {"Name":"m","Type":"jwt","MaxTokenTTL":"10m","Config":{{changed}}}""";
    }

    private static string Rule(string bindType, string bindName, string selector = "") =>
        "PUT acl/binding-rule "
        + JsonSerializer.Serialize(
            new
            {
                AuthMethod = "m",
                bindType,
                bindName,
                selector,
            }
        );

    private static string Login(string jwt) => $$"""POST acl/login {"AuthMethod":"m","BearerToken":"{{jwt}}"}""";

    private static string Sign(string changes, RSA? key = null)
    {
        var claims = new JsonObject
        {
            ["iss"] = "nomad",
            ["aud"] = "consul.io",
            ["iat"] = Now,
            ["exp"] = Now + 3600,
            ["name"] = "web",
        };
        var input = $"{Encode("""{"alg":"RS256"}""")}.{Encode(Change(claims, changes))}";
        var signature = (key ?? Key).SignData(
            Encoding.ASCII.GetBytes(input),
            HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1
        );
        return $"{input}.{Base64UrlEncoder.Encode(signature)}";
    }

    /// <summary>Replaces fields, and removes those that are null.</summary>
    private static string Change(JsonObject fields, string changes)
    {
        foreach (var (name, value) in JsonNode.Parse(changes)!.AsObject())
        {
            fields.Remove(name);
            if (value is not null)
            {
                fields[name] = value.DeepClone();
            }
        }

        return fields.ToJsonString();
    }

    private static string Encode(string json) => Base64UrlEncoder.Encode(json);
}
