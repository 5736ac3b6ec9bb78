using System.Diagnostics.Metrics;
using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Runs this server's share of the health checks. The server holds a lease in the replicated state while there are
/// checks; when it dies or loses the quorum, the lease ends and its checks move to the others. They inherit each
/// status, and need the full number of results in a row to change it.
/// </summary>
internal sealed class CheckRunner(
    IKvStore store,
    CheckProbe probe,
    TimeProvider time,
    IMeterFactory meters,
    ILogger<CheckRunner> logger
) : BackgroundService
{
    private const int MaxProbes = 1024;

    // Reading all checks takes at most one part in so many of the time, however often they change.
    private const int RefreshShare = 20;

    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ShortestInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongestRefreshPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RenewalPause = TimeSpan.FromSeconds(1);

    // A new output alone is written this rarely: dashboards need it, services do not.
    private static readonly TimeSpan OutputPause = TimeSpan.FromMinutes(5);

    // A result that is older than its probe may take comes from a process that stood still.
    private static readonly TimeSpan LatestAfterTimeout = TimeSpan.FromSeconds(2);

    private readonly List<Task> _running = [];
    private readonly Counter<long> _probes = meters
        .CreateApiMeter()
        .Counter("paxosstore_consul_probes_total", "Probes that this server has made.");
    private readonly Counter<long> _overruled = meters
        .CreateApiMeter()
        .Counter(
            "paxosstore_consul_probes_overruled_total",
            "Probes that succeeded here while another server's failed."
        );
    private readonly long _start = time.GetTimestamp();
    private volatile Dictionary<(string Node, string Id), Run> _runs = [];
    private volatile CatalogRunner[] _runners = [];
    private volatile bool _hasChecks;
    private long _seen = -1;
    private TimeSpan _refreshAt;

    private TimeSpan Now => time.GetElapsedTime(_start);

    /// <summary>One check as it is run here. While <see cref="Probing"/> runs, only that task changes it.</summary>
    private sealed class Run
    {
        public Run(CatalogCheck check, CatalogRunner runner, CheckRole role, TimeSpan now)
        {
            Check = check;
            Runner = runner;
            Definition = JsonElement.Parse(check.Definition);
            Duty = new CheckDuty(
                role,
                Definition.Signed("SuccessBeforePassing"),
                Definition.Signed("FailuresBeforeCritical")
            );

            // A random start keeps the checks of a dead server from running all at once. A doubt does not wait.
            DueAt = role == CheckRole.Second ? now : now + (Interval * Random.Shared.NextDouble());
        }

        public CatalogCheck Check { get; }

        public CatalogRunner Runner { get; }

        public JsonElement Definition { get; }

        public CheckDuty Duty { get; }

        public TimeSpan Interval =>
            Definition.Duration("Interval") is var given && given > ShortestInterval ? given : ShortestInterval;

        public Task Probing { get; set; } = Task.CompletedTask;

        public TimeSpan DueAt { get; set; }

        public TimeSpan OutputAt { get; set; }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var meter = meters.CreateApiMeter();
        meter.Gauge("paxosstore_consul_check_runners", "Live servers that run health checks.", () => _runners.Length);
        meter.Gauge("paxosstore_consul_checks", "Health checks that this server runs.", () => _runs.Count);
        await await Task.WhenAny(RenewAsync(stoppingToken), ScheduleAsync(stoppingToken));
    }

    private async Task RenewAsync(CancellationToken stopping)
    {
        while (true)
        {
            // Without checks the log of an idle store stands still.
            var renews = _hasChecks && store.Status.LeaderId != 0;
            try
            {
                if (renews)
                {
                    await store.ExecuteAsync(
                        new RunnerAliveCommand(store.Status.MemberId, Lifetime) { Caller = Caller.Node },
                        stopping
                    );
                }
            }
            catch (KvException e)
            {
                logger.RunnerNotRenewed(e.Code);
            }

            await Task.Delay(renews ? RenewalPause : Turn, time, stopping);
        }
    }

    private async Task ScheduleAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(Turn, time);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (!store.HasState || store.Status.LeaderId == 0)
            {
                continue;
            }

            Refresh();
            _running.RemoveAll(probing => probing.IsCompleted);

            // The longest wait goes first, so that slow targets starve no other check.
            var now = Now;
            var due = _runs.Values.Where(run => run.Probing.IsCompleted && run.DueAt <= now).OrderBy(run => run.DueAt);
            foreach (var run in due.Take(MaxProbes - _running.Count))
            {
                _running.Add(run.Probing = RunAsync(run, stopping));
            }
        }
    }

    /// <summary>Finds this server's share in the newest state.</summary>
    private void Refresh()
    {
        var catalog = new CatalogView(store.View);
        var begun = Now;
        var member = store.Status.MemberId;
        if (begun < _refreshAt || catalog.LastChangeOfDuties == _seen)
        {
            return;
        }

        var runners = catalog.Runners.ToArray();
        var self = Array.Find(runners, runner => runner.Member == member);
        var checks = catalog.Checks.Select(check => check.Record).Where(IsProbed).ToList();
        var runs = new Dictionary<(string, string), Run>();
        foreach (var check in checks)
        {
            var role = CheckDuty.RoleOf(member, runners, check, catalog.Doubter(check.Node, check.Id));
            if (role == CheckRole.None)
            {
                continue;
            }

            var stays =
                _runs.TryGetValue((check.Node, check.Id), out var run)
                && (run.Check.Definition, run.Runner, run.Duty.Role) == (check.Definition, self, role);
            runs[(check.Node, check.Id)] = stays ? run! : new Run(check, self, role, begun);
        }

        _runs = runs;
        _runners = runners;
        _hasChecks = checks.Count > 0;
        _seen = catalog.LastChangeOfDuties;
        _refreshAt = begun + new TimeSpan(Math.Min((Now - begun).Ticks * RefreshShare, LongestRefreshPause.Ticks));
    }

    private static bool IsProbed(CatalogCheck check) => check.Kind is "http" or "tcp" or "grpc" or "alias";

    private async Task RunAsync(Run run, CancellationToken stopping)
    {
        try
        {
            var catalog = new CatalogView(store.View);
            var begun = Now;
            var probed = catalog.Check(run.Check.Node, run.Check.Id);
            if (probed is null || !IsProbed(probed.Record) || probed.Record.Definition != run.Check.Definition)
            {
                return;
            }

            var address = catalog.Node(run.Check.Node)!.Record.Address;
            var result =
                run.Check.Kind == "alias"
                    ? Alias(run)
                    : await probe.RunAsync(run.Check.Kind, run.Definition, address, stopping);
            _probes.Add(1);
            if (Now - begun <= CheckProbe.TimeoutOf(run.Definition) + LatestAfterTimeout)
            {
                await ReportAsync(run, probed, result, stopping);
            }
        }
        catch (KvException e)
        {
            // The next result is written instead.
            logger.CheckNotWritten(run.Check.Id, run.Check.Node, e.Code);
        }
        catch (Exception e) when (!stopping.IsCancellationRequested)
        {
            // One client's definition must not stop the checks of all others.
            logger.CheckFailed(e, run.Check.Id, run.Check.Node);
        }
        finally
        {
            run.DueAt = Now + run.Interval;
        }
    }

    private async Task ReportAsync(
        Run run,
        Recorded<CatalogCheck> probed,
        ProbeResult result,
        CancellationToken stopping
    )
    {
        var check = probed.Record;
        var catalog = new CatalogView(store.View);
        var doubter = catalog.Doubter(check.Node, check.Id);
        if (CheckDuty.RoleOf(run.Runner.Member, [.. catalog.Runners], check, doubter) != run.Duty.Role)
        {
            return;
        }

        if (run.Duty.Take(check, result) is not var (verdict, shown))
        {
            return;
        }

        if (
            verdict == ProbeVerdict.Second
            && shown.Status != CheckStatus.Critical
            && check.Status != CheckStatus.Critical
        )
        {
            _overruled.Add(1);
        }

        var movesDoubt =
            verdict != ProbeVerdict.Second && doubter != (verdict == ProbeVerdict.Doubt ? run.Runner.Member : 0);
        var isOutputDue = shown.Output != check.Output && (check.Output.Length == 0 || Now >= run.OutputAt);
        if (shown.Status == check.Status && !movesDoubt && !isOutputDue)
        {
            return;
        }

        run.OutputAt = Now + OutputPause;
        var status = new CheckStatusCommand(check.Node, check.Id, shown.Status, shown.Output, probed.ModRevision);
        await store.ExecuteAsync(new ProbeCommand(run.Runner, verdict, status) { Caller = Caller.Node }, stopping);
    }

    private ProbeResult Alias(Run run)
    {
        var catalog = new CatalogView(store.View);
        var node = run.Definition.Text("AliasNode") is { Length: > 0 } given ? given : run.Check.Node;
        var service = run.Definition.Text("AliasService");
        if (service.Length > 0 && catalog.Service(node, service) is null)
        {
            return new ProbeResult(CheckStatus.Critical, $"Service {service} could not be found on node {node}");
        }

        var worst = catalog
            .ChecksOf(node)
            .Select(check => check.Record)
            .Where(check =>
                check.Id != run.Check.Id
                && (
                    check.ServiceId.Length == 0
                    || string.Equals(check.ServiceId, service, StringComparison.OrdinalIgnoreCase)
                )
            )
            .Select(check => check.Status)
            .DefaultIfEmpty(CheckStatus.Passing)
            .Max();
        return new ProbeResult(worst, worst == CheckStatus.Passing ? "All checks passing." : "Aliased check failing.");
    }
}
