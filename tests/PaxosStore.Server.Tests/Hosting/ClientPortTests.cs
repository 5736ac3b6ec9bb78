using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api;
using PaxosStore.Client;
using PaxosStore.Server.Hosting;
using PaxosStore.Testing;

namespace PaxosStore.Server.Tests;

/// <summary>TLS and access control between a client's socket and the API.</summary>
public sealed class ClientPortTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-ports-").FullName;
    private readonly TestAuthority _authority = new("authority");
    private readonly FakeLoggerProvider _log = FakeLogs.Warnings();

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("1.1")]
    [InlineData("2.0")]
    public async Task The_client_certificate_is_available_to_the_API(string version)
    {
        await using var host = await StartAsync(Https(), "--client-cert-auth", $"--trusted-ca-file={At("ca.crt")}");
        using var alice = Exportable(_authority.Issue("alice", server: false));
        using var client = Client(alice);

        using var request = new HttpRequestMessage(HttpMethod.Get, host.Url)
        {
            Version = Version.Parse(version),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

        var reply = await client.SendAsync(request);

        Assert.Equal("CN=alice", await reply.Content.ReadAsStringAsync());
        Assert.Equal(Version.Parse(version), reply.Version);
    }

    [Theory]
    [InlineData("true", "root")]
    [InlineData("false", "nobody")]
    public async Task A_certificate_names_a_user_only_with_client_cert_auth(string flag, string user)
    {
        await using var host = await StartAsync(
            Https(),
            $"--client-cert-auth={flag}",
            $"--trusted-ca-file={At("ca.crt")}"
        );
        using var root = Exportable(_authority.Issue("root", server: false));
        using var client = Client(root);

        Assert.Equal(user, await client.GetStringAsync(new Uri(new Uri(host.Url), "/user")));
    }

    [Fact]
    public async Task A_non_HTTP_protocol_gets_the_same_TLS_handling_as_HTTP()
    {
        await using var host = await StartAsync(Https(), $"--trusted-ca-file={At("ca.crt")}");
        using var alice = Exportable(_authority.Issue("alice", server: false));
        using var tcp = new System.Net.Sockets.TcpClient("127.0.0.1", host.OwnProtocolPort);
        await using var tls = new SslStream(tcp.GetStream());

        // The client offers HTTP, and the server does not choose it.
        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = "127.0.0.1",
                CertificateChainPolicy = Trusting(),
                ClientCertificates = [alice],
                ApplicationProtocols = [SslApplicationProtocol.Http2],
            }
        );
        await tls.WriteAsync("who am I?"u8.ToArray());
        using var reader = new StreamReader(tls);

        Assert.Equal("who am I? CN=alice", await reader.ReadToEndAsync());
        Assert.True(tls.NegotiatedApplicationProtocol.Protocol.IsEmpty);
    }

    [Fact]
    public async Task A_client_with_a_missing_or_untrusted_certificate_gets_no_response()
    {
        await using var host = await StartAsync(Https(), $"--trusted-ca-file={At("ca.crt")}");
        using var stranger = new TestAuthority("stranger");
        using var mallory = Exportable(stranger.Issue("mallory"));
        foreach (var shown in (X509Certificate2?[])[null, mallory])
        {
            using var client = Client(shown);
            await Assert.ThrowsAsync<HttpRequestException>(() => client.GetAsync(host.Url));
        }
    }

    [Fact]
    public async Task A_client_that_sends_an_intermediate_can_connect_again()
    {
        await using var host = await StartAsync(Https(), $"--trusted-ca-file={At("ca.crt")}");
        using var between = new TestAuthority("between", _authority);
        between.Issue("alice").Write(_directory, "alice");
        var files = new PaxosStoreClientOptions
        {
            CaFile = At("ca.crt"),
            CertificateFile = At("alice.crt"),
            KeyFile = At("alice.key"),
        };
        using var handler = new SocketsHttpHandler { SslOptions = files.CreateSslOptions() };
        using var client = new HttpClient(handler) { DefaultRequestHeaders = { ConnectionClose = true } };

        // .NET resumes a session only with a server that has a name.
        var url = new UriBuilder(host.Url) { Host = "localhost" }.Uri;
        for (var connection = 0; connection < 3; connection++)
        {
            Assert.Equal("CN=alice", await client.GetStringAsync(url));
        }
    }

    [Fact]
    public async Task The_server_presents_intermediate_certificates()
    {
        using var between = new TestAuthority("between", _authority);
        between.Issue("server").Write(_directory, "server");
        await using var host = await StartAsync("https");
        using var client = Client(null);

        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
    }

    [Fact]
    public async Task No_client_certificate_is_requested_without_a_trusted_CA()
    {
        await using var host = await StartAsync(Https());
        using var client = Client(null);

        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
    }

    [Fact]
    public async Task TLS_versions_below_the_configured_minimum_are_rejected()
    {
        await using var host = await StartAsync(Https(), "--tls-min-version=TLS1.3");
        using var newer = Client(null);
        using var older = Client(null, SslProtocols.Tls12);

        Assert.Equal("nobody", await newer.GetStringAsync(host.Url));
        await Assert.ThrowsAsync<HttpRequestException>(() => older.GetAsync(host.Url));
    }

    [Fact]
    public async Task Only_the_configured_cipher_suites_are_used()
    {
        await using var host = await StartAsync(
            Https(),
            "--tls-max-version=TLS1.2",
            "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
        );
        using var tcp = new System.Net.Sockets.TcpClient("127.0.0.1", new Uri(host.Url).Port);
        await using var tls = new SslStream(tcp.GetStream());

        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions { TargetHost = "127.0.0.1", CertificateChainPolicy = Trusting() }
        );

        Assert.Equal(
            (SslProtocols.Tls12, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
            (tls.SslProtocol, tls.NegotiatedCipherSuite)
        );
    }

    /// <summary>
    /// The .NET TLS stack throws an unexpected exception for a ClientHello that is truncated inside its extensions
    /// length.
    /// </summary>
    [Fact]
    public async Task A_malformed_ClientHello_logs_a_warning_and_closes_only_that_connection()
    {
        byte[] greeting = [0x16, 3, 1, 0, 46, 1, 0, 0, 42, 3, 3, .. new byte[32], 0, 0, 2, 0x13, 1, 1, 0, 0];
        await using var host = await StartAsync(Https());
        for (var again = 0; again < 3; again++)
        {
            using var tcp = new System.Net.Sockets.TcpClient("127.0.0.1", new Uri(host.Url).Port);
            await tcp.GetStream().WriteAsync(greeting);
            Assert.Equal(0, await tcp.GetStream().ReadAsync(new byte[100]));
        }

        using var client = Client(null);
        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
        Assert.StartsWith(
            "Warning: a TLS handshake on a client port failed from=127.0.0.1:",
            Assert.Single(_log.Lines()),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_client_can_trust_a_generated_certificate_through_its_file()
    {
        await using var host = await StartAsync("https", "--auto-tls", $"--data-dir={_directory}");
        using var made = X509CertificateLoader.LoadCertificateFromFile(
            Path.Combine(_directory, "fixtures", "client", "cert.pem")
        );
        using var client = Client(null, authority: made);

        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
    }

    [Fact]
    public async Task A_plaintext_request_for_an_unknown_host_is_rejected()
    {
        await using var host = await StartAsync("http", "--host-whitelist=127.0.0.1,n1.example");
        using var client = new HttpClient();

        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
        Assert.Equal(HttpStatusCode.OK, (await client.SendAsync(Asking(host.Url, "n1.example"))).StatusCode);
        var refused = await client.SendAsync(Asking(host.Url, "evil.example"));
        Assert.Equal(HttpStatusCode.MisdirectedRequest, refused.StatusCode);
        Assert.Contains("CVE-2018-5702", await refused.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_health_check_cannot_send_a_member_more_than_a_GET()
    {
        await using var host = await StartAsync("http");
        using var client = new HttpClient();
        client.DefaultRequestHeaders.Add("X-PaxosStore-Member", "n1");

        Assert.Equal("nobody", await client.GetStringAsync(host.Url));
        Assert.Equal(HttpStatusCode.Forbidden, (await client.PostAsync(host.Url, content: null)).StatusCode);
    }

    [Fact]
    public async Task CORS_allows_the_configured_origins()
    {
        await using var host = await StartAsync("http", "--cors=https://a.example");
        using var client = new HttpClient();

        Assert.Equal(["https://a.example"], await OriginsAsync(client, host.Url, HttpMethod.Get, "https://a.example"));
        using var foreign = new HttpRequestMessage(HttpMethod.Get, host.Url);
        foreign.Headers.Add("Origin", "https://b.example");
        Assert.Equal(HttpStatusCode.Forbidden, (await client.SendAsync(foreign)).StatusCode);
        Assert.Equal(
            ["https://a.example"],
            await OriginsAsync(client, host.Url, HttpMethod.Options, "https://a.example")
        );
    }

    [Fact]
    public async Task The_metrics_port_serves_metrics_and_health_and_nothing_else()
    {
        var port = FreePorts.One();
        await using var host = await StartAsync("http", $"--listen-metrics-urls=http://127.0.0.1:{port}");
        using var client = new HttpClient();

        foreach (var path in (string[])["metrics", "health", "readyz/serializable_read", "version"])
        {
            Assert.Equal("nobody", await client.GetStringAsync($"http://127.0.0.1:{port}/{path}"));
        }

        using var other = await client.GetAsync($"http://127.0.0.1:{port}/v3/kv/range");
        Assert.Equal(HttpStatusCode.NotFound, other.StatusCode);
    }

    private static HttpRequestMessage Asking(string url, string host) =>
        new(HttpMethod.Get, url) { Headers = { Host = host } };

    private static async Task<string[]> OriginsAsync(HttpClient client, string url, HttpMethod method, string origin)
    {
        using var request = new HttpRequestMessage(method, url) { Headers = { { "Origin", origin } } };
        using var reply = await client.SendAsync(request);
        Assert.Equal(HttpStatusCode.OK, reply.StatusCode);
        return reply.Headers.TryGetValues("Access-Control-Allow-Origin", out var values) ? [.. values] : [];
    }

    private string Https()
    {
        _authority.Issue("server").Write(_directory, "server");
        File.WriteAllText(At("ca.crt"), _authority.Pem);
        return "https";
    }

    private string At(string name) => Path.Combine(_directory, name);

    private async Task<Host> StartAsync(string scheme, params string[] flags)
    {
        var url = $"{scheme}://127.0.0.1:{FreePorts.One()}";
        string[] files =
            scheme == "https" && !flags.Contains("--auto-tls")
                ? [$"--cert-file={At("server.crt")}", $"--key-file={At("server.key")}"]
                : [];
        var options = TestOptions.From([$"--listen-client-urls={url}", .. files, .. flags]);
        var tls = ServerApp.CreateCertificates(options, _log.CreateLogger("tls"), TimeProvider.System);
        tls.Open();
        var ownProtocolPort = FreePorts.One();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Logging.AddProvider(_log);
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(kestrel =>
            {
                foreach (var secure in CrossChecks.GetTlsUrls(options))
                {
                    kestrel.Listen(DualStack.GetListenAddress(secure), secure.Port, tls.Use);
                }

                if (scheme == "https")
                {
                    kestrel.Listen(IPAddress.Loopback, ownProtocolPort, port =>
                    {
                        port.Protocols = HttpProtocols.None;
                        tls.Use(port);
                        port.Run(EchoAsync);
                    });
                }

                var plain = options
                    .Member.ListenClientUrls.Concat(options.Get(OptionKeys.ListenMetricsUrls))
                    .Where(u => u.Scheme == "http");
                foreach (var port in plain.Select(u => u.Port))
                {
                    kestrel.Listen(IPAddress.Loopback, port);
                }
            });
        var app = builder.Build();
        HttpAccessControl.Use(app, options);
        app.Map("/user", (IApplicationBuilder user) =>
            user.Run(context => context.Response.WriteAsync(Credentials.Of(context).CertifiedUser ?? "nobody"))
        );
        app.Run(context => context.Response.WriteAsync(context.Connection.ClientCertificate?.Subject ?? "nobody"));
        await app.StartAsync();
        return new Host(app, url, ownProtocolPort);
    }

    /// <summary>
    /// A protocol other than HTTP: answers with the received text and the subject of the client's certificate.
    /// </summary>
    private static async Task EchoAsync(ConnectionContext connection)
    {
        var received = await connection.Transport.Input.ReadAsync();
        var answer =
            $"{Encoding.ASCII.GetString(received.Buffer)} "
            + $"{connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate?.Subject}";
        connection.Transport.Input.AdvanceTo(received.Buffer.End);
        await connection.Transport.Output.WriteAsync(Encoding.ASCII.GetBytes(answer));
    }

    private HttpClient Client(
        X509Certificate2? shown,
        SslProtocols protocols = SslProtocols.None,
        X509Certificate2? authority = null
    )
    {
        var handler = new SocketsHttpHandler
        {
            SslOptions = { CertificateChainPolicy = Trusting(authority), EnabledSslProtocols = protocols },
        };
        if (shown is not null)
        {
            handler.SslOptions.ClientCertificates = [shown];
        }

        return new HttpClient(handler);
    }

    private X509ChainPolicy Trusting(X509Certificate2? authority = null)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.Add(authority ?? _authority.Certificate);
        return policy;
    }

    private static X509Certificate2 Exportable(TestIdentity identity)
    {
        using var certificate = identity.Load();
        return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null);
    }

    private sealed class Host(WebApplication app, string url, int ownProtocolPort) : IAsyncDisposable
    {
        public string Url => url;

        public int OwnProtocolPort => ownProtocolPort;

        public ValueTask DisposeAsync() => app.DisposeAsync();
    }
}
