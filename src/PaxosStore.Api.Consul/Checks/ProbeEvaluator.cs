using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Applies the thresholds of a check to one server's probe results. It has no clock and does no I/O.</summary>
internal sealed class ProbeEvaluator(CheckRole role, CheckDefinition definition)
{
    private readonly long _failureThreshold = FailureThreshold(definition);
    private readonly long _failuresBeforeCritical = definition.FailuresBeforeCritical;
    private readonly long _successesBeforePassing = definition.SuccessBeforePassing;

    // When the primary server suspects a failure, a secondary server verifies it. The primary has already counted up to
    // the threshold, so the secondary starts one below, and a single failure confirms it.
    private long _failures = role == CheckRole.Secondary ? FailureThreshold(definition) - 1 : 0;
    private long _successes;

    /// <summary>Counts a result and returns what to report, or null while a threshold is not reached.</summary>
    internal (ProbeVerdict Verdict, ProbeResult Result)? Evaluate(CatalogCheck check, ProbeResult result)
    {
        var hasFailed = result.Status == CheckStatus.Critical;
        _failures = hasFailed ? _failures + 1 : 0;
        _successes = hasFailed ? 0 : _successes + 1;

        // A check without output has never been probed. Its first result is not subject to the thresholds: they keep
        // a measured status from flapping, and would here only prolong the initial status, which nobody has measured.
        var isFirstResult = check.Output.Length == 0;
        var isBelowThreshold = hasFailed ? _failures < _failureThreshold : _successes < _successesBeforePassing;
        if (isBelowThreshold && !isFirstResult)
        {
            return null;
        }

        if (hasFailed && role == CheckRole.Primary)
        {
            return (ProbeVerdict.Suspected, new ProbeResult(check.Status, check.Output));
        }

        var isOnlyWarning = hasFailed && !isFirstResult && _failures < _failuresBeforeCritical;
        if (isOnlyWarning && check.Status != CheckStatus.Critical)
        {
            result = result with { Status = CheckStatus.Warning };
        }

        return (role == CheckRole.Secondary ? ProbeVerdict.SecondOpinion : ProbeVerdict.Final, result);
    }

    /// <summary>The number of consecutive failures that changes the status.</summary>
    private static long FailureThreshold(CheckDefinition definition) =>
        definition.FailuresBeforeWarning > 0
            ? definition.FailuresBeforeWarning
            : Math.Max(definition.FailuresBeforeCritical, 1);
}
