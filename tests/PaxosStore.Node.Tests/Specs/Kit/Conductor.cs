using Akka.Actor;
using Akka.Remote;
using Akka.Remote.Transport;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.Specs.Kit;

/// <summary>Injects the faults of a scenario. Any role may call it.</summary>
public sealed class Conductor(MultiNodeSpec spec)
{
    /// <summary>Drops all messages on a link, in a direction as seen from <paramref name="node"/>.</summary>
    public async Task BlackholeAsync(RoleName node, RoleName target, Direction direction)
    {
        await SetLinkAsync(node, target, direction, Blackhole.Instance);
        Log($"drops all messages {Describe(node, target, direction)}");
    }

    /// <summary>Ends a <see cref="BlackholeAsync"/>.</summary>
    public async Task PassThroughAsync(RoleName node, RoleName target, Direction direction)
    {
        await SetLinkAsync(node, target, direction, Unthrottled.Instance);
        Log($"lets messages pass {Describe(node, target, direction)}");
    }

    /// <summary>Crashes a node: its actors end at once, and it hands nothing over. Its role goes on.</summary>
    public async Task ExitAsync(RoleName node)
    {
        Log($"crashes {node}");
        await spec.SystemOf(node).Terminate();
        await spec.StopAsync(node);
    }

    /// <summary>Stops a node as SIGTERM does. Its role goes on.</summary>
    public Task ShutdownAsync(RoleName node)
    {
        Log($"shuts {node} down");
        return spec.StopAsync(node);
    }

    private static string Describe(RoleName node, RoleName target, Direction direction) =>
        direction switch
        {
            Direction.Send => $"from {node} to {target}",
            Direction.Receive => $"from {target} to {node}",
            _ => $"between {node} and {target}",
        };

    private void Log(string text) => spec.Narrate("conductor", text);

    private RemoteActorRefProvider RemotingOf(RoleName node) =>
        (RemoteActorRefProvider)((ExtendedActorSystem)spec.SystemOf(node)).Provider;

    /// <summary>Sets the mode at both ends, because either may have opened the connection.</summary>
    private async Task SetLinkAsync(RoleName node, RoleName target, Direction direction, ThrottleMode mode)
    {
        var mirrored = direction switch
        {
            Direction.Send => Direction.Receive,
            Direction.Receive => Direction.Send,
            var both => both,
        };
        await SetAsync(node, target, direction);
        await SetAsync(target, node, mirrored);

        async Task SetAsync(RoleName at, RoleName towards, Direction way)
        {
            var command = new SetThrottle(RemotingOf(towards).DefaultAddress, way, mode);
            Assert.True(await RemotingOf(at).Transport.ManagementCommand(command), $"{at} has no throttler");
        }
    }
}
