using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;

namespace PaxosStore.Node;

/// <summary>Registers a member in a .NET host.</summary>
public static class PaxosStoreHosting
{
    /// <summary>
    /// Registers a member with its <see cref="IKvStore"/>, <see cref="IStoreAdmin"/> and <see cref="IStatusSource"/>.
    /// It starts on first use and stops with the host.
    /// </summary>
    public static IServiceCollection AddPaxosMember(this IServiceCollection services, MemberSettings settings)
    {
        services.AddSingleton(provider =>
            PaxosMember.Start(
                settings,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Node"),
                provider.GetService<SharedTick>(),
                provider.GetService<IMeterFactory>(),
                provider.GetService<IBackupSchedule>(),
                provider.GetRequiredService<ILoggerFactory>().CreateLogger(PaxosMember.TraceCategory),
                provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default
            )
        );
        services.AddSingleton(provider => provider.GetRequiredService<PaxosMember>().Store);
        services.AddSingleton(provider => provider.GetRequiredService<PaxosMember>().Admin);
        services.AddSingleton(provider => provider.GetRequiredService<PaxosMember>().Status);
        services.AddHostedService<HostedMember>();
        return services;
    }

    /// <summary>Starts and stops the member with the host.</summary>
    private sealed class HostedMember(PaxosMember member) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => member.DisposeAsync().AsTask();
    }
}
