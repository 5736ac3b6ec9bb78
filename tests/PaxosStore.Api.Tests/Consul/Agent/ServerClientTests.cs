using System.Net;
using System.Net.Security;
using System.Net.Sockets;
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

    [Fact]
    public async Task A_long_query_outlives_each_death_of_its_server()
    {
        using var time = new SkippingTime();
        using var servers = new ServerSelector(CreateOptions("http"), time, _log);
        using var client = new HttpClient(new ServerClient(CreateOptions("http"), servers, new BodyBudget(), time));
        using var listener = new TcpListener(IPAddress.Loopback, _port);
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        listener.Start();

        var query = client.GetStringAsync(new Uri("http://server/v1/kv/k?index=1"), timeout.Token);
        for (var death = 0; death < 2; death++)
        {
            using (await AcceptAsync())
            {
                while (await time.Timers.WaitAsync(TimeSpan.Zero))
                {
                    // These timers belong to the previous outage.
                }

                time.Skip(TimeSpan.FromMinutes(1));
                listener.Stop();
            }

            // The agent sets a timer when it is about to retry.
            await time.Timers.WaitAsync(timeout.Token);
            listener.Start();
        }

        using var last = await AcceptAsync();
        await last.SendAsync("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"u8.ToArray(), timeout.Token);
        Assert.Equal("ok", await query);

        async Task<Socket> AcceptAsync()
        {
            var socket = await listener.AcceptSocketAsync(timeout.Token);
            await socket.ReceiveAsync(new byte[4096], timeout.Token);
            return socket;
        }
    }

    [Fact]
    public async Task Slow_refusals_of_a_server_without_a_leader_are_one_outage()
    {
        using var time = new SkippingTime();
        var attempts = 0;
        await using var server = await StartAsync(
            _ => { },
            http =>
            {
                time.Skip(TimeSpan.FromSeconds(10));
                http.Response.StatusCode = Interlocked.Increment(ref attempts) < 4 ? 500 : 200;
                return http.Response.WriteAsync("No cluster leader");
            }
        );
        using var servers = new ServerSelector(CreateOptions("http"), time, _log);
        using var client = new ServerClient(CreateOptions("http"), servers, new BodyBudget(), time);

        await Assert.ThrowsAsync<HttpRequestException>(() => client.PutAsync("/v1/agent/x", [1], null, default));

        Assert.Equal(2, attempts);
    }

    [Theory]
    [Trait("Suite", "Long")]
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
        using var time = new SkippingTime { Step = TimeSpan.FromSeconds(0.9) };
        using var client = new ServerClient(options, servers, new BodyBudget(), time);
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
    private sealed class SkippingTime : TimeProvider, IDisposable
    {
        private long _ticks;

        public TimeSpan Step { get; init; }

        public SemaphoreSlim Timers { get; } = new(0);

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Interlocked.Add(ref _ticks, Step.Ticks);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Timers.Release();
            return base.CreateTimer(callback, state, dueTime, period);
        }

        public void Dispose() => Timers.Dispose();

        public void Skip(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);
    }
}
