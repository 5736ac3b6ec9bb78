using System.Net;
using System.Net.Http.Headers;
using System.Security.Claims;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Embedded;
using PaxosStore.Testing;
using static System.Net.HttpStatusCode;
using static System.StringComparison;

namespace PaxosStore.Client.Tests;

/// <summary>
/// Tests <c>MapPaxosStore</c> with a real member, in an application with TLS and a sign-in of its own. The tables of
/// mappings and of middleware are in <c>Api.Tests</c>.
/// </summary>
public sealed class MappedFacadeTests : IAsyncLifetime, IDisposable
{
    private const string Ticket = "Bearer ticket-of-the-application";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("mapped-");
    private readonly X509Certificate2 _certificate = CreateCertificate();
    private readonly string _clientUrl = FreeUrl();
    private WebApplication _app = null!;
    private HttpClient _http = null!;

    private PaxosStoreClient Store => _app.Services.GetRequiredService<PaxosStoreClient>();

    public async Task InitializeAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, port => port.UseHttps(_certificate))
        );
        builder.Services.AddRouting().AddAuthorization().AddAuthentication().AddBearerToken();
        builder.Services.AddPaxosStore(member =>
        {
            member.DataDirectory = Path.Combine(_directory.FullName, "member");
            member.ListenClientUrl = _clientUrl;
            member.Members[member.Name] = $"http://127.0.0.1:{FreePorts.One()}";
            member.User = "root";
        });
        _app = builder.Build();
        _app.UsePathBase("/base").UseRouting().UseAuthentication();
        _app.Use(
            (http, next) =>
            {
                if (http.Request.Headers.Authorization == Ticket)
                {
                    http.User = new ClaimsPrincipal(new ClaimsIdentity([new Claim("sub", "customer-7")], "ticket"));
                }

                if (http.Request.Headers.ContainsKey("Remote"))
                {
                    http.Connection.RemoteIpAddress = IPAddress.Parse("192.0.2.1");
                }

                return next(http);
            }
        );
        _app.UseAuthorization();
        _app.MapPaxosStore(keyPrefix: "").AllowAnonymous();
        _app.MapGroup("/api/{version}").MapPaxosStore("/store", keyPrefix: "a/").RequireAuthorization();
        _app.MapPaxosStore("/reading", keyPrefix: "s", readOnly: true).AllowAnonymous();
        _app.MapPaxosStore("/as-web", user: "web").RequireAuthorization();
        _app.MapPaxosStore("/users");
        await _app.StartAsync();
        await Store.PutAsync("secret", "s");
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => _certificate.Equals(shown);
        _http = new HttpClient(handler);
    }

    public async Task DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    public void Dispose()
    {
        _http.Dispose();
        _certificate.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task The_facade_serves_keys_below_any_prefix_and_its_watches_end_with_the_host()
    {
        foreach (var prefix in (string[])["", "/base", "/api/v1/store", "/base/api/v2/store"])
        {
            using var put = await SendAsync("PUT", $"{prefix}/kv/a/../b%252F", prefix, ("Authorization", Ticket));
            using var got = await SendAsync("GET", $"{prefix}/kv/a/../b%252F", null, ("Authorization", Ticket));
            Assert.Equal(prefix, await Store.GetStringAsync("a/../b%2F"));
            Assert.Equal(prefix, await got.Content.ReadAsStringAsync());
            Assert.Equal(put.Headers.ETag, got.Headers.ETag);
            Assert.Equal(OK, await StatusAsync("GET", $"{prefix}/openapi.json", ("Authorization", Ticket)));
        }

        Assert.Equal(PreconditionFailed, await StatusAsync("PUT", "/kv/secret", ("If-None-Match", "*")));
        Assert.Equal(OK, await StatusAsync("HEAD", "/kv/secret"));
        Assert.Equal(NotFound, await StatusAsync("GET", "/v3/kv/range"));
        Assert.Equal(BadRequest, await StatusAsync("GET", "/reading/x/../kv/secret"));

        using var watch = await SendAsync("GET", "/watch?key=job", null);
        using var events = new StreamReader(await watch.Content.ReadAsStreamAsync());
        await Store.PutAsync("job", "started");
        while (await events.ReadLineAsync().WaitAsync(Limit) is var line && !line!.Contains("started", Ordinal)) { }

        Assert.True((await SendAsync("DELETE", "/kv/job", null)).IsSuccessStatusCode);
        Assert.Null(await Store.GetAsync("job"));
        await _app.StopAsync().WaitAsync(TimeSpan.FromSeconds(20));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_history_names_the_caller_of_the_application_and_its_address(bool hasUsers)
    {
        if (hasUsers)
        {
            await EnableUsersAsync();
        }

        using var put = await SendAsync("PUT", "/api/v1/store/kv/a/b", "v", ("Authorization", Ticket), ("Remote", "1"));

        Assert.Equal(NoContent, put.StatusCode);
        using var member = new EtcdClient(_clientUrl);
        Grpc.Core.Metadata root = hasUsers
            ? [new("token", (await member.Auth.AuthenticateAsync(new() { Name = "root", Password = "pw" })).Token)]
            : [];
        var history = await member.History.VersionsAsync(
            new()
            {
                Selection = new() { Name = Google.Protobuf.ByteString.CopyFromUtf8("a/b") },
                Limit = 1,
            },
            root
        );
        var author = Assert.Single(history.Versions).Stamp.Author;
        Assert.Equal(("customer-7", "192.0.2.1"), (author.User, author.Address));
    }

    [Fact]
    public async Task The_routes_serve_only_what_they_name()
    {
        var ticket = ("Authorization", Ticket);
        var root = ("Authorization", $"Basic {Convert.ToBase64String("root:pw"u8)}");
        Assert.Equal(Forbidden, await StatusAsync("GET", "/users/kv/secret"));
        Assert.Equal(Forbidden, await StatusAsync("GET", "/as-web/kv/secret", ticket));
        Assert.Equal(Unauthorized, await StatusAsync("GET", "/api/v1/store/kv/a/b"));
        Assert.Equal(Forbidden, await StatusAsync("GET", "/api/v1/store/kv/secret", ticket));
        Assert.Equal(OK, await StatusAsync("GET", "/reading/kv/secret"));
        Assert.Equal(Forbidden, await StatusAsync("DELETE", "/reading/kv/secret"));

        await EnableUsersAsync();

        Assert.Equal(Unauthorized, await StatusAsync("GET", "/users/kv/secret"));
        Assert.Equal(OK, await StatusAsync("GET", "/users/kv/secret", root));
        Assert.Equal(Forbidden, await StatusAsync("GET", "/api/v1/store/kv/secret", ticket));
        Assert.Equal(OK, await StatusAsync("GET", "/reading/kv/secret"));
        Assert.Equal(Forbidden, await StatusAsync("GET", "/as-web/kv/secret", ticket));
        await Store.Auth.GrantRoleAsync("web", "root");
        Assert.Equal(OK, await StatusAsync("GET", "/as-web/kv/secret", ticket));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_waits_for_its_majority_is_unavailable()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        builder
            .Services.AddRouting()
            .AddPaxosStore(member =>
            {
                member.DataDirectory = Path.Combine(_directory.FullName, "waiting");
                member.Members[member.Name] = FreeUrl();
                member.Members["absent"] = FreeUrl();
            });
        await using var app = builder.Build();
        app.MapPaxosStore("/users");
        app.MapPaxosStore("/open", keyPrefix: "").AllowAnonymous();
        await app.StartAsync();

        var replies = await Task.WhenAll(
            _http.GetAsync(new Uri($"{app.Urls.Single()}/users/kv/a")),
            _http.DeleteAsync(new Uri($"{app.Urls.Single()}/open/kv/a"))
        );

        Assert.All(replies, reply => Assert.Equal(ServiceUnavailable, reply.StatusCode));
        await app.StopAsync();
    }

    private async Task EnableUsersAsync()
    {
        await Store.Auth.AddUserAsync("root", "pw");
        await Store.Auth.GrantRoleAsync("root", "root");
        await Store.Auth.AddUserAsync("web", "pw");
        await Store.Auth.EnableAsync();
    }

    private static X509Certificate2 CreateCertificate()
    {
        using var key = ECDsa.Create();
        var now = DateTimeOffset.UtcNow;
        var request = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256);
        using var created = request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));

        // Windows can't serve TLS with a key that exists only in memory.
        return X509CertificateLoader.LoadPkcs12(created.Export(X509ContentType.Pkcs12), password: null);
    }

    private async Task<HttpStatusCode> StatusAsync(string method, string target, params (string, string)[] headers)
    {
        using var reply = await SendAsync(method, target, body: null, headers);
        return reply.StatusCode;
    }

    private async Task<HttpResponseMessage> SendAsync(
        string method,
        string target,
        string? body,
        params (string Name, string Value)[] headers
    )
    {
        var verbatim = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        using var request = new HttpRequestMessage(
            new HttpMethod(method),
            new Uri(_app.Urls.Single() + target, verbatim)
        );
        request.Content = body is null ? null : new StringContent(body, new MediaTypeHeaderValue("text/plain"));
        Array.ForEach(headers, header => request.Headers.TryAddWithoutValidation(header.Name, header.Value));
        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    }
}
