namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>One role of a running scenario, in the terms of Akka's multi-node test kit.</summary>
internal sealed class MultiNode(InProcessCluster conductor, string role)
{
    public string Myself => role;

    /// <summary>Runs the action on these roles only.</summary>
    public Task RunOn(Func<Task> action, params string[] roles) => roles.Contains(role) ? action() : Task.CompletedTask;

    public Task EnterBarrier(string name) => conductor.EnterBarrierAsync(name);

    public Task Put(string key, string value) => conductor.PutAsync(role, key, value);

    public Task<string?> Get(string key) => conductor.GetAsync(role, key);
}
