using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>Checks how the agent meets servers that fail.</summary>
public sealed class ServerClientTests
{
    private readonly int _port = FreePorts.One();
    private readonly FakeLogger<ServerSelector> _log = new();

    [Theory]
    [InlineData(false, 4)]
    [InlineData(true, 2)]
    public async Task Each_interruption_of_a_long_query_is_retried_but_a_lasting_outage_is_not(
        bool lacksLeader,
        int expectedAttempts
    )
    {
        var time = new SkippingTime();
        var attempts = 0;
        await using var server = await StartAsync(_ => { }, http =>
        {
            time.Skip(TimeSpan.FromSeconds(10));
            if (Interlocked.Increment(ref attempts) < 4 && !lacksLeader)
            {
                http.Abort();
                return Task.CompletedTask;
            }

            http.Response.StatusCode = lacksLeader ? 500 : 200;
            return http.Response.WriteAsync("No cluster leader");
        });
        var options = CreateOptions("http");
        using var servers = new ServerSelector(options, time, _log);
        using var client = new ServerClient(options, servers, time);

        var failure = await Record.ExceptionAsync(() => client.PutAsync("/v1/agent/x", [1], null, default));

        Assert.Equal((lacksLeader, expectedAttempts), (failure is HttpRequestException, attempts));
    }

    [Theory]
    [InlineData("http", "write https:// in --servers")]
    [InlineData("no authority", "--ca-file must hold")]
    [InlineData("no certificate", "set --cert-file and --key-file")]
    [InlineData("refused certificate", "refused the certificate in --cert-file")]
    [InlineData("cleartext server", "write http:// in --servers")]
    public async Task A_mismatch_of_TLS_names_the_flag_to_change(string mistake, string advice)
    {
        using var authority = new TestAuthority("ca");
        using var certificate = authority.Issue("n1", ["127.0.0.1"]).Load();
        await using var server = await StartAsync(UseTls, _ => Task.CompletedTask);
        var options = CreateOptions(mistake == "http" ? "http" : "https");
        options.Tls.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        if (mistake != "no authority")
        {
            options.Tls.CertificateChainPolicy.CustomTrustStore.Add(authority.Certificate);
        }

        if (mistake == "refused certificate")
        {
            options.Tls.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true);
        }

        using var servers = new ServerSelector(options, TimeProvider.System, _log);
        await servers.StartAsync(default);
        await Poll.UntilAsync("a ping gives advice", () => servers.GetAdvice(servers.Current.Url).Length > 0);
        using var client = new ServerClient(options, servers, new SkippingTime { Step = TimeSpan.FromSeconds(0.9) });
        var failure = await Assert.ThrowsAsync<HttpRequestException>(() =>
            client.PutAsync("/v1/kv/k", [1], null, default)
        );
        await servers.StopAsync(default);

        Assert.Contains(advice, failure.Message, StringComparison.Ordinal);

        void UseTls(ListenOptions port)
        {
            if (mistake != "cleartext server")
            {
                port.UseHttps(certificate, https =>
                {
                    https.ClientCertificateMode = ClientCertificateMode.RequireCertificate;
                    https.ClientCertificateValidation = (_, _, _) => false;
                });
            }
        }
    }

    private AgentOptions CreateOptions(string scheme) =>
        new("app", IPAddress.Loopback, [new Uri($"{scheme}://127.0.0.1:{_port}")]);

    private async Task<WebApplication> StartAsync(Action<ListenOptions> configure, RequestDelegate serve)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, _port, configure));
        var app = builder.Build();
        app.Run(serve);
        await app.StartAsync();
        return app;
    }

    /// <summary>A stopwatch that moves on request, and by a step whenever it is read. Its timers are real.</summary>
    private sealed class SkippingTime : TimeProvider
    {
        private long _ticks;

        public TimeSpan Step { get; init; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Interlocked.Add(ref _ticks, Step.Ticks);

        public void Skip(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);
    }
}
