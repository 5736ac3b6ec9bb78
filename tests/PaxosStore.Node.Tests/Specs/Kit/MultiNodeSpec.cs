using System.Diagnostics;
using Akka.Actor;
using Xunit.Abstractions;

namespace PaxosStore.Node.Tests.Specs.Kit;

/// <summary>
/// A scenario in the terms of Akka's multi-node test kit: every role runs the same script, side by side, and barriers
/// keep the roles in step. docs/internals/scenarios.md shows how to write one.
/// </summary>
public abstract class MultiNodeSpec(ITestOutputHelper output)
{
    protected static readonly RoleName First = new("first");
    protected static readonly RoleName Second = new("second");
    protected static readonly RoleName Third = new("third");

    private static readonly TimeSpan BarrierTimeout = TimeSpan.FromSeconds(90);

    private readonly AsyncLocal<RoleName> _myself = new();
    private readonly Stopwatch _clock = new();
    private BarrierCoordinator? _barriers;

    /// <summary>All roles of the scenario.</summary>
    protected virtual RoleName[] Roles => [First, Second, Third];

    /// <summary>The role that runs the calling code.</summary>
    protected RoleName Myself => _myself.Value;

    protected Conductor TestConductor => new(this);

    /// <summary>The clock of the barriers' timeout.</summary>
    protected virtual TimeProvider Time => TimeProvider.System;

    /// <summary>Returns the ActorSystem of a running node.</summary>
    protected internal abstract ActorSystem SystemOf(RoleName node);

    /// <summary>Stops a node in good order, and releases its ports and files.</summary>
    protected internal abstract Task StopAsync(RoleName node);

    /// <summary>Returns the text that follows a failure in the output.</summary>
    protected virtual string CollectLogs() => "";

    /// <summary>Runs the script once for each role, side by side. Throws the first failure of any role.</summary>
    protected async Task RunAsync(Func<Task> script)
    {
        var barriers = new BarrierCoordinator(Roles, BarrierTimeout, Time, name => Narrate("barrier", $"-- {name} --"));
        _barriers = barriers;
        _clock.Start();

        // A role that hangs must not delay the report of a failure.
        await Task.WhenAny(Task.WhenAll(Roles.Select(role => Task.Run(() => RunRoleAsync(role)))), barriers.Failure);
        if (barriers.Failure.IsCompleted)
        {
            output.WriteLine(CollectLogs());
            throw await barriers.Failure;
        }

        async Task RunRoleAsync(RoleName role)
        {
            _myself.Value = role;
            try
            {
                await script();

                // Otherwise nobody would notice a role that skips the last barrier, or hangs after it.
                await barriers.EnterAsync(role, "end");
            }
            catch (Exception e)
            {
                barriers.Fail(role, e);
            }
        }
    }

    /// <summary>Runs the action on these roles, and skips it on the others.</summary>
    protected Task RunOnAsync(Func<Task> action, params RoleName[] roles)
    {
        Assert.All(roles, role => Assert.Contains(role, Roles));
        return roles.Contains(Myself) ? action() : Task.CompletedTask;
    }

    /// <summary>Waits until all roles have entered the barrier of this name.</summary>
    protected Task EnterBarrierAsync(string name) => _barriers!.EnterAsync(Myself, name);

    /// <summary>Adds a line to the story that the scenario prints. The calling role is its subject.</summary>
    protected void Log(string text) => Narrate(Myself.Name, text);

    internal void Narrate(string subject, string text) =>
        output.WriteLine($"{_clock.Elapsed.TotalSeconds, 5:F1} s  {subject, -9}  {text}");
}
