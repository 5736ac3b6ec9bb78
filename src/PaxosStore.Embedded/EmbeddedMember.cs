using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;
using PaxosStore.Embedded.InProcess;
using PaxosStore.Node;

namespace PaxosStore.Embedded;

/// <summary>The member that runs in this process, in an ActorSystem of its own.</summary>
public sealed class EmbeddedMember : IAsyncDisposable, IDisposable
{
    private readonly PaxosNode _node;
    private readonly WebApplication _api;
    private readonly InProcessClient _client;
    private readonly bool _hasClientPort;
    private readonly Lazy<Task> _stop;

    internal EmbeddedMember(EmbeddedOptions options, ILoggerFactory loggers, IMeterFactory? meters)
    {
        var settings = MemberSettings.From(options);
        _hasClientPort = settings.ListenClientUrls.Count > 0;
        _node = PaxosNode.Start(settings, loggers.CreateLogger("PaxosStore.Node"), meters);
        _api = ApiApplication.Build(_node, settings, loggers);
        _client = ActivatorUtilities.CreateInstance<InProcessClient>(_api.Services, options);
        _stop = new Lazy<Task>(() => Task.Run(StopAsync));
    }

    /// <summary>
    /// Completes when the member first connects to a majority of the cluster. Host startup does not wait for this task.
    /// </summary>
    public Task Ready => _node.Ready;

    /// <summary>Completes, with the reason, when the member has failed, for example on a disk error.</summary>
    public Task<string> Failed => _node.Failed;

    internal IPaxosStoreClient Client => _client;

    /// <summary>Hands over leadership, stops the member and releases its directory. The host calls this.</summary>
    public ValueTask DisposeAsync() => new(_stop.Value);

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => _stop.Value.GetAwaiter().GetResult();

    internal Task OpenClientPortAsync(CancellationToken cancellationToken) =>
        _hasClientPort ? ApiApplication.ListenAsync(_api, cancellationToken) : Task.CompletedTask;

    private async Task StopAsync()
    {
        await using (_node)
        await using (_api)
        {
            await _api.StopAsync();
        }
    }
}
