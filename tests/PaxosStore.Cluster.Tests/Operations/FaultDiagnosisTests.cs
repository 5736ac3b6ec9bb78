using System.Diagnostics;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Blackbox.Faults;
using PaxosStore.Testing.Processes;
using Paxosstorepb;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Injects each fault of the black box into one cluster. <c>paxosctl doctor</c> must name the member and the cause, and
/// agree with every member's <c>/readyz</c> and with the report that the dashboard shows.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class FaultDiagnosisTests(ITestOutputHelper output)
{
    private const int UntilHealed = 600;

    private static readonly Expectation Healthy = new(NotReady: []);

    // A silent member counts as lost only after some seconds, so two of the five fail at once.
    private static readonly (PlannedFault[] Faults, Expectation Expected)[] Cases =
    [
        (
            [
                Fault("clock", "n2", 7_200),
                Fault("delay", "n2", 50),
                Fault("packet-loss", "n3", 5),
                Fault("auth", "all", 500),
                Fault("move-leader", "leader"),
            ],
            Healthy
        ),
        ([Fault("damage", "n3", 2_000)], Healthy),
        (
            [Fault("pause", "n2"), Fault("isolate", "n4")],
            new(
                ["n2", "n4"],
                new("member n2 does not answer on its peer port; the cluster tolerates no further failure", "It hangs"),
                CutOff("n4")
            )
        ),
        ([Fault("one-way", "n2", 0), Fault("one-way", "n4", 1)], new(["n2", "n4"], CutOff("n2"), CutOff("n4"))),
        (
            [Fault("bandwidth", "n2", 500), Fault("full-disk", "n3"), Fault("slow-disk", "n4", 600)],
            new(["n2", "n3"], CutOff("n2"), new("the disk of n3 is full", "Free space"), new("flushes on n4 ", "SSD"))
        ),
        (
            // On a fast link, votes pass between two resets. With the delay, each reset interrupts the handshake.
            [Fault("partition", "n2"), Fault("partition", "n3"), Fault("delay", "n4", 50), Fault("reset", "n4", 10)],
            new(
                ["n1", "n2", "n3", "n4", "n5"],
                new("the cluster has no quorum", "Check the network"),
                CutOff("n3"),
                CutOff("n4")
            )
        ),
        ([Fault("kill", "n2"), Fault("kill-at-sync", "n4", 1)], new(["n2", "n4"], Stopped("n2"), Stopped("n4"))),
        ([Fault("disk-error", "n2"), Fault("disk-no-space", "n4")], new(["n2", "n4"], Stopped("n2"), Stopped("n4"))),
        ([Fault("wipe", "n2"), Fault("rolling", "n4")], new(["n2"], Stopped("n2"))),
        ([Fault("members", "n3")], Healthy),
        (
            [Fault("restart-cluster", "all")],
            new(["n1", "n2", "n4", "n5", "n6"], new Problem("no member answers", "Start the members"))
        ),
        ([new(At: 0, "resize", "follower", Amount: 4), new(At: 0, "restore", "all")], Healthy),
    ];

    // Each of three members has a PostgreSQL of its own. A member replaces a dropped connection at once.
    private static readonly (PlannedFault[] Faults, Expectation Expected)[] DatabaseCases =
    [
        ([Fault("database-drop", "n2")], Healthy),
        ([Fault("database-restart", "n2")], new(["n2"], DatabaseDown("n2"))),
        ([Fault("database-failover", "n3")], new(["n3"], DatabaseDown("n3"))),
    ];

    [Fact]
    public void Every_fault_of_the_black_box_has_a_diagnosis() =>
        Assert.Equal(
            FaultTable.Kinds.Order(),
            Cases.Concat(DatabaseCases).SelectMany(row => row.Faults).Select(fault => fault.Kind).Distinct().Order()
        );

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Doctor_names_the_member_and_the_cause_and_agrees_with_readyz_and_the_dashboard()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no health report");
        Programs.Require("strace");
        Programs.Require(FaultTools.FakeTime is not null, "libfaketime");
        Programs.RequireSandbox();
        var plan = new ClusterPlan("diagnosis", 5)
        {
            Wrapper = member =>
                member.Name switch
                {
                    "n2" => MemberFaults.ClockWrapper(member),
                    "n3" => SmallDisk.Wrapper(member),
                    _ => [],
                },
        };
        await DiagnoseAllAsync(plan, Cases);
    }

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Doctor_names_the_member_whose_database_is_down()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no health report");
        await using var journals = await Journals.StartAsync(JournalChoice.PostgresEach, members: 3);
        await DiagnoseAllAsync(new ClusterPlan("database-diagnosis", 3) { Journals = journals }, DatabaseCases);
    }

    private async Task DiagnoseAllAsync(ClusterPlan plan, (PlannedFault[] Faults, Expectation Expected)[] cases)
    {
        var counts = new FaultCounts();
        var credentials = new Credentials();
        using var network = new PeerNetwork(counts);
        await using var cluster = TestCluster.Prepare(
            plan with
            {
                Ports = network.NewPorts,
                Token = () => credentials.Token,
            }
        );
        network.Serve(() => cluster.Created);
        var context = new FaultContext(cluster, network, new LeaderTracker(), counts, seed: 1)
        {
            Credentials = credentials,
        };
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            await AdminFaults.AddRootAsync(cluster);
            using var stop = new CancellationTokenSource();
            var load = Task.WhenAll(context.Leaders.RunAsync(cluster, stop.Token), WriteAsync(cluster, stop.Token));
            try
            {
                foreach (var (faults, expected) in cases)
                {
                    await DiagnoseAsync(context, faults, expected);
                }
            }
            finally
            {
                await stop.CancelAsync();
                await load;
            }

            Assert.Empty(context.Violations);
        });
    }

    private static PlannedFault Fault(string kind, string target, int amount = 0) =>
        new(At: 0, kind, target, UntilHealed, amount);

    private static Problem Stopped(string name) =>
        new($"member {name} does not answer on its peer port", "It has stopped");

    private static Problem DatabaseDown(string name) => new($"the database of {name} is down", "Start the database");

    private static Problem CutOff(string name) =>
        new($"member {name} does not answer on its peer port", "It runs, so check the network");

    /// <summary>A disk fails only when it is used, and a member lags only behind writes.</summary>
    private static async Task WriteAsync(TestCluster cluster, CancellationToken stop)
    {
        var put = new Etcdserverpb.PutRequest
        {
            Key = ByteString.CopyFromUtf8("key"),
            Value = ByteString.CopyFrom(new byte[1000]),
        };
        while (!stop.IsCancellationRequested)
        {
            // Many faults make a write fail, which the black box judges.
            Task write = cluster
                .Clients[0]
                .Kv.PutAsync(put, deadline: MemberClient.Within(TimeSpan.FromSeconds(1)), cancellationToken: stop)
                .ResponseAsync;
            await Task.WhenAll(write, Task.Delay(100, stop)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task DiagnoseAsync(FaultContext context, PlannedFault[] faults, Expectation expected)
    {
        var kinds = string.Join(", ", faults.Select(fault => fault.Kind));
        var clock = Stopwatch.StartNew();
        using var heal = new CancellationTokenSource();
        var injected = Task.WhenAll(faults.Select(fault => FaultTable.InjectAsync(context, fault, heal.Token)));
        try
        {
            // These procedures end by themselves, and must leave no problem behind.
            if (faults[0].Kind is "members" or "resize")
            {
                await injected;
            }

            await ExpectAsync(context.Cluster, kinds, expected);
        }
        finally
        {
            await heal.CancelAsync();
            await injected;
        }

        var diagnosed = clock.Elapsed;
        if (faults.Any(fault => fault.Kind == "auth"))
        {
            await AdminFaults.DisableAuthAsync(context);
        }

        // The finding of one fault must not pass for that of the next.
        await ExpectAsync(context.Cluster, $"the end of {kinds}", Healthy);
        output.WriteLine($"{kinds}: {diagnosed.TotalSeconds:F1} s, healed after {clock.Elapsed.TotalSeconds:F1} s");
    }

    private static async Task ExpectAsync(TestCluster cluster, string fault, Expectation expected)
    {
        // The flush check also measures this machine's disk, and the cluster has neither users nor backups.
        string[] skipped = expected.Problems.Any(problem => problem.Advice == "SSD")
            ? ["access", "backup"]
            : ["access", "backup", "flush"];
        var seen = "";
        await Poll.UntilAsync(
            $"all tools agree after {fault}",
            AgreeAsync,
            details: () => seen,
            interval: TimeSpan.FromMilliseconds(200)
        );

        async Task<bool> AgreeAsync()
        {
            var members = cluster.Members;
            var shown = await ReadDashboardAsync(members[0], skipped);
            seen = $"dashboard: {string.Join("; ", shown ?? [])}";
            if (members[0].IsRunning && (shown is null || !expected.Matches(shown, withAdvice: false)))
            {
                return false;
            }

            var readiness = Task.WhenAll(members.Select(cluster.IsReadyAsync));
            var run = await Programs.RunAsync(
                Target.ControlProgram(),
                ["doctor", "-w", "json", "--timeout=4", "--endpoints", members[0].ClientUrl, "--skip", .. skipped]
            );
            var rows = JsonSerializer.Deserialize<Problem[]>(run.Output, JsonSerializerOptions.Web)!;
            var isReady = await readiness;
            string[] notReady = [.. members.Where((_, i) => !isReady[i]).Select(member => member.Name)];
            seen += $"\nnot ready: {string.Join(", ", notReady)}\n{run}";
            return notReady.SequenceEqual(expected.NotReady)
                && run.ExitCode == Math.Min(expected.Problems.Length, 1)
                && expected.Matches([.. rows.Where(row => row.Status == "problem")], withAdvice: true);
        }
    }

    /// <summary>Returns the problems that a member's dashboard renders, or null if it does not answer.</summary>
    private static async Task<Problem[]?> ReadDashboardAsync(MemberProcess member, string[] skipped)
    {
        using var client = new EtcdClient(member.ClientUrl);
        try
        {
            var report = await client.Report.HealthAsync(
                new HealthRequest(),
                deadline: MemberClient.Within(TimeSpan.FromSeconds(2))
            );
            var seen = Observation.TryDecode(report.Observation.Span)!;
            return
            [
                .. from finding in new Diagnosis([seen], ports: [], TimeProvider.System.GetUtcNow()).Problems
                where !skipped.Contains(finding.Check)
                select new Problem(finding.Message, finding.Advice!),
            ];
        }
        catch (RpcException)
        {
            return null;
        }
    }

    /// <summary>A finding, or the parts of its texts that the test expects.</summary>
    private sealed record Problem(string Message, string Advice, string Status = "problem");

    /// <summary>The members that fail <c>/readyz</c>, and the problems that explain it.</summary>
    private sealed record Expectation(string[] NotReady, params Problem[] Problems)
    {
        /// <summary>Only doctor asks the client ports, so its advice says more than the dashboard's.</summary>
        public bool Matches(Problem[] found, bool withAdvice) =>
            (Problems.Length == 0) == (found.Length == 0)
            && Problems.All(expected =>
                found.Any(problem =>
                    problem.Message.Contains(expected.Message, StringComparison.Ordinal)
                    && (!withAdvice || problem.Advice.Contains(expected.Advice, StringComparison.Ordinal))
                )
            );
    }
}
