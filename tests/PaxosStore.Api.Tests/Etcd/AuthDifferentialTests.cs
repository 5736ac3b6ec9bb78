using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using Xunit.Abstractions;

namespace PaxosStore.Api.Tests.Etcd;

[Trait("Suite", "Long")]
public class AuthDifferentialTests(ITestOutputHelper output)
{
    [SkippableTheory]
    [InlineData(20261101, 800, false)]
    [InlineData(20261103, 400, true)]
    public async Task Authorization_matches_etcd(int seed, int operations, bool overJson)
    {
        RealEtcd.Require();
        await using var etcd = await RealEtcd.StartAsync(overJson);
        await using var api = await ApiHost.StartAsync();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(3));

        var report = await new AuthDifferentialRun(etcd.Endpoint, api.Endpoint, seed, operations, overJson).RunAsync(
            limit.Token
        );

        output.WriteLine(report.ToString());
        Assert.True(report.Differences.Count == 0, report.ToString());
        Assert.Equal(operations, report.Operations);
    }
}
