using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd.Auth;

/// <summary>
/// The common name of a verified client certificate identifies the user, unless the call has a token.
/// </summary>
public sealed class CertificateTests
{
    [Theory]
    [InlineData("CN=cn", "+")]
    [InlineData("O=somebody, CN=cn", "+")]
    [InlineData("CN=stranger", "etcdserver: permission denied")]
    [InlineData("O=cn", "etcdserver: user name is empty")]
    [InlineData("CN=cn, CN=cn", "etcdserver: user name is empty")]
    [InlineData(null, "etcdserver: user name is empty")]
    public async Task The_common_name_is_the_user(string? subject, string expected)
    {
        using var certificate = subject is null ? null : Certificate(subject);
        await using var api = await OpenAsync(certificate);
        var call = api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") });
        if (expected == "+")
        {
            Assert.Empty((await call).Kvs);
        }
        else
        {
            Assert.Equal(expected, (await Assert.ThrowsAsync<RpcException>(async () => await call)).Status.Detail);
        }
    }

    [Fact]
    public async Task A_token_takes_precedence_over_a_certificate()
    {
        using var certificate = Certificate("CN=cn");
        await using var api = await OpenAsync(certificate);
        var bad = api.Client.Kv.RangeAsync(
            new RangeRequest { Key = Bytes("k") },
            new Metadata { { "token", "ABCDEFGHIJKLMNOP.1" } }
        );
        await AssertRpcErrorAsync(StatusCode.Unauthenticated, "etcdserver: invalid auth token", bad);
        var root = (
            await api.Client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "p" })
        ).Token;
        await api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("x") }, new Metadata { { "token", root } });
        await AssertRpcErrorAsync(
            StatusCode.PermissionDenied,
            "etcdserver: permission denied",
            api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("x") })
        );
    }

    [Theory]
    [InlineData("CN=cn", "lease/keepalive", true)]
    [InlineData("CN=stranger", "lease/keepalive", false)]
    [InlineData(null, "lease/keepalive", false)]
    [InlineData("CN=cn", "lease/timetolive", false)]
    public async Task Only_a_keep_alive_of_the_gateway_falls_back_from_an_ended_token_to_the_certificate(
        string? subject,
        string path,
        bool isServed
    )
    {
        using var certificate = subject is null ? null : Certificate(subject);
        await using var api = await OpenAsync(certificate);
        await api.Store.ExecuteAsync(new LeaseGrantCommand(7, 60) { Caller = Caller.Member }, default);
        using var client = new HttpClient();
        client.DefaultRequestHeaders.Add("Authorization", "ABCDEFGHIJKLMNOP.1");
        using var lease = new StringContent("""{"ID":7}""");

        using var answer = await client.PostAsync(new Uri($"{api.Endpoint}/v3/{path}"), lease);

        var expected = isServed ? "\"TTL\":\"60\"" : "invalid auth token";
        Assert.Contains(expected, await answer.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    /// <summary>The gateway refuses a caller without a user with 400, as etcd does.</summary>
    [Theory]
    [InlineData("CN=cn", null, null, 200, 404)]
    [InlineData("CN=stranger", null, null, 403, 403)]
    [InlineData("CN=cn", "Authorization", "Basic cm9vdDp3cm9uZw==", 401, 401)]
    [InlineData("CN=cn", "X-Forwarded-For", "10.0.0.9", 400, 401)]
    [InlineData("CN=cn", "Forwarded", "for=10.0.0.9", 400, 401)]
    [InlineData("CN=cn", "Via", "1.1 proxy", 400, 401)]
    public async Task A_certificate_signs_in_on_the_gateway_and_the_facade_unless_it_belongs_to_a_proxy(
        string subject,
        string? header,
        string? value,
        int gateway,
        int facade
    )
    {
        using var certificate = Certificate(subject);
        await using var api = await OpenAsync(certificate);
        using var client = new FacadeClient();
        (string, string)[] headers = header is null ? [] : [(header, value!)];

        var range = """{"key":"aw=="}"""u8.ToArray();
        Assert.Equal(gateway, (await client.SendAsync("POST", $"{api.Endpoint}/v3/kv/range", range, headers)).Status);
        Assert.Equal(facade, (await client.SendAsync("GET", $"{api.Endpoint}/kv/k", body: null, headers)).Status);
    }

    /// <summary>
    /// With <c>--cors</c> such a request passes the browser policy, and must not have the browser's rights.
    /// </summary>
    [Theory]
    [InlineData("https://member:2379", "cn")]
    [InlineData("https://other.example", null)]
    public void A_page_of_another_site_cannot_use_the_certificate_of_the_browser(string origin, string? user)
    {
        using var certificate = Certificate("CN=cn");
        var http = new DefaultHttpContext { Connection = { ClientCertificate = certificate } };
        http.Features.Set(new CertificateSignIn());
        http.Request.Headers.Host = "member:2379";
        http.Request.Headers.Origin = origin;

        Assert.Equal(user, Credentials.Of(http).CertifiedUser);
    }

    private static X509Certificate2 Certificate(string subject)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = TimeProvider.System.GetUtcNow();
        return new CertificateRequest(subject, key, HashAlgorithmName.SHA256).CreateSelfSigned(now, now.AddHours(1));
    }

    private static async Task<ApiHost> OpenAsync(X509Certificate2? certificate)
    {
        var api = await ApiHost.StartAsync(before: context =>
        {
            context.Connection.ClientCertificate = certificate;
            context.Features.Set(new CertificateSignIn());
        });
        var auth = api.Client.Auth;
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "p" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await auth.UserAddAsync(
            new AuthUserAddRequest
            {
                Name = "cn",
                Options = new Authpb.UserAddOptions { NoPassword = true },
            }
        );
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "r" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "cn", Role = "r" });
        await api.Store.ExecuteAsync(
            new RoleGrantCommand("r", new Permission(Access.Read, KeyRange.SingleKey("k"u8.ToArray()))),
            default
        );
        await auth.AuthEnableAsync(new AuthEnableRequest());
        return api;
    }
}
