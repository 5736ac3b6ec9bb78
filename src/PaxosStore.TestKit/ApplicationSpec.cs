using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Cluster;
using Microsoft.Extensions.Hosting;
using PaxosStore.Client;
using PaxosStore.Embedded;

namespace PaxosStore.TestKit;

/// <summary>
/// A scenario in which each role has a node of your Akka.Hosting application, and all nodes share a temporary store.
/// </summary>
/// <param name="output">Gets the scenario's story, line by line, and the nodes' logs after a failure.</param>
public abstract class ApplicationSpec(Action<string> output) : MultiNodeSpec(output)
{
    private static readonly ConcurrentDictionary<int, bool> UsedPorts = new();

    private readonly ConcurrentDictionary<RoleName, ApplicationNode> _nodes = new();
    private TemporaryStore? _store;

    internal TemporaryStore TemporaryStore =>
        _store ?? throw new InvalidOperationException("The store exists only while RunAsync runs.");

    /// <summary>Injects the faults. Any role may call it.</summary>
    protected sealed override ApplicationConductor TestConductor =>
        LazyInitializer.EnsureInitialized(ref field, () => new ApplicationConductor(this));

    /// <summary>The node of the calling role.</summary>
    protected ApplicationNode Node => NodeOf(Myself);

    /// <summary>The scenario's own client of the store. It works while nodes are cut off from the store.</summary>
    protected PaxosStoreClient Store => TemporaryStore.Client;

    /// <summary>Returns the node of a role, also if it does not run.</summary>
    protected internal ApplicationNode NodeOf(RoleName role)
    {
        ThrowIfUnknown([role]);
        return _nodes.GetOrAdd(role, _ => new ApplicationNode(role, FindFreePort()));
    }

    /// <inheritdoc/>
    protected internal sealed override ActorSystem? FindSystem(RoleName node) => NodeOf(node).Host?.RunningSystem;

    /// <inheritdoc/>
    protected internal sealed override Address AddressOf(RoleName node)
    {
        var name = _nodes.Values.Select(any => any.Host?.SystemName).FirstOrDefault(name => name is not null);
        return new Address(NodeHost.Protocol, name ?? "", NodeHost.Hostname, NodeOf(node).Port);
    }

    /// <inheritdoc/>
    protected internal sealed override async Task StartNodeAsync(RoleName node)
    {
        if (NodeOf(node).Host is { } previous)
        {
            await previous.AbortAsync();
        }

        // A node that is its own first seed forms a second cluster when a partition hides the others.
        var others = Roles.Except([node]).ToArray();
        await CreateAsync(node);
        await LaunchAsync(node, others.Any(other => NodeOf(other).IsRunning) ? others : [node]);
    }

    /// <inheritdoc/>
    protected internal sealed override Task StopNodeAsync(RoleName node) => NodeOf(node).Host!.StopAsync();

    /// <inheritdoc/>
    protected internal sealed override Task CrashNodeAsync(RoleName node, Func<Task> killActors) =>
        NodeOf(node).Host!.CrashAsync(killActors);

    /// <summary>Returns a free port on 127.0.0.1, for example for Akka.Management.</summary>
    protected static int FindFreePort()
    {
        while (true)
        {
            using var listener = new TcpListener(IPAddress.Loopback, port: 0);
            listener.Start();
            var port = ((IPEndPoint)listener.LocalEndpoint).Port;
            if (UsedPorts.TryAdd(port, true))
            {
                return port;
            }
        }
    }

    /// <summary>
    /// Adds the application to a node's host, with <c>AddAkka</c>. It runs before each start of each node. The kit then
    /// replaces the address of Akka.Remote, the seed nodes, Akka's loggers and the client of the store.
    /// </summary>
    /// <param name="builder">An empty host, without any source of configuration.</param>
    /// <param name="node">The node, which does not run yet.</param>
    protected abstract void Configure(HostApplicationBuilder builder, ApplicationNode node);

    /// <summary>
    /// Waits until the calling role's node sees exactly these members of its Akka cluster as up and reachable.
    /// </summary>
    /// <exception cref="TimeoutException">That did not happen within <see cref="MultiNodeSpec.MaxWait"/>.</exception>
    protected Task AwaitMembersAsync(params IReadOnlyList<RoleName> members)
    {
        var expected = members.Select(AddressOf).ToHashSet();
        return AwaitConditionAsync($"the reachable members are {string.Join(", ", members)}", () =>
        {
            var state = Cluster.Get(Node.System).State;
            var reachable = state.Members.Except(state.Unreachable).Where(member => member.Status == MemberStatus.Up);

            // Just after a restart, the cluster still lists the node's previous life at the same address.
            return reachable.All(IsLatestLife) && expected.SetEquals(reachable.Select(member => member.Address));
        });
    }

    /// <summary>Returns the role of the node at an address, such as that of a cluster member.</summary>
    /// <exception cref="ArgumentException">No node has this address.</exception>
    protected RoleName RoleOf(Address address) =>
        _nodes.Values.FirstOrDefault(node => node.Port == address.Port)?.Role
        ?? throw new ArgumentException($"No node of the scenario has the address {address}.");

    /// <inheritdoc/>
    protected sealed override async Task SetUpAsync()
    {
        _store = await TemporaryStore.StartAsync();

        // All nodes listen before any joins. Otherwise a slow seed would give Cluster Bootstrap the time to form a
        // second cluster.
        await Task.WhenAll(InitialParticipants.Select(CreateAsync));
        await Task.WhenAll(InitialParticipants.Select(node => LaunchAsync(node, seeds: [InitialParticipants[0]])));
    }

    /// <inheritdoc/>
    protected sealed override async Task TearDownAsync()
    {
        await using (_store)
        {
            await Task.WhenAll(_nodes.Values.Select(node => node.Host?.AbortAsync() ?? Task.CompletedTask));
        }
    }

    /// <inheritdoc/>
    protected override string CollectLogs() =>
        string.Join(
            '\n',
            Roles.Select(NodeOf).Select(node => $"--- log of {node.Role} (port {node.Port})\n{node.Log}")
        );

    private bool IsLatestLife(Member member) =>
        FindSystem(RoleOf(member.Address)) is not { } system
        || Cluster.Get(system).SelfUniqueAddress == member.UniqueAddress;

    private Task CreateAsync(RoleName role)
    {
        var node = NodeOf(role);
        var host = new NodeHost(node, new StoreLink(new Uri(TemporaryStore.Endpoint), node.StoreGate));
        node.Host = host;

        // Akka blocks the thread that starts it, and needs the thread pool meanwhile.
        var creation = Task.Factory.StartNew(
            () => host.Create(builder => Configure(builder, node)),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        return AwaitStartAsync(role, creation);
    }

    private Task LaunchAsync(RoleName role, RoleName[] seeds)
    {
        var host = NodeOf(role).Host!;
        var start = Task.Run(() =>
            host.StartAsync(seeds.Select(AddressOf), () => Narrate(role.Name, "stops by itself"))
        );
        return AwaitStartAsync(role, start);
    }

    private async Task AwaitStartAsync(RoleName role, Task step)
    {
        try
        {
            await step.WaitAsync(MaxWait);
        }
        catch (Exception e)
        {
            throw new ScenarioException($"the node '{role}' failed to start: {e.Message}", e);
        }
    }
}
