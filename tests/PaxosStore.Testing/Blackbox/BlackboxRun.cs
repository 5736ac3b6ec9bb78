using System.ComponentModel;
using System.Diagnostics;
using Grpc.Core;
using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.Blackbox.Faults;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Runs clients against real processes before, during and after the faults of a plan. Then reads the log back,
/// compares all members and runs the checkers.
/// </summary>
public sealed class BlackboxRun
{
    private readonly RunPlan _plan;
    private readonly RunOptions _options;
    private readonly FaultCounts _counts = new();
    private readonly HistoryRecorder _recorder = new();
    private readonly LogRecorder _logRecorder = new();
    private readonly LeaderTracker _leaders = new();
    private readonly Credentials _credentials = new();
    private readonly ApiPorts _ports = new();
    private readonly List<string> _findings = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private AkkaNodes? _nodes;
    private string? _goClient;
    private int _acknowledgedBeforeFaults;
    private double _rate;
    private long _events;

    private BlackboxRun(RunPlan plan, RunOptions options)
    {
        _plan = plan;
        _options = options;
    }

    /// <summary>
    /// Gets the command that gives a member on PostgreSQL its own share of the CPU. Linux divides the CPU among
    /// sessions first, and each process of PostgreSQL has one. A restarting member compiles its database libraries on
    /// one thread, which would otherwise compete with every thread of the clients and of the other members.
    /// </summary>
    private string[] CpuShareWrapper =>
        _plan.Journal is JournalChoice.Postgres or JournalChoice.PostgresEach ? ["setsid"] : [];

    /// <summary>Generates the plan for a seed. Without a journal, the seed chooses files or SQLite.</summary>
    public static RunPlan PlanOf(int seed, JournalChoice? journal = null) =>
        journal is { } chosen ? PlanGenerator.FromSeed(seed, chosen) : PlanGenerator.FromSeed(seed);

    /// <summary>Generates the plan for a seed, with members that are embedded in an Akka cluster.</summary>
    public static RunPlan AkkaPlanOf(int seed) => PlanGenerator.ForAkka(seed);

    /// <summary>Gets descriptions of the faults that this machine cannot inject.</summary>
    public static IReadOnlyList<string> Missing => [.. FaultTools.Missing()];

    /// <summary>Executes a plan.</summary>
    public static Task<RunOutcome> RunAsync(RunPlan plan, RunOptions options) =>
        new BlackboxRun(plan, options).RunAsync();

    private async Task<RunOutcome> RunAsync()
    {
        _goClient = _plan.ClientKinds.Contains(ClientKind.Go) ? await GoClient.BuildAsync() : null;
        using var network = new PeerNetwork(_counts);
        using var nodes = _plan.IsAkka ? new AkkaNodes(network, _plan.Nodes) : null;
        _nodes = nodes;
        await using var journals = await Journals.StartAsync(_plan.Journal, _plan.Nodes);
        TestCluster? cluster = null;
        try
        {
            cluster = TestCluster.Prepare(ClusterPlan(network) with { Journals = journals });
            var started = cluster;
            network.Serve(() => started.Created);
            var recording = await RunClusterAsync(cluster, network);
            return await EndAsync(cluster, recording);
        }
        finally
        {
            if (cluster is not null)
            {
                await TearDownAsync(cluster);
            }
        }
    }

    private ClusterPlan ClusterPlan(PeerNetwork network) =>
        new($"blackbox-{_plan.Seed}", _plan.Nodes, [.. _plan.Flags])
        {
            Target =
                _options.Build is { } build ? Target.OfManagedBuild(build)
                : _plan.IsAkka ? Target.Application
                : Target.UnderTest,
            Ports = network.NewPorts,
            FlagsOf = index =>
                _nodes is null ? _ports.Allocate($"n{index + 1}") : [.. _nodes.FlagsOf(index), "--app-careless=true"],
            Token = () => _credentials.Token,
            Wrapper = member =>
                [
                    .. CpuShareWrapper,
                    .. _plan.Has("full-disk") && FaultTools.Sandbox ? DiskFaults.SmallDiskWrapper(member) : [],
                    .. _plan.Has("clock") && FaultTools.FakeTime is not null ? MemberFaults.ClockWrapper(member) : [],
                ],
        };

    /// <summary>
    /// Runs the cluster under load and faults until the clients stop. Exceptions are recorded as findings.
    /// </summary>
    private async Task<RunRecording> RunClusterAsync(TestCluster cluster, PeerNetwork network)
    {
        var context = new FaultContext(cluster, network, _leaders, _counts, _plan.Seed) { Credentials = _credentials };
        var recording = new RunRecording(_recorder, _logRecorder, _leaders, context);
        using var stop = new CancellationTokenSource();
        var watching = Task.CompletedTask;
        try
        {
            if (_plan.IsOld)
            {
                OldBackup.RestoreInto(cluster.Members.Select(member => member.DataDirectory));
            }

            await cluster.StartAllAsync();
            await WaitJoinedAsync(cluster);

            // The clients of both APIs compete for the same keys.
            await cluster.Clients[0].ShareAllKeysAsync();
            if (_plan.IsOld)
            {
                await BeginOldLogAsync(cluster);
            }

            if (_plan.Has("auth"))
            {
                await AdminFaults.AddRootAsync(cluster);
            }

            watching = Task.WhenAll(
                _leaders.RunAsync(cluster, stop.Token),
                context.MonitorMembersAsync(stop.Token),
                CompactAsync(cluster, recording, stop.Token)
            );
            await using var watchers = new Watchers(cluster, _logRecorder, _credentials, _plan.Seed);
            try
            {
                if (await LoadAsync(context))
                {
                    var checker = new FinalStateChecker(context, _logRecorder, recording, watchers, _findings);
                    recording.Dumps = await checker.RunAsync(includeMemberLogs: _plan.CompactEvery == 0);
                }
            }
            finally
            {
                await watchers.StopAsync();
                _events = watchers.EventCount;
                recording.Subscriptions = watchers.Subscriptions;
            }
        }
        catch (Exception e)
            when (e is TimeoutException or InvalidOperationException or RpcException or Win32Exception or IOException)
        {
            _findings.Add($"liveness: {e.Message}");
        }
        catch (Exception e)
        {
            // A malformed reply fails this run, but must not end the campaign.
            _findings.Add($"client: {e}");
        }
        finally
        {
            await stop.CancelAsync();
            await watching;
        }

        _findings.AddRange(context.Violations.Select(v => $"node: {v}"));
        return recording;
    }

    private async Task BeginOldLogAsync(TestCluster cluster)
    {
        var status = await cluster.Clients[0].Maintenance.StatusAsync(new Etcdserverpb.StatusRequest());
        if (status.RaftAppliedIndex < OldBackup.Age || status.Header.Revision < OldBackup.Age)
        {
            throw new InvalidOperationException($"the restored cluster is not old: {status}");
        }

        _logRecorder.BeginAfter(status.Header.Revision);

        // A member that lags would answer a serializable read with a revision from before the recorded log.
        await Task.WhenAll(cluster.Clients.Select(client => client.ReadRevisionAsync(TimeSpan.FromSeconds(30))));
    }

    /// <summary>
    /// Applies load before, during and after the faults. Returns false if too little is acknowledged before them.
    /// </summary>
    private async Task<bool> LoadAsync(FaultContext context)
    {
        var password = _plan.Has("auth") ? AdminFaults.Password : null;
        var access = new ClusterAccess(context.Cluster, _ports, _credentials, password) { Nodes = _nodes };
        await using var load = new LoadGenerator(
            context.Cluster,
            _recorder,
            unchecked(_plan.Seed * 31),
            _plan.Clients,
            ClusterAccess.Timeout,
            usesAllOperations: true
        );
        AddOtherClients(load, access);
        await using var locks = new LockWorkload(access, _recorder, _counts, _plan);
        await WarmUpAsync();
        var before = (Operations: _recorder.Acknowledged, Clock: Stopwatch.StartNew());
        await Task.Delay(TimeSpan.FromSeconds(_plan.Before));
        var hasWorked = await Poll.TryUntilAsync(
            () => _recorder.Acknowledged >= RunOptions.MinOperations,
            _options.RecoveryTimeout
        );
        _acknowledgedBeforeFaults = _recorder.Acknowledged;
        _rate = (_acknowledgedBeforeFaults - before.Operations) / before.Clock.Elapsed.TotalSeconds;
        if (!hasWorked)
        {
            return false;
        }

        await InjectAsync(context);
        await HealAsync(context);
        if (await LastingSlowness.FindStallAsync(context, _plan, _options.RecoveryTimeout) is { } stall)
        {
            _findings.Add($"liveness: {stall}");
        }

        await WaitServingAsync(context);
        var healed = _recorder.Acknowledged;
        await Task.Delay(TimeSpan.FromSeconds(_plan.After));
        if (!await Poll.TryUntilAsync(() => _recorder.Acknowledged > healed, _options.RecoveryTimeout))
        {
            _findings.Add("liveness: nothing was acknowledged after all faults were healed");
        }

        await Task.WhenAll(load.StopAsync(), locks.StopAsync());
        return true;
    }

    private void AddOtherClients(LoadGenerator load, ClusterAccess access)
    {
        for (var i = 0; i < _plan.Clients; i++)
        {
            if (access.Nodes is { } nodes)
            {
                load.Add(random => new AkkaClient(nodes, _counts, random));
            }
            else if (i % 2 == 0)
            {
                load.Add(random => new ConsulClient(access, random));
                load.Add(random => new ZooKeeperClient(access, random));
                load.Add(random => new DotNetClient(access, random));
                load.Add(random => new HttpFacadeClient(access, random));
                if (_goClient is { } program)
                {
                    load.Add(random => new GoClient(program, access, random));
                }
            }
        }
    }

    /// <summary>Waits for the Akka cluster, if the run has one. Downing a node and joining again takes long.</summary>
    private Task WaitJoinedAsync(TestCluster cluster) =>
        _nodes?.WaitJoinedAsync(cluster, 2 * _options.RecoveryTimeout) ?? Task.CompletedTask;

    /// <summary>Waits for a reply to each kind of client, so that the rate does not include start-up costs.</summary>
    private async Task WarmUpAsync() =>
        await Poll.TryUntilAsync(
            () =>
                ClientCounts
                    .Of(_plan.ClientKinds, _recorder.Snapshot(), [])
                    .Values.All(counts => counts.Acknowledged > 0),
            _options.RecoveryTimeout
        );

    private async Task InjectAsync(FaultContext context)
    {
        using var heal = new CancellationTokenSource();
        var begin = Stopwatch.StartNew();
        var faults = _plan
            .Faults.Select(async fault =>
            {
                await FaultContext.WaitAsync(TimeSpan.FromSeconds(fault.At), heal.Token);
                await FaultTable.InjectAsync(context, fault, heal.Token);
            })
            .ToArray();
        var all = Task.WhenAll(faults);
        await Task.WhenAny(all, Task.Delay(TimeSpan.FromSeconds(_plan.Faulty)));
        await heal.CancelAsync();
        await all;
        context.Mark("faults", "", HistoryRecorder.Now - (long)begin.Elapsed.TotalNanoseconds);
    }

    /// <summary>Waits until every member serves requests. The faults have already been reverted.</summary>
    private async Task HealAsync(FaultContext context)
    {
        var from = HistoryRecorder.Now;
        if (_plan.Has("auth"))
        {
            await AdminFaults.DisableAuthAsync(context);
        }

        await WaitServingAsync(context);
        context.Mark("healing", "", from);
    }

    private async Task WaitServingAsync(FaultContext context)
    {
        await WaitJoinedAsync(context.Cluster);
        foreach (var member in context.Cluster.Members)
        {
            await context.Cluster.WaitServingAsync(member, _options.RecoveryTimeout);
        }
    }

    /// <summary>Periodically compacts the revisions that the log recorder already has.</summary>
    private async Task CompactAsync(TestCluster cluster, RunRecording recording, CancellationToken stop)
    {
        var random = new Random(_plan.Seed);
        var last = _logRecorder.First - 1;
        while (_plan.CompactEvery > 0 && !stop.IsCancellationRequested)
        {
            await Task.WhenAny(Task.Delay(_plan.CompactEvery, stop));

            // Sessions may expire after the final revision is read. A compaction must not pass that revision.
            var revision = _logRecorder.LastChange - random.Next(20);
            if (revision <= last || !await recording.TryReadKeptAsync())
            {
                continue;
            }

            _logRecorder.Compact(revision);
            try
            {
                var clients = cluster.Clients;
                var client = clients[random.Next(clients.Length)];
                var request = new Etcdserverpb.CompactionRequest { Revision = revision };
                await client.Kv.CompactAsync(
                    request,
                    deadline: MemberClient.Within(TimeSpan.FromSeconds(1)),
                    cancellationToken: stop
                );
                last = revision;
                _counts.Add("compactions", 1);
            }
            catch (RpcException)
            {
                // A later compaction may succeed. This attempt is recorded, so the checkers know that it may have been
                // applied.
            }
        }
    }

    private async Task<RunOutcome> EndAsync(TestCluster cluster, RunRecording recording)
    {
        if (_plan.IsAkka)
        {
            _counts.Add(AkkaNodes.Downed, AkkaNodes.CountDowned(cluster));
            _findings.AddRange(AkkaNodes.CheckWork(cluster, _counts));
        }

        _findings.AddRange(recording.Check());
        var operations = _recorder.Snapshot();
        var clients = ClientCounts.Of(_plan.ClientKinds, operations, _recorder.SessionSnapshot());
        var isValid = RunOptions.IsValid(_acknowledgedBeforeFaults, clients);
        var verdictWithoutFindings = isValid ? RunVerdict.Passed : RunVerdict.Invalid;
        var outcome = new RunOutcome
        {
            Plan = _plan,
            Verdict = _findings.Count > 0 ? RunVerdict.Failed : verdictWithoutFindings,
            Findings = [.. _findings],
            Operations = operations.Count,
            Acknowledged = _recorder.Acknowledged,
            Clients = clients,
            Unknown = operations.Count(o => o.Outcome == Outcome.Info),
            Rate = _rate,
            WatchEvents = _events,
            LeaderChanges = Math.Max(0, _leaders.Changes.Count - 1),
            Seconds = _clock.Elapsed.TotalSeconds,
            Faults = _counts.Snapshot(),
        };
        if (outcome.Verdict != RunVerdict.Failed && !_options.KeepAll)
        {
            return outcome;
        }

        foreach (var member in cluster.Created.Where(n => n.IsRunning))
        {
            member.Kill();
        }

        return outcome with
        {
            Directory = await recording.SaveAsync(outcome, cluster, _options.Failures),
        };
    }

    private async Task TearDownAsync(TestCluster cluster)
    {
        foreach (var member in cluster.Created.Where(n => n.IsRunning))
        {
            member.Kill();
        }

        if (_plan.Has("full-disk") && FaultTools.Sandbox)
        {
            foreach (var member in cluster.Created)
            {
                SmallDisk.Unmount(member);
            }
        }

        await cluster.DisposeAsync();
    }
}
