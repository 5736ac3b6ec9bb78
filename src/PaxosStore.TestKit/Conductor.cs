using System.Diagnostics.CodeAnalysis;
using Akka.Actor;
using Akka.Remote;
using Akka.Remote.Transport;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.TestKit;

/// <summary>Injects the faults of a scenario, one at a time. Any role may call it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
public class Conductor
{
    private readonly MultiNodeSpec _spec;
    private readonly SemaphoreSlim _turn = new(1);
    private readonly HashSet<(RoleName From, RoleName To)> _cuts = [];

    internal Conductor(MultiNodeSpec spec) => _spec = spec;

    /// <summary>
    /// Crashes a node, as <c>kill -9</c> does: it leaves no cluster, releases no lease and sends no last message. Its
    /// role goes on with the script.
    /// </summary>
    /// <exception cref="InvalidOperationException">The node does not run.</exception>
    public Task CrashAsync(RoleName node) => InjectAsync($"crashes {node}", [node], () => KillAsync(node));

    /// <summary>Stops a node in good order, as SIGTERM does. Its role goes on with the script.</summary>
    /// <exception cref="InvalidOperationException">The node does not run.</exception>
    public Task ShutdownAsync(RoleName node) =>
        InjectAsync($"shuts {node} down", [node], () =>
            _spec.FindSystem(node) is null ? throw NotRunning(node) : _spec.StopNodeAsync(node)
        );

    /// <summary>Starts a node that does not run, at its old address. Its links stay as they were cut.</summary>
    /// <exception cref="InvalidOperationException">The node runs.</exception>
    public Task StartAsync(RoleName node) => InjectAsync($"starts {node}", [node], () => LaunchAsync(node));

    /// <summary>Crashes a node if it runs, and starts it again at once, as a supervisor would.</summary>
    public Task RestartAsync(RoleName node) => InjectAsync($"restarts {node}", [node], async () =>
        {
            if (_spec.FindSystem(node) is not null)
            {
                await KillAsync(node);
            }

            await LaunchAsync(node);
        });

    /// <summary>Drops all messages between two groups of nodes. Their links to the store stay.</summary>
    /// <exception cref="ArgumentException">A group is empty, or a node is in both.</exception>
    public Task PartitionAsync(IReadOnlyList<RoleName> left, IReadOnlyList<RoleName> right)
    {
        if (left.Count == 0 || right.Count == 0 || left.Intersect(right).Any())
        {
            throw new ArgumentException("Each side of a partition needs a node, and no node can be on both sides.");
        }

        var story = $"partitions {string.Join(", ", left)} from {string.Join(", ", right)}";
        var links = left.SelectMany(_ => right, (a, b) => LinksOf(a, b, Direction.Both)).SelectMany(both => both);
        return InjectAsync(story, [.. left, .. right], () => SetLinksAsync([.. links], isCut: true));
    }

    /// <summary>Restores all links between nodes.</summary>
    public Task HealAsync() =>
        InjectAsync("restores all links between nodes", [], () => SetLinksAsync([.. _cuts], isCut: false));

    /// <summary>Drops all messages on one link, in a direction as seen from <paramref name="node"/>.</summary>
    public Task BlackholeAsync(RoleName node, RoleName target, Direction direction = Direction.Both) =>
        InjectAsync($"drops all messages {Describe(node, target, direction)}", [node, target], () =>
            SetLinksAsync(LinksOf(node, target, direction), isCut: true)
        );

    /// <summary>Ends a <see cref="BlackholeAsync"/>.</summary>
    public Task PassThroughAsync(RoleName node, RoleName target, Direction direction = Direction.Both) =>
        InjectAsync($"lets messages pass {Describe(node, target, direction)}", [node, target], () =>
            SetLinksAsync(LinksOf(node, target, direction), isCut: false)
        );

    /// <summary>Ends an ActorSystem without any task of its coordinated shutdown, whatever its settings are.</summary>
    internal static Task TerminateAsync(ActorSystem system)
    {
        // ActorSystem.Terminate would run the coordinated shutdown, and so would Akka.Cluster when its actors stop.
        // That shutdown runs only once, so starting it at its last phase uses it up.
        _ = CoordinatedShutdown
            .Get(system)
            .Run(CoordinatedShutdown.UnknownReason.Instance, CoordinatedShutdown.PhaseActorSystemTerminate);
        ((ExtendedActorSystem)system).Guardian.Stop();
        return system.WhenTerminated;
    }

    /// <summary>Waits for a fault in progress. Otherwise a node could start after the scenario has ended all.</summary>
    internal async Task WaitForFaultsAsync()
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        _turn.Release();
    }

    private protected async Task InjectAsync(string story, RoleName[] nodes, Func<Task> fault)
    {
        _spec.ThrowIfUnknown(nodes);
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            _spec.ThrowIfEnded();
            _spec.Narrate("conductor", story);
            await fault().ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    private static InvalidOperationException NotRunning(RoleName node) =>
        new($"The node '{node}' does not run. It was stopped before, or has stopped by itself.");

    private static string Describe(RoleName node, RoleName target, Direction direction) =>
        direction switch
        {
            Direction.Send => $"from {node} to {target}",
            Direction.Receive => $"from {target} to {node}",
            _ => $"between {node} and {target}",
        };

    private static (RoleName From, RoleName To)[] LinksOf(RoleName node, RoleName target, Direction direction) =>
        direction switch
        {
            _ when node == target => throw new ArgumentException($"The node '{node}' has no link to itself."),
            Direction.Send => [(node, target)],
            Direction.Receive => [(target, node)],
            _ => [(node, target), (target, node)],
        };

    private Task KillAsync(RoleName node)
    {
        var system = (ExtendedActorSystem)(_spec.FindSystem(node) ?? throw NotRunning(node));
        return _spec.CrashNodeAsync(node, async () =>
        {
            // Actors can't end without their PostStop, and Akka.Remote says goodbye. A killed process sends neither.
            if (system.Provider is IRemoteActorRefProvider)
            {
                var others = _spec.Roles.Except([node]);
                await Task.WhenAll(others.Select(other => ThrottleAsync(node, other, Direction.Both, isCut: true)));
            }

            await TerminateAsync(system);
        });
    }

    private async Task LaunchAsync(RoleName node)
    {
        if (_spec.FindSystem(node) is not null)
        {
            throw new InvalidOperationException($"The node '{node}' already runs. Use RestartAsync to replace it.");
        }

        // Until the new ActorSystem knows of its cuts, the other end of each link enforces them alone.
        await _spec.StartNodeAsync(node);
        await SetLinksAsync([.. _cuts.Where(cut => cut.From == node || cut.To == node)], isCut: true);
    }

    /// <summary>Sets the mode at both ends of each link, because either may have opened the connection.</summary>
    private Task SetLinksAsync((RoleName From, RoleName To)[] links, bool isCut)
    {
        if (isCut)
        {
            _cuts.UnionWith(links);
        }
        else
        {
            _cuts.ExceptWith(links);
        }

        var ends = links.SelectMany(link => LinksOf(link.From, link.To, Direction.Both)).Distinct();
        return Task.WhenAll(ends.Select(end => UpdateEndAsync(end.From, end.To)));
    }

    private async Task UpdateEndAsync(RoleName node, RoleName other)
    {
        var isSendCut = _cuts.Contains((node, other));
        if (isSendCut == _cuts.Contains((other, node)))
        {
            await ThrottleAsync(node, other, Direction.Both, isSendCut);
            return;
        }

        // The throttler applies only its last command to later connections, so the cut comes last.
        await ThrottleAsync(node, other, isSendCut ? Direction.Receive : Direction.Send, isCut: false);
        await ThrottleAsync(node, other, isSendCut ? Direction.Send : Direction.Receive, isCut: true);
    }

    private async Task ThrottleAsync(RoleName node, RoleName other, Direction direction, bool isCut)
    {
        if (_spec.FindSystem(node) is not ExtendedActorSystem system)
        {
            return;
        }

        var remoting =
            system.Provider as IRemoteActorRefProvider
            ?? throw new InvalidOperationException($"The node '{node}' has no links. Configure Akka.Remote for it.");
        ThrottleMode mode = isCut ? Blackhole.Instance : Unthrottled.Instance;
        var command = remoting.Transport.ManagementCommand(new SetThrottle(_spec.AddressOf(other), direction, mode));

        // A node that downs itself meanwhile never answers, and needs no cut.
        await Task.WhenAny(command, system.WhenTerminated);
        if (!system.WhenTerminated.IsCompleted && !await command)
        {
            throw new InvalidOperationException($"The node '{node}' lacks the transport adapter trttl.");
        }
    }
}
