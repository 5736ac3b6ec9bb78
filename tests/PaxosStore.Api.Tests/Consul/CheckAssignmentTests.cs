using System.Net;
using System.Runtime.CompilerServices;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Kv.Consul;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Tests the assignment of checks to servers, status thresholds and allowed probe addresses.</summary>
public class CheckAssignmentTests
{
    private static readonly CatalogRunner[] ThreeRunners = [new(1, 1), new(2, 1), new(3, 1)];
    private static readonly CatalogCheck Passing = new("n", "c", Name: "")
    {
        Status = CheckStatus.Passing,
        Output = "up",
        Kind = CheckKind.Tcp,
    };
    private static readonly ProbeResult Up = new(CheckStatus.Passing, "up");
    private static readonly ProbeResult Down = new(CheckStatus.Critical, "down");

    [Fact]
    public void Checks_spread_evenly_and_only_those_of_a_dead_server_move()
    {
        var checks = Enumerable.Range(0, 3000).Select(i => Passing with { Id = $"service:s{i}" }).ToList();

        Assert.All(checks.CountBy(check => PrimaryOf(ThreeRunners, check)), share =>
            Assert.InRange(share.Value, 900, 1100)
        );
        Assert.All(checks, check =>
            Assert.Equal(
                PrimaryOf(ThreeRunners, check) == 1,
                PrimaryOf(ThreeRunners[1..], check) != PrimaryOf(ThreeRunners, check)
            )
        );
    }

    [Fact]
    public void A_second_server_probes_only_while_the_first_one_suspects_a_failure()
    {
        Assert.Equal([CheckRole.None, CheckRole.Primary, CheckRole.Secondary], Roles(PrimaryOf(ThreeRunners, Passing)));
        Assert.Equal([CheckRole.None, CheckRole.None, CheckRole.Primary], Roles(suspectedBy: 0));
        Assert.Equal([CheckRole.None, CheckRole.None, CheckRole.Primary], Roles(suspectedBy: 9));
        Assert.Equal(CheckRole.Sole, CheckAssignment.RoleOf(1, ThreeRunners[..1], Passing, 0));

        static IEnumerable<CheckRole> Roles(ulong suspectedBy) =>
            ThreeRunners
                .Select(runner => CheckAssignment.RoleOf(runner.Member, ThreeRunners, Passing, suspectedBy))
                .Order();
    }

    [Fact]
    public void The_primary_reports_Suspected_at_the_failure_threshold()
    {
        var evaluator = Evaluator(CheckRole.Primary, successes: 1, failures: 2);

        Assert.Null(evaluator.Evaluate(Passing, Down));
        Assert.Equal((ProbeVerdict.Final, Up), evaluator.Evaluate(Passing, Up));
        Assert.Null(evaluator.Evaluate(Passing, Down));
        Assert.Equal((ProbeVerdict.Suspected, Up), evaluator.Evaluate(Passing, Down));
    }

    [Fact]
    public void The_secondary_confirms_a_failure_immediately_unless_an_earlier_probe_succeeded()
    {
        Assert.Equal((ProbeVerdict.SecondOpinion, Down), Evaluator(CheckRole.Secondary, 1, 3).Evaluate(Passing, Down));

        var evaluator = Evaluator(CheckRole.Secondary, 1, 3);
        Assert.Equal((ProbeVerdict.SecondOpinion, Up), evaluator.Evaluate(Passing, Up));
        Assert.Null(evaluator.Evaluate(Passing, Down));
    }

    [Fact]
    public void Only_a_new_check_skips_the_success_threshold()
    {
        var critical = Passing with { Status = CheckStatus.Critical };

        Assert.Null(Evaluator(CheckRole.Sole, 3, 3).Evaluate(critical, Up));
        Assert.Equal(
            (ProbeVerdict.Final, Up),
            Evaluator(CheckRole.Sole, 3, 3).Evaluate(critical with { Output = "" }, Up)
        );
    }

    [Theory]
    [InlineData("10.0.0.7:80", null, true)]
    [InlineData("10.0.0.1:2380", null, false)]
    [InlineData("169.254.169.254:80", "0.0.0.0/0", false)]
    [InlineData("[::ffff:169.254.169.254]:80", null, false)]
    [InlineData("[64:ff9b::7f00:1]:80", null, false)]
    [InlineData("[64:ff9b::a9fe:a9fe]:80", null, false)]
    [InlineData("[64:ff9b:1::a9fe:a9fe]:80", null, false)]
    [InlineData("[64:ff9b:1:a9fe:a9:fe00::]:80", null, false)]
    [InlineData("[2002:a9fe:a9fe::1]:80", null, false)]
    [InlineData("[::a9fe:a9fe]:80", null, false)]
    [InlineData("[::ffff:0:a9fe:a9fe]:80", null, false)]
    [InlineData("[64:ff9b::a00:7]:80", null, true)]
    [InlineData("[64:ff9b:1::a00:7]:80", null, true)]
    [InlineData("[2001:db8::a9fe:a9fe]:80", null, true)]
    [InlineData("[fd20:ce::254]:80", null, false)]
    [InlineData("[fe80::1]:80", null, false)]
    [InlineData("127.0.0.2:80", null, false)]
    [InlineData("0.0.0.0:80", null, false)]
    [InlineData("[::1]:80", null, false)]
    [InlineData("10.0.0.7:80", "10.1.0.0/16", false)]
    [InlineData("10.1.0.7:80", "10.1.0.0/16", true)]
    public void The_guard_blocks_local_addresses_peer_ports_and_unlisted_networks(
        string target,
        string? network,
        bool isAllowed
    )
    {
        using var store = new InMemoryKvStore { Members = [new(1, "n1", ["http://10.0.0.1:2380"], [], false)] };
        IPNetwork[] networks = network is null ? [] : [IPNetwork.Parse(network)];
        var guard = new CheckGuard(store, new ConsulOptions("n1", "10.0.0.1") { CheckNetworks = networks });
        var endpoint = IPEndPoint.Parse(target);

        Assert.Equal(isAllowed, guard.GetBlockReason(endpoint.Address, endpoint.Port) is null);
    }

    [Fact]
    public void A_check_warns_between_its_two_failure_thresholds()
    {
        var evaluator = new ProbeEvaluator(
            CheckRole.Sole,
            new() { FailuresBeforeWarning = 2, FailuresBeforeCritical = 4 }
        );

        var statuses = Enumerable.Range(0, 4).Select(_ => evaluator.Evaluate(Passing, Down)?.Result.Status).ToList();

        Assert.Equal([null, CheckStatus.Warning, CheckStatus.Warning, CheckStatus.Critical], statuses);
    }

    [Fact]
    public void A_scheduled_check_does_not_keep_its_record()
    {
        var (scheduled, definition) = Schedule();

        GC.Collect();

        Assert.False(definition.IsAlive);
        GC.KeepAlive(scheduled);

        [MethodImpl(MethodImplOptions.NoInlining)]
        static (ScheduledCheck, WeakReference) Schedule()
        {
            var check = Passing with { Definition = $$"""{"Body":"{{new string('x', 1_000)}}"}""" };
            return (new(check, ThreeRunners[0], CheckRole.Sole, TimeSpan.Zero), new(check.Definition));
        }
    }

    [Fact]
    public void A_long_output_does_not_restart_a_scheduled_check()
    {
        var check = Passing with { Definition = "{}" };
        var scheduled = new ScheduledCheck(check, ThreeRunners[0], CheckRole.Sole, TimeSpan.Zero);

        Assert.True(scheduled.Matches(check with { Output = new('x', 10_000) }, ThreeRunners[0], CheckRole.Sole));
    }

    private static ProbeEvaluator Evaluator(CheckRole role, int successes, int failures) =>
        new(role, new() { SuccessBeforePassing = successes, FailuresBeforeCritical = failures });

    private static ulong PrimaryOf(CatalogRunner[] runners, CatalogCheck check) =>
        runners.Single(runner => CheckAssignment.RoleOf(runner.Member, runners, check, 0) == CheckRole.Primary).Member;
}
