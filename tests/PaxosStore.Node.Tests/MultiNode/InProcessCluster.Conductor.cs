using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Remote;
using Akka.Remote.Transport;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

// The conductor of Akka's multi-node test kit: one script for each role, barriers, and faults of links.
internal sealed partial class InProcessCluster
{
    private readonly ConcurrentDictionary<string, Barrier> _barriers = new();
    private string[] _roles = [];

    /// <summary>Forms a cluster with one member for each role. Akka's throttler can cut its links.</summary>
    public static Task<InProcessCluster> ConductAsync(string common, params string[] roles) =>
        new InProcessCluster(common) { _roles = roles }.FoundAsync(roles);

    /// <summary>
    /// Runs the script once for each role, in parallel. The first failure ends all scripts. Unlike in Akka's kit, the
    /// script of a role goes on when its member stops.
    /// </summary>
    public async Task RunRolesAsync(Func<MultiNode, Task> script)
    {
        var failures = new ConcurrentQueue<(string Role, Exception Error)>();
        await Task.WhenAll(_roles.Select(role => Task.Run(() => RunAsync(role))));
        if (failures.TryDequeue(out var first))
        {
            throw new InvalidOperationException($"{first.Role}: {first.Error.Message}; {CollectLogs()}", first.Error);
        }

        async Task RunAsync(string role)
        {
            try
            {
                await script(new MultiNode(this, role));
            }
            catch (Exception e)
            {
                failures.Enqueue((role, e));
                await _end.CancelAsync();
            }
        }
    }

    /// <summary>Waits until all roles have reached this point.</summary>
    public Task EnterBarrierAsync(string name)
    {
        var barrier = _barriers.GetOrAdd(name, _ => new Barrier());
        if (Interlocked.Increment(ref barrier.Arrived) == _roles.Length)
        {
            barrier.Open.SetResult();
        }

        return barrier.Open.Task.WaitAsync(End);
    }

    /// <summary>Starts the member of a role again, with its old address and directory.</summary>
    public Task StartNewSystemAsync(string role)
    {
        Start(role, _roles);
        return ReadyAsync(role);
    }

    /// <summary>Drops everything on a link, in a direction as seen from <paramref name="role"/>.</summary>
    public Task BlackholeAsync(string role, string target, Direction direction) =>
        SetLinkAsync(role, target, direction, Blackhole.Instance);

    /// <summary>Restores a link.</summary>
    public Task PassThroughAsync(string role, string target, Direction direction) =>
        SetLinkAsync(role, target, direction, Unthrottled.Instance);

    private RemoteActorRefProvider RemotingOf(string name) =>
        (RemoteActorRefProvider)((ExtendedActorSystem)this[name].System).Provider;

    /// <summary>Sets the mode at both ends, because either may have opened the connection.</summary>
    private async Task SetLinkAsync(string role, string target, Direction direction, ThrottleMode mode)
    {
        var mirrored = direction switch
        {
            Direction.Send => Direction.Receive,
            Direction.Receive => Direction.Send,
            var both => both,
        };
        await SetAsync(role, target, direction);
        await SetAsync(target, role, mirrored);

        async Task SetAsync(string at, string towards, Direction way)
        {
            var command = new SetThrottle(RemotingOf(towards).DefaultAddress, way, mode);
            Assert.True(await RemotingOf(at).Transport.ManagementCommand(command), $"{at} has no throttler");
        }
    }

    private sealed class Barrier
    {
        public int Arrived;

        public TaskCompletionSource Open { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
