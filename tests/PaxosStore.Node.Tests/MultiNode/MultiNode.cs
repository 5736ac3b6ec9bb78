using Akka.Actor;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>The running scenario as one role sees it. Each role's script gets one of these.</summary>
public sealed class MultiNode(TestConductor conductor, RoleName role)
{
    public RoleName Myself => role;

    public TestConductor Conductor => conductor;

    public ActorSystem System => conductor.System(role);

    public IKvStore Store => conductor.Node(role).Store;

    public bool IsNode(params RoleName[] roles) => roles.Contains(role);

    /// <summary>Runs the action on these roles only.</summary>
    public Task RunOn(Func<Task> action, params RoleName[] roles) => IsNode(roles) ? action() : Task.CompletedTask;

    public Task EnterBarrier(string name) => conductor.EnterBarrierAsync(name);

    public Task Blackhole(RoleName node, RoleName target, Direction direction) =>
        conductor.BlackholeAsync(node, target, direction);

    public Task PassThrough(RoleName node, RoleName target, Direction direction) =>
        conductor.PassThroughAsync(node, target, direction);

    public Task Throttle(RoleName node, RoleName target, Direction direction, double bytesPerSecond) =>
        conductor.ThrottleAsync(node, target, direction, bytesPerSecond);

    public Task Exit(RoleName node) => conductor.ExitAsync(node);

    public void StartNewSystem(RoleName node) => conductor.StartNewSystem(node);

    public Task Eventually(string what, Func<bool> holds) => conductor.EventuallyAsync(what, holds);

    /// <summary>
    /// Writes through this member and repeats the write until it succeeds. Repeats are harmless, because they set the
    /// same key.
    /// </summary>
    public async Task Put(string key, string value)
    {
        while (true)
        {
            try
            {
                await Store.ExecuteAsync(Commands.Put(key, value), conductor.End);
                return;
            }
            catch (KvException e)
                when (e.Code is KvErrorCode.Timeout or KvErrorCode.NoLeader or KvErrorCode.LeaderChanged)
            {
                await Task.Delay(20, conductor.End);
            }
        }
    }

    /// <summary>Reads through this member, linearizably, and repeats the read until it succeeds.</summary>
    public async Task<string?> Get(string key)
    {
        while (true)
        {
            try
            {
                return await TryGet(key);
            }
            catch (KvException e)
                when (e.Code is KvErrorCode.Timeout or KvErrorCode.NoLeader or KvErrorCode.LeaderChanged)
            {
                await Task.Delay(20, conductor.End);
            }
        }
    }

    /// <summary>Reads once through this member, linearizably.</summary>
    public async Task<string?> TryGet(string key)
    {
        var view = await Store.ReadAsync(ReadConsistency.Linearizable, conductor.End);
        return Commands.Text(view.Range(Commands.Range(key)));
    }

    /// <summary>The value in this member's own state.</summary>
    public string? Local(string key) => Commands.Text(Store.View.Range(Commands.Range(key)));
}
