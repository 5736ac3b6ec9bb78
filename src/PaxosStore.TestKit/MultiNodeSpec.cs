using System.Diagnostics;

namespace PaxosStore.TestKit;

/// <summary>
/// A scenario in the terms of Akka's multi-node test kit: every role runs the same script, side by side, and barriers
/// keep the roles in step. To write one, derive from <see cref="ApplicationSpec"/>.
/// </summary>
public abstract class MultiNodeSpec
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly Action<string> _output;
    private readonly AsyncLocal<RoleName?> _myself = new();
    private readonly Stopwatch _clock = new();
    private BarrierCoordinator? _barriers;
    private volatile bool _hasEnded;

    /// <summary>Only the kit's own classes can derive from this one.</summary>
    /// <param name="output">Gets the scenario's story.</param>
    protected MultiNodeSpec(Action<string> output) => _output = output;

    /// <summary>All roles. The default is <see cref="First"/>, <see cref="Second"/> and <see cref="Third"/>.</summary>
    protected virtual IReadOnlyList<RoleName> Roles => [First, Second, Third];

    /// <summary>The role <c>first</c>.</summary>
    protected static RoleName First => new("first");

    /// <summary>The role <c>second</c>.</summary>
    protected static RoleName Second => new("second");

    /// <summary>The role <c>third</c>.</summary>
    protected static RoleName Third => new("third");

    /// <summary>The roles whose nodes run when the script begins. The default is all roles.</summary>
    protected virtual IReadOnlyList<RoleName> InitialParticipants => Roles;

    /// <summary>The role that runs the calling code.</summary>
    /// <exception cref="InvalidOperationException">The caller is no part of the script.</exception>
    protected RoleName Myself =>
        _myself.Value ?? throw new InvalidOperationException("Only the script that you pass to RunAsync has a role.");

    /// <summary>How long a role waits for a condition. The default is 90 seconds.</summary>
    protected virtual TimeSpan MaxWait => TimeSpan.FromSeconds(90);

    /// <summary>
    /// How long a role waits at a barrier. The default is twice <see cref="MaxWait"/>, so that a condition that fails
    /// is reported before the barrier that waits for it.
    /// </summary>
    protected virtual TimeSpan BarrierTimeout => 2 * MaxWait;

    /// <summary>The clock of <see cref="BarrierTimeout"/>.</summary>
    private protected virtual TimeProvider Time => TimeProvider.System;

    internal void Narrate(string subject, string text)
    {
        // After a failure, other roles may still run. A test framework rejects output of a test that has ended.
        if (!_hasEnded)
        {
            _output($"{_clock.Elapsed.TotalSeconds, 5:F1} s  {subject, -9}  {text}");
        }
    }

    internal void ThrowIfUnknown(IEnumerable<RoleName> roles)
    {
        if (roles.Except(Roles).ToList() is [var unknown, ..])
        {
            throw new ArgumentException($"The scenario has no role '{unknown}'. Override Roles to add it.");
        }
    }

    internal void ThrowIfEnded()
    {
        if (_hasEnded)
        {
            throw new OperationCanceledException("The scenario has ended.");
        }
    }

    /// <summary>Adds a line to the output, also after the script has ended.</summary>
    private protected void Print(string text) => _output(text);

    /// <summary>Ends the scenario, because a node has died of an exception.</summary>
    private protected void FailNode(RoleName node, Exception error) => _barriers!.FailNode(node, error);

    /// <summary>Starts the <see cref="InitialParticipants"/> and all that they need.</summary>
    private protected abstract Task SetUpAsync();

    /// <summary>Ends all nodes. It also runs after a failure of <see cref="SetUpAsync"/>.</summary>
    private protected abstract Task TearDownAsync();

    /// <summary>Returns the text that follows a failure in the output.</summary>
    private protected virtual string CollectLogs() => "";

    /// <summary>Starts the nodes, runs the script once for each role, side by side, and ends the nodes.</summary>
    /// <exception cref="ScenarioException">A role has thrown or missed a barrier, or a node has died.</exception>
    protected async Task RunAsync(Func<Task> script)
    {
        ArgumentNullException.ThrowIfNull(script);
        ThrowIfRolesAreInvalid();
        var barriers = new BarrierCoordinator([.. Roles], BarrierTimeout, Time, name =>
            Narrate("barrier", $"-- {name} --")
        );
        if (Interlocked.CompareExchange(ref _barriers, barriers, null) is not null)
        {
            throw new InvalidOperationException("An instance runs one scenario. Create an instance for each test.");
        }

        _clock.Start();
        try
        {
            // The test framework's synchronization context may have fewer threads than the scenario has roles.
            await Task.Run(() => RunRolesAsync(script, barriers)).ConfigureAwait(false);
        }
        catch
        {
            _output(CollectLogs());
            throw;
        }
        finally
        {
            _hasEnded = true;
            await TearDownAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Runs the action on these roles. The other roles skip it, and don't wait for it.</summary>
    protected Task RunOnAsync(Func<Task> action, params IReadOnlyList<RoleName> roles)
    {
        ArgumentNullException.ThrowIfNull(action);
        ArgumentOutOfRangeException.ThrowIfZero(roles.Count, nameof(roles));
        ThrowIfUnknown(roles);
        return roles.Contains(Myself) ? action() : Task.CompletedTask;
    }

    /// <summary>Waits until all roles have entered the barrier of this name, also those whose node is down.</summary>
    protected Task EnterBarrierAsync(string name)
    {
        var role = Myself;
        return _barriers!.EnterAsync(role, name);
    }

    /// <inheritdoc cref="AwaitConditionAsync(string, Func{Task{bool}})"/>
    protected Task AwaitConditionAsync(string description, Func<bool> condition) =>
        AwaitConditionAsync(description, () => Task.FromResult(condition()));

    /// <summary>Waits until a condition holds, and adds its description to the story.</summary>
    /// <param name="description">What the condition means, such as <c>another node bills</c>.</param>
    /// <param name="condition">Runs every 50 ms. An exception fails the scenario.</param>
    /// <exception cref="TimeoutException">The condition did not hold within <see cref="MaxWait"/>.</exception>
    protected async Task AwaitConditionAsync(string description, Func<Task<bool>> condition)
    {
        if (!await PollAsync(condition, until: true, MaxWait).ConfigureAwait(false))
        {
            throw new TimeoutException($"waited {MaxWait.TotalSeconds} s in vain until {description}");
        }

        Log($"sees that {description}");
    }

    /// <inheritdoc cref="ExpectAlwaysAsync(string, TimeSpan, Func{Task{bool}})"/>
    protected Task ExpectAlwaysAsync(string description, TimeSpan duration, Func<bool> condition) =>
        ExpectAlwaysAsync(description, duration, () => Task.FromResult(condition()));

    /// <summary>Checks for some time that a condition holds, and adds its description to the story.</summary>
    /// <param name="description">What the condition means, such as <c>at most one node bills</c>.</param>
    /// <param name="duration">How long to check. Keep it below <see cref="BarrierTimeout"/>.</param>
    /// <param name="condition">Runs every 50 ms. An exception fails the scenario.</param>
    /// <exception cref="ScenarioException">The condition was false once.</exception>
    protected async Task ExpectAlwaysAsync(string description, TimeSpan duration, Func<Task<bool>> condition)
    {
        if (await PollAsync(condition, until: false, duration).ConfigureAwait(false))
        {
            throw new ScenarioException($"it is not true that {description}");
        }

        Log($"sees for {duration.TotalSeconds} s that {description}");
    }

    /// <summary>Adds a line to the story that the scenario prints. The calling role is its subject.</summary>
    protected void Log(string text) => Narrate(_myself.Value?.Name ?? "scenario", text);

    private void ThrowIfRolesAreInvalid()
    {
        if (Roles.Count == 0 || Roles.Distinct().Count() < Roles.Count)
        {
            throw new InvalidOperationException("Roles needs at least one role, and a different name for each.");
        }

        ThrowIfUnknown(InitialParticipants);
    }

    private async Task RunRolesAsync(Func<Task> script, BarrierCoordinator barriers)
    {
        await SetUpAsync();

        // A role that hangs must not delay the report of a failure.
        await Task.WhenAny(Task.WhenAll(Roles.Select(role => Task.Run(() => RunRoleAsync(role)))), barriers.Failure);
        if (barriers.Failure.IsCompleted)
        {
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

    /// <summary>Returns whether the condition had the given value within the limit.</summary>
    private async Task<bool> PollAsync(Func<Task<bool>> condition, bool until, TimeSpan limit)
    {
        var start = Stopwatch.GetTimestamp();
        while (await condition().WaitAsync(MaxWait).ConfigureAwait(false) != until)
        {
            if (Stopwatch.GetElapsedTime(start) >= limit)
            {
                return false;
            }

            await Task.Delay(PollInterval).ConfigureAwait(false);
            ThrowIfEnded();
        }

        return true;
    }
}
