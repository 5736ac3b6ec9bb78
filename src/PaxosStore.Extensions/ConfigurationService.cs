using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

/// <summary>
/// Adds the store to a host's configuration once the host's services exist. The constructor loads the values, because
/// the host creates all hosted services and validates its options before it starts the first service.
/// </summary>
internal sealed class ConfigurationService : IHostedService
{
    internal ConfigurationService(
        IConfigurationBuilder configuration,
        IServiceProvider services,
        string prefix,
        bool isOptional
    )
    {
        var store = services.GetRequiredService<IPaxosStoreClient>();
        var logger = services.GetRequiredService<ILogger<ConfigurationService>>();
        configuration.Add(
            new StoreConfigurationSource(store, prefix, isOptional, error => logger.ReloadFailed(prefix, error.Message))
            {
                Stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping,
            }
        );
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
