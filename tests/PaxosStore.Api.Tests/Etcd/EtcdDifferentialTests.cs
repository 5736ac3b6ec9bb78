using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using Xunit.Abstractions;

namespace PaxosStore.Api.Tests.Etcd;

[Trait("Suite", "Long")]
public class EtcdDifferentialTests(ITestOutputHelper output)
{
    [SkippableTheory]
    [InlineData(20260101, 2500, false)]
    [InlineData(20260104, 800, true)]
    public async Task Responses_to_random_operations_match_etcd(int seed, int operations, bool overJson)
    {
        RealEtcd.Require();
        await using var etcd = await RealEtcd.StartAsync(overJson);
        await using var api = await ApiHost.StartAsync();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));

        var report = await new DifferentialRun(etcd.Endpoint, api.Endpoint, seed, operations, overJson).RunAsync(
            limit.Token
        );

        output.WriteLine(report.ToString());
        Assert.True(report.Differences.Count == 0, report.ToString());
        Assert.Equal(operations, report.Operations);
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_comparison_detects_a_deliberate_difference(bool overJson)
    {
        RealEtcd.Require();
        await using var etcd = await RealEtcd.StartAsync(overJson);
        await using var api = await ApiHost.StartAsync(o => o.MaxTxnOps = 2);

        var report = await new DifferentialRun(etcd.Endpoint, api.Endpoint, 1, 200, overJson).RunAsync();

        Assert.Contains(report.Differences, d =>
            d.Contains("too many operations in txn request", StringComparison.Ordinal)
        );
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_report_identifies_the_request_at_which_etcd_became_unreachable(bool overJson)
    {
        RealEtcd.Require();
        var etcd = await RealEtcd.StartAsync(overJson);
        await using var api = await ApiHost.StartAsync();
        await etcd.DisposeAsync();

        var report = await new AuthDifferentialRun(etcd.Endpoint, api.Endpoint, 1, 200, overJson).RunAsync();

        Assert.Contains("AuthEnable", report.ReferenceLost, StringComparison.Ordinal);
        Assert.Empty(report.Differences);
        Assert.Equal(0, report.Operations);
    }
}
