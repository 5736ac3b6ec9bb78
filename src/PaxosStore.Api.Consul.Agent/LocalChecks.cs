using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Runs the probes and the timers of this host's checks, whether or not a server answers.</summary>
internal sealed class LocalChecks(
    CheckProbe probe,
    HostStore host,
    SyncLoop sync,
    AgentOptions options,
    TimeProvider time,
    ILogger<LocalChecks> logger
) : BackgroundService
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, RunningCheck> _running = [];

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(TickInterval, time);
        HostState? assigned = null;
        try
        {
            do
            {
                Update(state => state.Expire(host.Now));
                var current = host.Current;
                if (!ReferenceEquals(current, assigned))
                {
                    await AssignAsync(current.Checks.Values.Select(check => check.Record).Where(IsProbed));
                    assigned = current;
                }
            } while (await timer.WaitForNextTickAsync(stoppingToken));
        }
        finally
        {
            await AssignAsync([]);
        }
    }

    private static bool IsProbed(CatalogCheck check) =>
        check.Kind is not (CheckKind.None or CheckKind.Ttl or CheckKind.Maintenance) && !AgentLease.NeedsCatalog(check);

    /// <summary>Changes the state, and has the catalog follow at once if more than an output has changed.</summary>
    private void Update(Func<HostState, HostState> change)
    {
        var before = host.Current;
        host.Update(change);
        if (!host.Current.IsEssentially(before))
        {
            _ = sync.RequestAsync();
        }
    }

    /// <summary>Starts and stops probes to match the checks.</summary>
    private async Task AssignAsync(IEnumerable<CatalogCheck> checks)
    {
        var assigned = checks.ToDictionary(check => check.Id);
        foreach (var (id, running) in _running.ToList())
        {
            // A check that lost its output was removed and registered again, so it needs a first result.
            var continues =
                assigned.TryGetValue(id, out var check)
                && check.Definition == running.Check.Definition
                && (check.Output.Length > 0 || running.Check.Output.Length == 0);
            if (continues)
            {
                _running[id] = running with { Check = check! };
                continue;
            }

            _running.Remove(id);
            await running.Stop.CancelAsync();
            await running.Loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            running.Stop.Dispose();
        }

        foreach (var (id, check) in assigned.Where(entry => !_running.ContainsKey(entry.Key)))
        {
            var stop = new CancellationTokenSource();
            _running.Add(id, new RunningCheck(check, stop, Task.Run(() => RunAsync(check, stop.Token))));
        }
    }

    private async Task RunAsync(CatalogCheck check, CancellationToken stopping)
    {
        var definition = CheckDefinition.Parse(check.Definition);
        var evaluator = new ProbeEvaluator(CheckRole.Sole, definition);
        while (true)
        {
            // Take the script and its interval from the agent's files, never from a registration. Otherwise any client
            // that may register a check could run programs on this host, or read the output of a file's script.
            var isFromFile = host.Current.FindCheck(check.Id) is { By.File.Length: > 0 };
            var script = definition.LocalScript && isFromFile ? host.Files.Scripts.GetValueOrDefault(check.Id) : null;
            try
            {
                var observed = await ObserveAsync(check.Id, definition, script, stopping);
                Update(state =>
                    state.FindCheck(check.Id)?.Record is { } current
                    && current.Definition == check.Definition
                    && evaluator.Evaluate(current, observed) is { Result: var result }
                        ? state.WithResult(check.Id, result, host.Now)
                        : state
                );
            }
            catch (Exception e) when (!stopping.IsCancellationRequested)
            {
                // An unexpected error must not end the check.
                logger.CheckFailed(e, check.Id, options.NodeName);
            }

            // A timer cannot wait longer than 49 days.
            var interval = (script?.Definition ?? definition).Interval;
            await Task.Delay(
                new TimeSpan(Math.Clamp(interval.Ticks, MinInterval.Ticks, 49 * TimeSpan.TicksPerDay)),
                time,
                stopping
            );
        }
    }

    private async Task<ProbeResult> ObserveAsync(
        string id,
        CheckDefinition definition,
        ScriptCheck? script,
        CancellationToken stopping
    )
    {
        try
        {
            return definition.Kind switch
            {
                CheckKind.Script => script is null ? ScriptCheck.Undefined : await script.RunAsync(time, stopping),
                CheckKind.Alias => host.Current.RunAlias(id, definition, options.NodeName),
                _ => await probe.RunAsync(definition, options.Address.ToString(), stopping),
            };
        }
        catch (Exception e) when (!stopping.IsCancellationRequested)
        {
            // Nobody else runs this check. If it kept its status, a dead service could pass for ever.
            logger.CheckFailed(e, id, options.NodeName);
            return new ProbeResult(CheckStatus.Critical, $"The agent could not run the check: {e.Message}");
        }
    }

    private sealed record RunningCheck(CatalogCheck Check, CancellationTokenSource Stop, Task Loop);
}
