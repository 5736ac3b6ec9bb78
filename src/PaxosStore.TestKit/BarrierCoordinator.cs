namespace PaxosStore.TestKit;

/// <summary>
/// Holds the roles of one scenario at each barrier until all have arrived. The first failure ends the scenario.
/// </summary>
/// <param name="roles">All roles.</param>
/// <param name="timeout">How long a role waits for the others.</param>
/// <param name="time">The clock of that timeout.</param>
/// <param name="passed">Gets the name of each barrier, before any role goes on.</param>
internal sealed class BarrierCoordinator(RoleName[] roles, TimeSpan timeout, TimeProvider time, Action<string> passed)
{
    private readonly Lock _gate = new();
    private readonly List<RoleName> _arrived = [];
    private readonly TaskCompletionSource<ScenarioException> _failure = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );

    private TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string? _current;
    private string? _previous;

    /// <summary>Completes with the first failure.</summary>
    public Task<ScenarioException> Failure => _failure.Task;

    /// <summary>Waits until all roles have entered the barrier.</summary>
    /// <exception cref="OperationCanceledException">The scenario has failed.</exception>
    public async Task EnterAsync(RoleName role, string barrier)
    {
        var opened = Arrive(role, barrier);
        try
        {
            await Task.WhenAny(opened, Failure).WaitAsync(timeout, time);
        }
        catch (TimeoutException)
        {
            lock (_gate)
            {
                if (!opened.IsCompleted)
                {
                    var missing = Name(roles.Except(_arrived));
                    End($"{missing} did not reach barrier '{barrier}' within {timeout.TotalSeconds} s");
                }
            }
        }

        if (Failure.IsCompleted)
        {
            throw new OperationCanceledException("The scenario has failed.");
        }
    }

    /// <summary>Records that the script of a role has thrown.</summary>
    public void Fail(RoleName role, Exception error)
    {
        lock (_gate)
        {
            var waiting = _current is null ? "" : $", and never reached barrier '{_current}'";
            End($"{Name([role])} failed {DescribeProgress()}{waiting}: {error.Message}", error);
        }
    }

    /// <summary>Records that the node of a role has died of an exception.</summary>
    public void FailNode(RoleName node, Exception error)
    {
        lock (_gate)
        {
            End($"the node '{node}' died {DescribeProgress()} of {error.GetType().Name}: {error.Message}", error);
        }
    }

    private static string Name(IEnumerable<RoleName> some) => string.Join(" and ", some.Select(r => $"role '{r}'"));

    private string DescribeProgress() =>
        _previous is null ? "before the first barrier" : $"after barrier '{_previous}'";

    private Task Arrive(RoleName role, string barrier)
    {
        lock (_gate)
        {
            var opened = _opened;
            _current ??= barrier;
            if (barrier != _current)
            {
                End($"{Name([role])} entered barrier '{barrier}', but {Name(_arrived)} entered barrier '{_current}'");
                return opened.Task;
            }

            _arrived.Add(role);
            if (roles.All(_arrived.Contains) && !Failure.IsCompleted)
            {
                passed(barrier);
                _previous = barrier;
                _current = null;
                _arrived.Clear();
                _opened = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                opened.SetResult();
            }

            return opened.Task;
        }
    }

    private void End(string reason, Exception? cause = null) =>
        _failure.TrySetResult(new ScenarioException(reason, cause));
}
