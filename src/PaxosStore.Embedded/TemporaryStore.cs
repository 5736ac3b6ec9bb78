using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Client;

namespace PaxosStore.Embedded;

/// <summary>A real store of one member for a test, on free loopback ports. Disposing it deletes its data.</summary>
public sealed class TemporaryStore : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-");
    private EmbeddedMember? _member;

    private TemporaryStore() { }

    /// <summary>The in-process client.</summary>
    public IPaxosStoreClient Client => _member!.Client;

    /// <summary>The URL for a <see cref="PaxosStoreClient"/> or any etcd client.</summary>
    public string Endpoint { get; private set; } = "";

    /// <summary>Starts an empty store and waits until it serves requests.</summary>
    public static async Task<TemporaryStore> StartAsync(
        Action<EmbeddedOptions>? configure = null,
        CancellationToken cancellationToken = default
    )
    {
        var store = new TemporaryStore();
        try
        {
            await Task.Run(() => store.RunAsync(configure, cancellationToken), cancellationToken).ConfigureAwait(false);
            return store;
        }
        catch
        {
            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stops the store and deletes its data.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_member is not null)
        {
            await _member.DisposeAsync().ConfigureAwait(false);
        }

        if (Directory.Exists(_directory.FullName))
        {
            _directory.Delete(recursive: true);
        }
    }

    private static EmbeddedOptions OnFreePorts()
    {
        using var peers = new TcpListener(IPAddress.Loopback, port: 0);
        using var clients = new TcpListener(IPAddress.Loopback, port: 0);
        peers.Start();
        clients.Start();
        return new EmbeddedOptions
        {
            ListenPeerUrl = $"http://{peers.LocalEndpoint}",
            ListenClientUrl = $"http://{clients.LocalEndpoint}",
        };
    }

    private async Task RunAsync(Action<EmbeddedOptions>? configure, CancellationToken cancellationToken)
    {
        var options = OnFreePorts();
        options.DataDirectory = _directory.FullName;
        configure?.Invoke(options);
        Endpoint = options.ListenClientUrl ?? "";
        _member = new EmbeddedMember(options, NullLoggerFactory.Instance, meters: null);
        await _member.OpenClientPortAsync(cancellationToken);
        await Task.WhenAny(_member.Ready, _member.Failed).WaitAsync(cancellationToken);
        if (_member.Failed.IsCompleted)
        {
            throw new InvalidOperationException($"The temporary store failed to start: {await _member.Failed}");
        }
    }
}
