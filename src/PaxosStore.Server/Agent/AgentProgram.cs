using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Server.Hosting;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Agent;

/// <summary>Runs the process as a Consul agent and returns the exit code.</summary>
internal static class AgentProgram
{
    private const string Introduction = """
        Usage: paxosstore agent --servers URLS [--flag value | --flag=value]...

        Runs a Consul agent on an application's host (preview). More: docs/use/consul-agent.md


        """;

    // How long a shutdown waits for open requests. Keep it short: Consul's blocking queries (long polls) stay open for
    // minutes, and a restarted agent must renew its lease on the servers within AgentLease.Ttl. Otherwise its node
    // counts as failed, and the node's sessions lose their locks.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);

    internal static async Task<int> MainAsync(IReadOnlyList<string> arguments, TextWriter output, TextWriter errors)
    {
        var failureCode = Lifecycle.Usage;
        try
        {
            var commandLine = AgentFlags.Parse(arguments);
            if (commandLine.ShowHelp || commandLine.ShowVersion)
            {
                var help = Introduction + HelpText.Render(AgentFlags.All.Values);
                await output.WriteAsync(commandLine.ShowHelp ? help : Lifecycle.GetVersionText(asEtcd: false));
                return Lifecycle.Success;
            }

            var options = AgentFlags.ToOptions(commandLine.Values);
            if (commandLine.Values.Get<bool>("validate"))
            {
                await output.WriteLineAsync(await ValidateAsync(options));
                return Lifecycle.Success;
            }

            await using var app = ConsulAgent.Build(CreateBuilder(commandLine.Values), options);
            failureCode = Lifecycle.Failure;
            await ConsulAgent.CheckMembersAsync(app.Services, CancellationToken.None);
            return await RunAsync(app, options);
        }
        catch (Exception e) when (IsExpected(e))
        {
            await errors.WriteLineAsync($"error: {SafeText.Escape(e.Message, keepLines: true)}");
            await errors.WriteLineAsync("Run with agent --help to see all options.");
            return failureCode;
        }
    }

    private static bool IsExpected(Exception e) =>
        e
            is MemberStartupException
                or IOException
                or SocketException
                or UnauthorizedAccessException
                or CryptographicException;

    private static async Task<string> ValidateAsync(AgentOptions options)
    {
        // A running agent has the ports, so this tests only that the host has the addresses.
        Ports.RequireFree(
            from endpoint in options.HttpEndPoints.Concat(options.DnsEndPoints)
            select ("--client", new Uri($"http://{new IPEndPoint(endpoint.Address, 0)}"))
        );
        return await ConsulAgent.ValidateAsync(options, CancellationToken.None)
            ? "the configuration is valid"
            : "the configuration is valid, but no member answers: the datacenter and the ACLs are unchecked";
    }

    private static WebApplicationBuilder CreateBuilder(OptionValues values)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        ServerApp.AddLogging(builder.Logging, values);
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = DrainTimeout);
        return builder;
    }

    /// <summary>Runs the agent until it is asked to stop or fails, and returns the exit code.</summary>
    internal static async Task<int> RunAsync(WebApplication app, AgentOptions options)
    {
        Ports.RequireFree(options.HttpEndPoints.Select(http => ("--client or --http-port", new Uri($"http://{http}"))));
        Ports.RequireFree(options.DnsEndPoints.Select(dns => ("--client or --dns-port", new Uri($"http://{dns}"))));
        using var manager = new ServiceManager(app.Services.GetRequiredService<ILogger<ServiceManager>>());
        IgnoredSignals.AllowHangUp();
        using var reload = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            ConsulAgent.Reload(app.Services);
        });
        try
        {
            await app.StartAsync(CancellationToken.None);
        }
        catch (OperationCanceledException) when (app.Lifetime.ApplicationStopping.IsCancellationRequested)
        {
            await app.StopAsync(CancellationToken.None);
            return Lifecycle.Success;
        }

        manager.Ready("connecting to the members");
        ConsulAgent.ObserveLease(app.Services, failure =>
            manager.Ready(
                failure is null
                    ? $"serving node {options.NodeName} at {options.HttpEndPoints[0]}"
                    : $"no member accepts the node: {failure.ReplaceLineEndings(" ")}"
            )
        );
        await app.WaitForShutdownAsync();
        if (ConsulAgent.FindFailure(app.Services) is { } difference)
        {
            throw difference;
        }

        var services = app.Services.GetServices<IHostedService>().OfType<BackgroundService>();
        return services.Any(service => service.ExecuteTask is { IsFaulted: true })
            ? Lifecycle.Failure
            : Lifecycle.Success;
    }
}
