using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>
/// Verifies that each of three members returns the same replies, errors, revisions and events as etcd for random
/// requests.
/// </summary>
[Trait("Suite", "Long")]
public class DifferentialTests(ITestOutputHelper output)
{
    [SkippableTheory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Each_endpoint_answers_random_requests_as_a_real_etcd_does(int endpoint)
    {
        RealEtcd.Require();
        Skip.If(
            Target.UnderTest.IsEtcd && endpoint > 0,
            "an etcd cluster reads a lease's keys from its leader, which may lag behind the endpoint"
        );
        var operations = Profile.Choose(ci: 400, full: 10_000);
        await using var cluster = await TestCluster.StartAsync("differential", size: Target.UnderTest.IsEtcd ? 1 : 3);
        await using var reference = await RealEtcd.StartAsync();
        await cluster.RunAsync(async () =>
        {
            var run = new DifferentialRun(
                reference.Endpoint,
                cluster.Members[endpoint].ClientUrl,
                seed: 20_000 + endpoint,
                operations
            );
            var report = await run.RunAsync();
            output.WriteLine(report.ToString());
            Assert.True(report.Differences.Count == 0, report.ToString());
            Assert.Equal(operations, report.Operations);
        });
    }
}
