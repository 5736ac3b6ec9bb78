using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Akka.Actor;
using Akka.Cluster;
using Microsoft.Extensions.Hosting;
using PaxosStore.Client;
using PaxosStore.Embedded;

namespace PaxosStore.TestKit;

/// <summary>
/// A scenario in which each role has a node of your Akka.Hosting application. If the nodes embed members, these are the
/// store. Otherwise all nodes share a temporary store.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "RunAsync ends the network and the store.")]
public abstract class ApplicationSpec : MultiNodeSpec
{
    private static readonly ReservedPorts Ports = new();

    private readonly ConcurrentDictionary<RoleName, ApplicationNode> _nodes = new();
    private readonly ConcurrentDictionary<RoleName, TaskCompletionSource<Exception>> _expectedDeaths = new();
    private readonly MemberPlacement _placement;
    private DirectoryInfo? _directory;

    /// <summary>Creates a scenario. Nothing starts before <see cref="MultiNodeSpec.RunAsync"/>.</summary>
    /// <param name="output">Gets the scenario's story, line by line, and the nodes' logs after a failure.</param>
    protected ApplicationSpec(Action<string> output)
        : base(output)
    {
        ScenarioStore = new ScenarioStore(Network);
        _placement = new MemberPlacement(Network, ScenarioStore);
        TestConductor = new Conductor(this);
    }

    internal Network Network { get; } = new();

    internal ScenarioStore ScenarioStore { get; }

    /// <summary>Injects the faults. Any role may call it.</summary>
    protected Conductor TestConductor { get; }

    /// <summary>The node of the calling role.</summary>
    protected ApplicationNode Node => NodeOf(Myself);

    /// <summary>The scenario's own client of the store. No cut affects its connections.</summary>
    /// <exception cref="InvalidOperationException">The scenario has not started.</exception>
    protected PaxosStoreClient Store => _directory is null ? throw NotStarted() : ScenarioStore.Client;

    /// <summary>Crashes the node if it runs, and starts a new life.</summary>
    internal async Task RestartNodeAsync(RoleName role)
    {
        await (NodeOf(role).Host?.KillAsync() ?? Task.CompletedTask);
        await BuildAsync(role);
        await CreateAsync(role);

        // A node that is its own first seed forms a second cluster when a partition hides the others.
        var others = Roles.Except([role]).ToArray();
        await LaunchAsync(role, others.Any(other => NodeOf(other).IsRunning) ? others : [role]);
    }

    /// <summary>Returns the node of a role, also if it does not run.</summary>
    /// <exception cref="InvalidOperationException">The scenario has not started.</exception>
    protected internal ApplicationNode NodeOf(RoleName role)
    {
        ThrowIfUnknown([role]);
        return _nodes.GetValueOrDefault(role) ?? throw NotStarted();
    }

    /// <summary>Returns the address of a node's ActorSystem. It is the same before and after a restart.</summary>
    [SuppressMessage("Naming", "CA1716", Justification = "It is a keyword only in Visual Basic.")]
    protected Address AddressOf(RoleName node)
    {
        var name = _nodes.Values.Select(any => any.Host?.SystemName).FirstOrDefault(name => name is not null);
        return new Address(NodeHost.Protocol, name ?? "", NodeHost.Hostname, NodeOf(node).Port);
    }

    /// <summary>Returns a free port on 127.0.0.1, for example for Akka.Management.</summary>
    protected static int FindFreePort() => Ports.Take();

    /// <summary>
    /// Adds the application to a node's host, with <c>AddAkka</c>. It runs before each start of each node. The kit then
    /// replaces the address of Akka.Remote, the seed nodes and Akka's loggers. It moves the files and ports of an
    /// embedded member, and gives a node without one a client of the store.
    /// </summary>
    /// <param name="builder">An empty host, without any source of configuration.</param>
    /// <param name="node">The node, which does not run yet.</param>
    /// <remarks>
    /// <para>
    /// Akka.Remote gets a free port on 127.0.0.1, without TLS, and with only the kit's transport adapter. The first
    /// role is the seed node, and a later node joins any running node. That holds with <c>WithPaxosClustering</c> too,
    /// and the kit stops Cluster Bootstrap once the node is up.
    /// </para>
    /// <para>
    /// Akka logs to the host's <c>ILoggerFactory</c>. A node without a member gets a client with the default
    /// options and no user, also as the services <c>IPaxosStoreClient</c> and <c>PaxosStoreClient</c>. If other nodes
    /// embed members, that client calls the initial ones, and a partition cuts its links too.
    /// </para>
    /// <para>
    /// An embedded member keeps <c>Name</c>, <c>Members</c> and <c>Join</c>. The kit leads a connection to the node
    /// that has that peer URL, and refuses it if no node has. Without <c>Members</c>, <c>Join</c> and
    /// <c>ListenPeerUrl</c>, the initial participants that embed a member form one cluster under the names of their
    /// roles, and the kit adds a later node as a learner.
    /// </para>
    /// <para>
    /// The member listens on free ports of 127.0.0.1, and its client port is always open. Its data and a SQLite journal
    /// go to <c>member</c>, and its scheduled backups to <c>backups</c>, both in
    /// <see cref="ApplicationNode.Directory"/>. A PostgreSQL journal and a bucket stay as they are configured.
    /// </para>
    /// </remarks>
    protected abstract void Configure(HostApplicationBuilder builder, ApplicationNode node);

    /// <summary>
    /// Waits until the calling role's node sees exactly these members of its Akka cluster as up and reachable.
    /// Another member may be merely unreachable; see <see cref="AwaitRemovedAsync"/>.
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

    /// <summary>
    /// Waits until the calling role's node has removed these members from its Akka cluster. Only then can they no
    /// longer return when a partition heals.
    /// </summary>
    /// <exception cref="TimeoutException">That did not happen within <see cref="MultiNodeSpec.MaxWait"/>.</exception>
    protected Task AwaitRemovedAsync(params IReadOnlyList<RoleName> members)
    {
        ArgumentOutOfRangeException.ThrowIfZero(members.Count, nameof(members));
        var removed = members.Select(AddressOf).ToHashSet();
        return AwaitConditionAsync($"the cluster has removed {string.Join(", ", members)}", () =>
            Cluster.Get(Node.System).State.Members is { IsEmpty: false } present
            && !present.Any(member => removed.Contains(member.Address))
        );
    }

    /// <summary>
    /// Waits until the embedded members of all running nodes have reached a majority, and have the votes that they are
    /// meant to have. Two of three members already serve, but the store survives a fault only after this wait.
    /// </summary>
    /// <exception cref="TimeoutException">That did not happen within <see cref="MultiNodeSpec.MaxWait"/>.</exception>
    protected Task AwaitStoreAsync() =>
        AwaitConditionAsync("all members of the store are ready", () =>
            !_nodes.Values.Any(node => node.Host is { IsMemberJoining: true })
        );

    /// <summary>Returns the role of the node at an address, such as that of a cluster member.</summary>
    /// <exception cref="ArgumentException">No node has this address.</exception>
    protected RoleName RoleOf(Address address) =>
        _nodes.Values.FirstOrDefault(node => node.Port == address.Port)?.Role
        ?? throw new ArgumentException($"No node of the scenario has the address {address}.");

    /// <summary>
    /// Runs a step of which a node should die, and waits until that node has stopped. At any other time, a node that
    /// dies of an exception fails the scenario.
    /// </summary>
    /// <param name="node">The node.</param>
    /// <param name="cause">The step, such as the removal of the node's embedded member.</param>
    /// <returns>The exception of which the node has died.</returns>
    /// <exception cref="TimeoutException">The node did not die within <see cref="MultiNodeSpec.MaxWait"/>.</exception>
    /// <remarks>
    /// A node dies when a <c>BackgroundService</c> throws, when its embedded member fails, when an actor's exception
    /// escalates through all supervisors, or when a hosted service throws while the host starts or stops. It also dies
    /// when the application logs an exception as an error, and ends its host within five seconds. A node that is
    /// downed, or that ends its host without an exception, only stops.
    /// </remarks>
    protected async Task<Exception> ExpectDeathAsync(RoleName node, Func<Task> cause)
    {
        ArgumentNullException.ThrowIfNull(cause);
        ThrowIfUnknown([node]);
        var death = _expectedDeaths.GetOrAdd(node, _ => new TaskCompletionSource<Exception>());
        try
        {
            await cause();
            await AwaitConditionAsync($"{node} is dead", () => death.Task.IsCompleted && !NodeOf(node).IsRunning);
            return await death.Task;
        }
        finally
        {
            _expectedDeaths.TryRemove(node, out _);
        }
    }

    private protected sealed override async Task SetUpAsync()
    {
        _directory = Directory.CreateTempSubdirectory("paxosstore-scenario-");
        foreach (var (index, role) in Roles.Index())
        {
            _nodes[role] = new ApplicationNode(role, _directory.CreateSubdirectory($"{index}").FullName, FindFreePort);
        }

        await Task.WhenAll(InitialParticipants.Select(BuildAsync));
        await ScenarioStore.StartAsync([.. InitialParticipants.Select(NodeOf).Where(node => node.Host!.EmbedsMember)]);

        // All nodes listen before any joins. Otherwise a slow seed would give Cluster Bootstrap the time to form a
        // second cluster.
        await Task.WhenAll(InitialParticipants.Select(CreateAsync));
        await Task.WhenAll(InitialParticipants.Select(node => LaunchAsync(node, seeds: [InitialParticipants[0]])));
    }

    private protected sealed override async Task TearDownAsync()
    {
        await TestConductor.WaitForFaultsAsync();
        using (Network)
        await using (ScenarioStore)
        {
            await Task.WhenAll(_nodes.Values.Select(node => node.Host?.KillAsync() ?? Task.CompletedTask));
        }

        try
        {
            _directory?.Delete(recursive: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // On Windows, a file that the application has left open must not replace the scenario's result.
            Print($"The directory {_directory} stays: {e.Message}");
        }
    }

    private protected sealed override string CollectLogs() =>
        string.Join(
            '\n',
            Roles.Select(NodeOf).Select(node => $"--- log of {node.Role} (port {node.Port})\n{node.Log}")
        );

    private static InvalidOperationException NotStarted() => new("The nodes and the store exist only in RunAsync.");

    /// <summary>Akka blocks the thread that starts it, and needs the thread pool meanwhile.</summary>
    private static Task RunOnOwnThreadAsync(Action action) =>
        Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private bool IsLatestLife(Member member) =>
        NodeOf(RoleOf(member.Address)).Host?.RunningSystem is not { } system
        || Cluster.Get(system).SelfUniqueAddress == member.UniqueAddress;

    private Task BuildAsync(RoleName role)
    {
        var node = NodeOf(role);
        node.Log.BeginLife();
        var host = node.Host = new NodeHost(node, Network, ScenarioStore, cause => OnStop(role, cause));
        return AwaitStartAsync(host, RunOnOwnThreadAsync(() => host.Build(AddApplication, _placement)));

        void AddApplication(HostApplicationBuilder builder) => Configure(builder, node);
    }

    private Task CreateAsync(RoleName role)
    {
        var host = NodeOf(role).Host!;
        return AwaitStartAsync(host, RunOnOwnThreadAsync(() => host.Create(OpenRelayAsync)));

        Task<int> OpenRelayAsync(Address remote, CancellationToken cancellation)
        {
            var callee = _nodes.Values.FirstOrDefault(node => node.Port == remote.Port);
            var destination = new Destination(callee, remote.Host!, remote.Port!.Value, IsStore: false);
            return Network.OpenRelayAsync(host, destination, cancellation);
        }
    }

    private Task LaunchAsync(RoleName role, RoleName[] seeds)
    {
        var host = NodeOf(role).Host!;
        return AwaitStartAsync(host, Task.Run(() => host.StartAsync(seeds.Select(AddressOf))));
    }

    private async Task AwaitStartAsync(NodeHost host, Task step)
    {
        try
        {
            await step.WaitAsync(MaxWait);
        }
        catch (Exception e)
        {
            // A process would exit. The next start, or the end of the scenario, waits for that.
            _ = host.KillAsync();
            throw new ScenarioException($"the node '{host.Node.Role}' failed to start: {e.Message}", e);
        }
    }

    private void OnStop(RoleName role, Exception? cause)
    {
        if (cause is null)
        {
            Narrate(role.Name, "stops by itself");
        }
        else if (_expectedDeaths.TryGetValue(role, out var death))
        {
            Narrate(role.Name, $"dies as expected: {cause.Message}");
            death.TrySetResult(cause);
        }
        else
        {
            Narrate(role.Name, $"dies of {cause}");
            FailNode(role, cause);
        }
    }
}
