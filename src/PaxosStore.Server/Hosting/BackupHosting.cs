using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Backups;
using PaxosStore.Node;

namespace PaxosStore.Server.Hosting;

/// <summary>Runs the scheduled backups beside the member.</summary>
internal static class BackupHosting
{
    /// <summary>Registers the backups. Register the member before, so that it stops after them.</summary>
    public static void AddScheduledBackups(this IServiceCollection services, BackupSettings settings)
    {
        services.AddSingleton(provider => new ScheduledBackups(
            settings,
            provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Node")
        ));
        services.AddSingleton<IBackupSchedule>(provider => provider.GetRequiredService<ScheduledBackups>());
        services.AddHostedService<HostedBackups>();
    }

    private sealed class HostedBackups(ScheduledBackups backups, PaxosMember member) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            backups.Start(member);
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => backups.DisposeAsync().AsTask();
    }
}
