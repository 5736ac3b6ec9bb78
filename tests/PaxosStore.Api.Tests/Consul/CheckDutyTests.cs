using System.Net;
using PaxosStore.Api.Consul;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Who probes a check, what a result changes, and where a probe may go.</summary>
public class CheckDutyTests
{
    private static readonly CatalogRunner[] Three = [new(1, 1), new(2, 1), new(3, 1)];
    private static readonly CatalogCheck Passing = new(
        "n",
        "c",
        "",
        "",
        "",
        CheckStatus.Passing,
        "",
        "up",
        "tcp",
        "{}",
        default,
        default
    );
    private static readonly ProbeResult Up = new(CheckStatus.Passing, "up");
    private static readonly ProbeResult Down = new(CheckStatus.Critical, "down");

    [Fact]
    public void Checks_spread_evenly_and_only_those_of_a_dead_server_move()
    {
        var checks = Enumerable.Range(0, 3000).Select(i => Passing with { Id = $"service:s{i}" }).ToList();

        Assert.All(checks.CountBy(check => First(Three, check)), share => Assert.InRange(share.Value, 900, 1100));
        Assert.All(checks, check =>
            Assert.Equal(First(Three, check) == 1, First(Three[1..], check) != First(Three, check))
        );
    }

    [Fact]
    public void A_second_server_probes_only_while_the_first_one_doubts()
    {
        Assert.Equal([CheckRole.None, CheckRole.First, CheckRole.Second], Roles(First(Three, Passing)));
        Assert.Equal([CheckRole.None, CheckRole.None, CheckRole.First], Roles(doubter: 0));
        Assert.Equal([CheckRole.None, CheckRole.None, CheckRole.First], Roles(doubter: 9));
        Assert.Equal(CheckRole.Alone, CheckDuty.RoleOf(1, Three[..1], Passing, 0));

        static IEnumerable<CheckRole> Roles(ulong doubter) =>
            Three.Select(runner => CheckDuty.RoleOf(runner.Member, Three, Passing, doubter)).Order();
    }

    [Fact]
    public void The_first_server_needs_the_full_threshold_and_then_only_doubts()
    {
        var duty = new CheckDuty(CheckRole.First, successes: 1, failures: 2);

        Assert.Null(duty.Take(Passing, Down));
        Assert.Equal((ProbeVerdict.Sure, Up), duty.Take(Passing, Up));
        Assert.Null(duty.Take(Passing, Down));
        Assert.Equal((ProbeVerdict.Doubt, Up), duty.Take(Passing, Down));
    }

    [Fact]
    public void The_second_server_confirms_with_one_probe_unless_it_has_reached_the_service()
    {
        Assert.Equal((ProbeVerdict.Second, Down), new CheckDuty(CheckRole.Second, 1, 3).Take(Passing, Down));

        var duty = new CheckDuty(CheckRole.Second, 1, 3);
        Assert.Equal((ProbeVerdict.Second, Up), duty.Take(Passing, Up));
        Assert.Null(duty.Take(Passing, Down));
    }

    [Fact]
    public void Only_a_new_check_takes_its_first_result_at_once()
    {
        var critical = Passing with { Status = CheckStatus.Critical };

        Assert.Null(new CheckDuty(CheckRole.Alone, 3, 3).Take(critical, Up));
        Assert.Equal(
            (ProbeVerdict.Sure, Up),
            new CheckDuty(CheckRole.Alone, 3, 3).Take(critical with { Output = "" }, Up)
        );
    }

    [Theory]
    [InlineData("10.0.0.7:80", null, true)]
    [InlineData("10.0.0.1:2380", null, false)]
    [InlineData("169.254.169.254:80", "0.0.0.0/0", false)]
    [InlineData("[::ffff:169.254.169.254]:80", null, false)]
    [InlineData("[fd20:ce::254]:80", null, false)]
    [InlineData("[fe80::1]:80", null, false)]
    [InlineData("127.0.0.2:80", null, false)]
    [InlineData("0.0.0.0:80", null, false)]
    [InlineData("[::1]:80", null, false)]
    [InlineData("10.0.0.7:80", "10.1.0.0/16", false)]
    [InlineData("10.1.0.7:80", "10.1.0.0/16", true)]
    public void The_guard_keeps_probes_out_of_the_servers_own_network(string target, string? network, bool isAllowed)
    {
        var guard = new CheckGuard(network is null ? [] : [IPNetwork.Parse(network)]);
        var end = IPEndPoint.Parse(target);

        Assert.Equal(
            isAllowed,
            guard.Refusal(end.Address, end.Port, [new MemberInfo(1, "n1", ["http://10.0.0.1:2380"], [], false)]) is null
        );
    }

    private static ulong First(CatalogRunner[] runners, CatalogCheck check) =>
        runners.Single(runner => CheckDuty.RoleOf(runner.Member, runners, check, 0) == CheckRole.First).Member;
}
