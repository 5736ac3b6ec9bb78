using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Runs this host's checks and keeps their latest results. Only <see cref="SyncLoop"/> calls it.</summary>
internal sealed class LocalChecks(
    CheckProbe probe,
    FileRegistrar files,
    AgentOptions options,
    TimeProvider time,
    ILogger<LocalChecks> logger
)
{
    // Keeps a sync request below the servers' limit even if JSON escapes every character.
    private const int MaxReportLength = 64 * 1024;
    private const int ResultOverhead = 128;
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OutputInterval = TimeSpan.FromMinutes(5);

    private readonly Dictionary<string, RunningCheck> _running = [];

    /// <summary>Starts and stops probes to match the checks in the store.</summary>
    internal async Task AssignAsync(IEnumerable<AssignedCheck> checks)
    {
        var assigned = checks.ToDictionary(check => check.Stored.Id);
        foreach (var (id, running) in _running.ToList())
        {
            if (!assigned.TryGetValue(id, out var check) || !running.Continues(check))
            {
                _running.Remove(id);
                await running.Stop.CancelAsync();
                await running.Loop.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                running.Stop.Dispose();
            }
            else if (running.Check != check)
            {
                running.Check = check;
                running.StoredAt = time.GetTimestamp();
            }
        }

        foreach (var (id, check) in assigned.Where(entry => !_running.ContainsKey(entry.Key)))
        {
            var running = new RunningCheck(check, new CancellationTokenSource()) { StoredAt = time.GetTimestamp() };
            running.Loop = Task.Run(() => RunAsync(running, running.Stop.Token));
            _running.Add(id, running);
        }
    }

    /// <summary>Returns the results that the store lacks. Those that do not fit wait for the next call.</summary>
    internal IEnumerable<CheckState> GetUnreported()
    {
        var length = 0;
        foreach (var running in _running.Values.OrderBy(running => running.StoredAt))
        {
            var stored = running.Check.Stored;
            if (running.Latest is not { } latest || length >= MaxReportLength)
            {
                continue;
            }

            var isOutputDue = stored.Output.Length == 0 || time.GetElapsedTime(running.StoredAt) >= OutputInterval;
            if (latest.Status != stored.Status || (isOutputDue && latest.Output != stored.Output))
            {
                length += ResultOverhead + stored.Id.Length + latest.Output.Length;
                yield return stored with
                {
                    Status = latest.Status,
                    Output = latest.Output,
                };
            }
        }
    }

    private async Task RunAsync(RunningCheck running, CancellationToken stopping)
    {
        var stored = running.Check.Stored;
        var definition = CheckDefinition.Parse(running.Check.Definition);
        var evaluator = new ProbeEvaluator(CheckRole.Sole, definition);
        var check = new CatalogCheck(options.NodeName, stored.Id, "")
        {
            Status = stored.Status,
            Output = stored.Output,
        };
        while (true)
        {
            // Take the script and its interval from the agent's files, never from the catalog. Otherwise any client
            // that may write to the catalog could run programs on this host.
            var script = definition.LocalScript ? files.FindScript(stored.Id) : null;
            try
            {
                var observed = definition.LocalScript
                    ? await (script?.RunAsync(time, stopping) ?? Task.FromResult(ScriptCheck.Undefined))
                    : await probe.RunAsync(definition, options.Address.ToString(), stopping);
                if (evaluator.Evaluate(check, observed) is { Result: var result })
                {
                    var output = result.Output[..Math.Min(result.Output.Length, AgentProtocol.MaxOutputLength)];
                    check = check with { Status = result.Status, Output = output };
                    running.Latest = check;
                }
            }
            catch (Exception e) when (!stopping.IsCancellationRequested)
            {
                // An unexpected error must not end the check.
                logger.CheckFailed(e, check.Id, check.Node);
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

    private sealed class RunningCheck(AssignedCheck check, CancellationTokenSource stop)
    {
        public AssignedCheck Check { get; set; } = check;

        public CancellationTokenSource Stop => stop;

        public Task Loop { get; set; } = Task.CompletedTask;

        public long StoredAt { get; set; }

        /// <summary>The latest result, which the probe loop writes.</summary>
        public CatalogCheck? Latest
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        /// <summary>
        /// A check that lost its output was removed and registered again, so old results do not count.
        /// </summary>
        public bool Continues(AssignedCheck next) =>
            next.Definition == Check.Definition && (next.Stored.Output.Length > 0 || Check.Stored.Output.Length == 0);
    }
}
