using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Kv.Auth;
using PaxosStore.Platform.Options;

namespace PaxosStore.Testing;

/// <summary>Consul's API on a real port in front of an in-memory store.</summary>
public sealed class ConsulHost : IAsyncDisposable
{
    /// <summary>A request header that replaces the client's address, to simulate other hosts.</summary>
    public const string SourceHeader = "X-Test-Source";

    private readonly FakeLoggerProvider _log = new();
    private readonly WebApplication _app;

    private ConsulHost(Func<ConsulOptions, ConsulOptions>? configure, bool runsChecks)
    {
        var values = new OptionValues();
        values.Read("name", "n1");
        values.Read("consul-listen-urls", $"{Address}");
        values.Read("consul-dns-port", $"{DnsEndPoint.Port}");
        var options = ConsulOptions.Read(values)! with { RunsChecks = runsChecks };
        options = configure?.Invoke(options) ?? options;
        Store.Members = [new(InMemoryKvStore.Self, "n1", [$"http://{options.Address}:2380"], [], IsNonVoting: false)];

        var common = new CommonOptions { ServedApis = [ClientApi.Etcd, ClientApi.Consul] };
        var builder = TestApis.CreateBuilder(common, new EtcdApiOptions(), Store, _log);
        builder.Services.AddConsulApi(options);
        builder.Logging.SetMinimumLevel(LogLevel.None).AddFilter("PaxosStore", LogLevel.Warning);
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, Address.Port, SharedPort.UseHttp1)
        );
        _app = builder.Build();
        _app.Use(
            (http, next) =>
            {
                var source = http.Request.Headers[SourceHeader].FirstOrDefault();
                http.Connection.RemoteIpAddress = source is null ? IPAddress.Loopback : IPAddress.Parse(source);
                return next(http);
            }
        );
        _app.UseBrowserPolicy(hosts: []);
        _app.MapConsulApi();
        _app.MapEtcdApi();
    }

    /// <summary>The services of the API.</summary>
    public IServiceProvider Services => _app.Services;

    /// <summary>The store behind the API.</summary>
    public InMemoryKvStore Store { get; } = new();

    /// <summary>The URL of the HTTP API.</summary>
    public Uri Address { get; } = new($"http://127.0.0.1:{FreePorts.One()}");

    /// <summary>The address of the DNS server.</summary>
    public IPEndPoint DnsEndPoint { get; } = new(IPAddress.Loopback, FreePorts.One());

    /// <summary>The warnings and errors that the API has logged.</summary>
    public IReadOnlyList<string> Warnings => _log.Lines();

    /// <summary>Starts a server.</summary>
    public static async Task<ConsulHost> StartAsync(
        Func<ConsulOptions, ConsulOptions>? configure = null,
        bool runsChecks = false
    )
    {
        var host = new ConsulHost(configure, runsChecks);
        await host._app.StartAsync();
        return host;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
        Store.Dispose();
        _log.Dispose();
    }
}
