using PaxosStore.Testing;
using PaxosStore.Testing.Differential;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Random requests, answered as by a real Consul.</summary>
[Trait("Suite", "Long")]
public class ConsulDifferentialTests
{
    private const int RequestsPerRun = 40;

    [SkippableFact]
    public async Task Random_requests_are_answered_as_by_consul()
    {
        RealConsul.Require();
        var wanted = Profile.Choose(ci: 3_000, full: 100_000);
        var seed = TestEnvironment.Seed ?? 1;
        await using var real = await RealConsul.StartAsync();
        await using var host = await ConsulHost.StartAsync();
        using var theirs = new ConsulSide(real.Address);
        using var ours = new ConsulSide(host.Address) { ProvesIndexes = true };

        var report = new Report(seed);
        var run = 0;
        await DifferentialLoop.RunAsync(report, wanted, CompareRunAsync);

        Assert.True(report.Differences.Count == 0, report.ToString());

        async Task CompareRunAsync()
        {
            theirs.Reset();
            ours.Reset();
            var generator = new ConsulGenerator(seed, run);
            var story = new List<string>();
            foreach (
                var request in generator.Begin().Concat(Enumerable.Range(0, RequestsPerRun).Select(_ => NextRequest()))
            )
            {
                var expected = await theirs.AskAsync(request);
                var got = await ours.AskAsync(request);
                story.Add($"{request}\n    {expected}");
                if (expected == got)
                {
                    continue;
                }

                report.AddDifference($"run {run}:\n  {string.Join("\n  ", story.TakeLast(45))}\n  ours: {got}");
                break;
            }

            foreach (var request in generator.End())
            {
                await theirs.AskAsync(request);
                await ours.AskAsync(request);
            }

            run++;

            ConsulRequest NextRequest()
            {
                report.Begin("Consul");
                return generator.Next();
            }
        }
    }
}
