using Akka.Actor;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing.Processes;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Provides the operations for one role's script in a running scenario.</summary>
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

    public Task Eventually(string what, Func<bool> condition) => conductor.EventuallyAsync(what, condition);

    /// <summary>Writes through this member and retries until the write succeeds. The write is idempotent.</summary>
    public Task Put(string key, string value) =>
        Poll.RetryAsync(async () => await Store.ExecuteAsync(Commands.Put(key, value), conductor.End), IsTransient);

    /// <summary>Performs a linearizable read through this member and retries until it succeeds.</summary>
    public Task<string?> Get(string key) => Poll.RetryAsync(() => TryGet(key), IsTransient);

    /// <summary>Performs a linearizable read through this member, without retries.</summary>
    public async Task<string?> TryGet(string key)
    {
        var view = await Store.ReadAsync(ReadConsistency.Linearizable, conductor.End);
        return Commands.Text(view.Range(Commands.Range(key)));
    }

    /// <summary>Returns the value from this member's local state.</summary>
    public string? Local(string key) => Commands.Text(Store.View.Range(Commands.Range(key)));

    private static bool IsTransient(Exception error) =>
        error is KvException { Code: KvErrorCode.Timeout or KvErrorCode.NoLeader or KvErrorCode.LeaderChanged };
}
