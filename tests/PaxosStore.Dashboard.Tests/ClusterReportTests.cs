using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using MudBlazor;
using PaxosStore.Dashboard.Cluster;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Dashboard.Tests;

public class ClusterReportTests
{
    [Fact]
    public void A_non_voting_member_does_not_replace_a_voter()
    {
        var report = Report(
            Member(1),
            Member(2),
            Member(3) with
            {
                IsDiskFull = true,
            },
            Member(4) with
            {
                IsNonVoting = true,
            }
        );

        Assert.Equal(Severity.Warning, report.Verdict.Severity);
        Assert.Equal("2 of 3 voting members work. No further member may fail.", report.Tolerance);
        Assert.Contains(report.Problems(), problem => problem.Title == "member n4 waits for its promotion");
    }

    [Fact]
    public void A_dead_replica_does_not_lower_the_tolerance()
    {
        var replica = new MemberInfo(4, "n4", [], [], IsNonVoting: true) { IsReplica = true, IsUnreachable = true };
        var report = Report(Member(1), Member(2), Member(3), replica);

        Assert.Equal("3 of 3 voting members work. 1 member may fail.", report.Tolerance);
        Assert.Equal("member n4 does not answer (no reply on its peer port)", Assert.Single(report.Problems()).Title);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Advice_that_needs_a_quorum_is_given_only_with_one(bool hasQuorum)
    {
        var second = Member(2) with { IsUnreachable = !hasQuorum };
        var pending = new MemberInfo(4, "", [], [], IsNonVoting: true);
        var report = Report(Member(1, slot: 7), second, Member(3, slot: 9) with { IsUnreachable = true }, pending) with
        {
            Alarms = [new AlarmInfo(3, AlarmKind.Corrupt), new AlarmInfo(1, AlarmKind.NoSpace)],
        };

        var advice = string.Join('\n', report.Problems().Select(problem => $"{problem.Remedy} {problem.Command}"));

        Assert.All(["replaces itself", "member remove 4", "paxosctl compact", "alarm disarm"], step =>
            Assert.Equal(hasQuorum, advice.Contains(step, StringComparison.Ordinal))
        );
        Assert.Equal(!hasQuorum, advice.Contains("n1 has the most data (slot 7)", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(31, Severity.Success)]
    [InlineData(1, Severity.Warning)]
    public void A_certificate_that_expires_soon_needs_attention(int days, Severity expected)
    {
        using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var meters = services.GetRequiredService<IMeterFactory>();
        var expiry = TimeProvider.System.GetUtcNow().AddDays(days).ToUnixTimeSeconds();
        meters.Create("test").CreateObservableGauge("paxosstore_peer_ca_expiry_timestamp_seconds", () => expiry);

        var report = Report(Member(1)) with
        {
            Certificates = new CertificateMonitor(meters, TimeProvider.System).Read(),
        };

        Assert.Equal(expected, report.Verdict.Severity);
    }

    [Theory]
    [InlineData(90, Severity.Success)]
    [InlineData(121, Severity.Warning)]
    [InlineData(null, Severity.Warning)]
    public void A_missing_or_old_backup_needs_attention(int? minutes, Severity expected)
    {
        var age = minutes * TimeSpan.FromMinutes(1);
        var report = Report(Member(1), Member(2) with { Backups = new BackupStatus(TimeSpan.FromHours(1), age) });

        Assert.Equal(expected, report.Verdict.Severity);
    }

    [Fact]
    public void A_late_report_is_not_lag_but_a_stalled_member_is()
    {
        var estimator = new LagEstimator();
        Dictionary<ulong, long> lags = [];
        for (var second = 0; second <= 10; second++)
        {
            MemberInfo[] members = [Member(1, second * 5000), Member(2, (second - 2) * 5000), Member(3, 10_000)];
            lags = estimator.Estimate(members, TimeSpan.FromSeconds(second));
        }

        Assert.Equal([0, 0, 20_000], lags.Values);
    }

    private static MemberInfo Member(ulong id, long slot = 1) =>
        new(id, $"n{id}", [], [], false) { AppliedSlot = slot };

    private static ClusterReport Report(params MemberInfo[] members) =>
        new(new StoreStatus(1, 1, 1, 1, 1, 1, 0, 0, false, false, members), [], Revision: 1, QuotaBytes: 1 << 20);
}
