using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.Kv.Machine;

namespace PaxosStore.TestKit;

/// <summary>The store of a scenario: the members that its nodes embed, or else a temporary store.</summary>
internal sealed class ScenarioStore : IAsyncDisposable
{
    private readonly Network _network;

    // Only Configure shows whether the nodes embed members, and Configure may already load settings from the store.
    private readonly Lazy<Task<TemporaryStore>> _temporary = new(() => TemporaryStore.StartAsync());
    private readonly Lazy<PaxosStoreClient> _client;

    public ScenarioStore(Network network)
    {
        _network = network;
        _client = new Lazy<PaxosStoreClient>(() => CreateClient(caller: null, loggers: null));
    }

    /// <summary>The initial participants that embed a member.</summary>
    public IReadOnlyList<ApplicationNode> InitialMembers { get; private set; } = [];

    /// <summary>The scenario's own client.</summary>
    public PaxosStoreClient Client => _client.Value;

    /// <exception cref="InvalidOperationException">The nodes embed the store.</exception>
    public TemporaryStore Temporary =>
        InitialMembers.Count == 0
            ? _temporary.Value.GetAwaiter().GetResult()
            : throw new InvalidOperationException(
                "The store runs inside the nodes. Stop and start them with ShutdownAsync, CrashAsync and StartAsync."
            );

    /// <summary>The client ports of the store.</summary>
    public Destination[] Ports =>
        InitialMembers.Count == 0
            ? [new Destination(Node: null, NodeHost.Hostname, new Uri(Temporary.Endpoint).Port, IsStore: true)]
            : [.. InitialMembers.Select(ClientPortOf)];

    public static Destination ClientPortOf(ApplicationNode member) =>
        new(member, NodeHost.Hostname, member.ClientPort, IsStore: true);

    /// <summary>Starts the temporary store, unless there are embedded members.</summary>
    public Task StartAsync(IReadOnlyList<ApplicationNode> initialMembers)
    {
        if (initialMembers.Count > 0 && _temporary.IsValueCreated)
        {
            throw new InvalidOperationException(
                "Configure has used the store, but the embedded members run only afterward. To load settings from "
                    + "them, call builder.AddPaxosStoreConfiguration."
            );
        }

        InitialMembers = initialMembers;
        return initialMembers.Count == 0 ? _temporary.Value : Task.CompletedTask;
    }

    /// <summary>Creates a client whose connections go through the network.</summary>
    /// <param name="caller">The life that owns the client; null for the scenario.</param>
    /// <param name="loggers">Receives the client's log.</param>
    public PaxosStoreClient CreateClient(NodeHost? caller, ILoggerFactory? loggers)
    {
        var ports = Ports;
        var options = new PaxosStoreClientOptions
        {
            Endpoints = [.. ports.Select(port => $"http://{port.Host}:{port.Port}")],
            LoggerFactory = loggers,
        };
        options.ConfigureHandler = handler =>
        {
            // The callback that this one replaces gives up on a silent member as early, if there are others.
            if (ports.Length > 1)
            {
                handler.ConnectTimeout = options.AttemptTimeout;
            }

            handler.ConnectCallback = async (context, cancellation) =>
            {
                var destination = ports.First(port => port.Port == context.DnsEndPoint.Port);
                var socket = await _network.ConnectAsync(caller, destination, cancellation);
                return new NetworkStream(socket, ownsSocket: true);
            };
        };
        return new PaxosStoreClient(options);
    }

    public async ValueTask DisposeAsync()
    {
        if (_client.IsValueCreated)
        {
            Client.Dispose();
        }

        if (_temporary is { IsValueCreated: true, Value.IsFaulted: false })
        {
            await (await _temporary.Value).DisposeAsync();
        }
    }
}
