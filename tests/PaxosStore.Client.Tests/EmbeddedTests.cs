using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Embedded;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

public sealed class EmbeddedTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("embedded-");
    private readonly LogCounter _log = new();

    public void Dispose()
    {
        _log.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Three_hosts_form_a_store_and_a_removed_member_stops_its_host()
    {
        var endpoint = FreeUrl();
        string[] members =
        [
            $"Members:a={FreeUrl()}",
            $"Members:b={FreeUrl()}",
            $"Members:c={FreeUrl()}",
            "Settings:request-timeout=60s",
        ];
        using var a = Configure("a", [.. members, $"ListenClientUrl={endpoint}"]).Build();
        using var b = Configure("b", members).Build();
        using var c = Configure("c", members).Build();
        IHost[] hosts = [a, b, c];
        foreach (var host in hosts)
        {
            await host.StartAsync();
        }

        await Task.WhenAll(hosts.Select(host => host.Services.GetRequiredService<EmbeddedMember>().Ready))
            .WaitAsync(Limit);
        await Store(c).PutAsync("k", "v");
        using var admin = new PaxosStoreClient(endpoint);
        var removed = (await admin.Members.ListAsync()).Single(member => member.Name == "c");
        Assert.Empty(removed.ClientUrls);

        // The leader refuses a removal until it has heard from the remaining members.
        await UntilAsync(async () =>
        {
            await Task.WhenAny(admin.Members.RemoveAsync(removed.Id));
            return (await admin.Members.ListAsync()).Count == 2;
        });

        await CanceledAsync(c.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping);
        Assert.Contains(
            "removed",
            await c.Services.GetRequiredService<EmbeddedMember>().Failed,
            StringComparison.Ordinal
        );
        Assert.Contains(_log.Lines, line => line.Contains("member has failed", StringComparison.Ordinal));
        await Assert.ThrowsAsync<ObjectDisposedException>(() => Store(c).GetAsync("k"));
        Assert.Equal("v", await Store(b).GetStringAsync("k"));
    }

    [Fact]
    public async Task The_member_outlives_other_services_and_keeps_its_data()
    {
        var peer = $"ListenPeerUrl={FreeUrl()}";
        var builder = Configure("a", peer);
        builder.Services.Insert(0, ServiceDescriptor.Singleton<IHostedService, LifecycleRecorder>());
        using (var first = builder.Build())
        {
            await first.StartAsync();
            await first.StopAsync();
        }

        using var second = Configure("a", peer).Build();
        await second.StartAsync();
        var entry = await Store(second).GetAsync("service");
        Assert.Equal(("stopped", 2), (entry!.Value.ToString(), entry.Version));
    }

    [Fact]
    public async Task The_hosts_thread_pool_and_log_filters_stay_as_they_were()
    {
        ThreadPool.GetMinThreads(out var minBefore, out _);
        ThreadPool.GetMaxThreads(out var maxBefore, out _);
        using var host = Configure("a", $"ListenPeerUrl={FreeUrl()}", $"ListenClientUrl={FreeUrl()}").Build();
        await host.StartAsync();
        await Store(host).PutAsync("k", "v");

        ThreadPool.GetMinThreads(out var min, out _);
        ThreadPool.GetMaxThreads(out var max, out _);
        Assert.Equal((minBefore, maxBefore), (min, max));
        Assert.Empty(host.Services.GetRequiredService<IOptions<LoggerFilterOptions>>().Value.Rules);
        Assert.Same(_log, Assert.Single(host.Services.GetServices<ILoggerProvider>()));
    }

    [Theory]
    [InlineData("Membres:a=http://127.0.0.1:1", "Membres")]
    [InlineData("Members:b=http://127.0.0.1:1", "no entry for 'a'")]
    [InlineData("Members:a=http://node1:1", "ListenPeerUrl")]
    [InlineData("Settings:qouta=1", "quota-backend-bytes")]
    [InlineData("Settings:ELECTION_TIMEOUT=soon", "soon")]
    [InlineData("ListenClientUrl=https://127.0.0.1:1", "TLS")]
    public async Task A_bad_option_stops_the_start_before_any_file_is_written(string option, string hint)
    {
        using var host = Configure("a", option).Build();
        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());
        Assert.Contains(hint, error.Message, StringComparison.Ordinal);
        Assert.Empty(_directory.GetFileSystemInfos());
    }

    [Fact]
    public async Task A_temporary_store_leaves_nothing_behind()
    {
        string? directory = null;
        await using (await StartStoreAsync(options => directory = options.DataDirectory))
        {
            Assert.True(Directory.Exists(directory));
        }

        Assert.False(Directory.Exists(directory));
    }

    private static IPaxosStoreClient Store(IHost host) => host.Services.GetRequiredService<IPaxosStoreClient>();

    private HostApplicationBuilder Configure(string name, params string[] options)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        string[] all = [$"Name={name}", $"DataDirectory={Path.Combine(_directory.FullName, name)}", .. options];
        builder.Configuration.AddCommandLine([.. all.Select(option => "PaxosStore:" + option)]);
        builder.Logging.AddProvider(_log);
        builder.Services.AddPaxosStore();
        return builder;
    }

    private sealed class LifecycleRecorder(IPaxosStoreClient store) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) =>
            store.PutAsync("service", "started", cancellationToken);

        public Task StopAsync(CancellationToken cancellationToken) =>
            store.PutAsync("service", "stopped", cancellationToken);
    }
}
