using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>Runs a server, and on request an agent for the node "app" with a directory of definitions.</summary>
public abstract class AgentTestBase : IAsyncLifetime
{
    internal const string Register = ConsulTestBase.Register;

    private readonly IPEndPoint _httpEndPoint = new(IPAddress.Loopback, FreePorts.One());
    private WebApplication? _agent;

    internal ConsulHost Host { get; private set; } = null!;

    internal ConsulClient Server => new(Host.Address);

    internal string Files { get; } = Directory.CreateTempSubdirectory("consul.d-").FullName;

    internal string Data => Path.Combine(Files, "data");

    internal bool IsStopping => _agent!.Lifetime.ApplicationStopping.IsCancellationRequested;

    internal AgentOptions Options => _agent!.Services.GetRequiredService<AgentOptions>();

    internal Uri SelectedServer => _agent!.Services.GetRequiredService<ServerSelector>().Current.Url;

    internal T Get<T>()
        where T : notnull => _agent!.Services.GetRequiredService<T>();

    public async Task InitializeAsync() => Host = await ConsulHost.StartAsync(runsChecks: true);

    public async Task DisposeAsync()
    {
        await StopAgentAsync();
        await Host.DisposeAsync();
        Directory.Delete(Files, recursive: true);
    }

    internal async Task<ConsulClient> StartAgentAsync(
        string token = "",
        Uri[]? servers = null,
        bool runsScripts = false,
        string defaultToken = "",
        bool keepsData = true,
        bool waits = true
    )
    {
        var options = new AgentOptions("app", IPAddress.Parse("127.0.1.1"), servers ?? [Host.Address])
        {
            HttpEndPoints = [_httpEndPoint],
            DnsEndPoints = [new IPEndPoint(IPAddress.Loopback, FreePorts.One())],
            ServerDnsPort = Host.DnsEndPoint.Port,
            DataDirectory = keepsData ? Data : null,
            ConfigDirectory = Files,
            EnableLocalScriptChecks = runsScripts,
            Token = token,
            DefaultToken = defaultToken,
        };
        _agent = Build(options);
        await ConsulAgent.CheckMembersAsync(_agent.Services, CancellationToken.None);
        await _agent.StartAsync();
        if (waits)
        {
            await SyncAsync();
        }

        return new ConsulClient(new Uri($"http://{options.HttpEndPoints[0]}"));
    }

    /// <summary>Completes after a whole sync of the agent.</summary>
    internal Task SyncAsync() =>
        Poll.UntilAsync("the agent is in sync", async () =>
            await _agent!.Services.GetRequiredService<SyncLoop>().RequestAsync() is null
        );

    internal static WebApplication Build(AgentOptions options) =>
        ConsulAgent.Build(WebApplication.CreateEmptyBuilder(new WebApplicationOptions()), options);

    /// <summary>Replaces the server with an empty one that has other options.</summary>
    internal async Task ConfigureAsync(Func<ConsulOptions, ConsulOptions> configure)
    {
        await Host.DisposeAsync();
        Host = await ConsulHost.StartAsync(configure);
    }

    internal async Task StopAgentAsync()
    {
        if (Interlocked.Exchange(ref _agent, null) is { } agent)
        {
            await agent.StopAsync();
            await agent.DisposeAsync();
        }
    }

    internal void WriteFile(string name, string text) => File.WriteAllText(Path.Combine(Files, name), text);

    internal static Task UntilAsync(ConsulClient client, string path, string text) =>
        Poll.UntilAsync($"{path} contains {text}", async () =>
            (await client.OkAsync("GET " + path)).Body.Contains(text, StringComparison.Ordinal)
        );
}
