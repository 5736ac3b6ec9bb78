using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>A check that this server runs. While a probe is running, only that probe changes the object.</summary>
internal sealed class ScheduledCheck
{
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);

    public ScheduledCheck(CatalogCheck check, CatalogRunner runner, CheckRole role, TimeSpan now)
    {
        Check = check;
        Runner = runner;
        Role = role;
        Definition = CheckDefinition.Parse(check.Definition);
        Evaluator = new ProbeEvaluator(role, Definition);

        // A random delay spreads out the checks taken over from a failed server. A secondary probes immediately.
        DueAt = role == CheckRole.Secondary ? now : now + (Interval * Random.Shared.NextDouble());
    }

    public CatalogCheck Check { get; }

    public CatalogRunner Runner { get; }

    public CheckRole Role { get; }

    public CheckDefinition Definition { get; }

    public ProbeEvaluator Evaluator { get; }

    public TimeSpan Interval => Definition.Interval > MinInterval ? Definition.Interval : MinInterval;

    public Task Probe { get; set; } = Task.CompletedTask;

    public TimeSpan DueAt { get; set; }

    /// <summary>The earliest time at which a new output is written without a change of status.</summary>
    public TimeSpan OutputDueAt { get; set; }

    public bool Matches(CatalogCheck check, CatalogRunner runner, CheckRole role) =>
        Check.Definition == check.Definition && Runner == runner && Role == role;
}
