using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;

namespace PaxosStore.Node;

/// <summary>Registers a node in a .NET host.</summary>
public static class PaxosStoreHosting
{
    /// <summary>
    /// Registers a node with its <see cref="IKvStore"/> and <see cref="IStoreAdmin"/>. It starts on first use and stops
    /// with the host.
    /// </summary>
    public static IServiceCollection AddPaxosNode(this IServiceCollection services, NodeSettings settings)
    {
        services.AddSingleton(provider =>
            PaxosNode.Start(
                settings,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Node"),
                provider.GetService<IMeterFactory>()
            )
        );
        services.AddSingleton(provider => provider.GetRequiredService<PaxosNode>().Store);
        services.AddSingleton(provider => provider.GetRequiredService<PaxosNode>().Admin);
        services.AddHostedService<NodeService>();
        return services;
    }

    /// <summary>Starts and stops the node with the host.</summary>
    private sealed class NodeService(PaxosNode node) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => node.DisposeAsync().AsTask();
    }
}
