using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Checks the queries of <c>config/grafana-dashboard.json</c>.</summary>
[Trait("Suite", "Long")]
public sealed class GrafanaDashboardTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-grafana-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_member_exports_every_metric_that_the_dashboard_uses()
    {
        // Each selector names the job. Prometheus itself provides "up".
        var used = Queries().SelectMany(query => Regex.Matches(query, @"\w+(?=\{)")).Select(m => m.Value).ToHashSet();
        used.Remove("up");
        Assert.Contains("paxosstore_backup_age_seconds", used);
        await AllApisCluster.RunAsync(2, [$"--backup-dir={_directory}"], async member =>
        {
            await member.PutAsync("kv/key", "value");
            var metrics = "";
            await Poll.UntilAsync("a peer has answered a ping", async () =>
            {
                metrics = await member.Etcd.GetStringAsync("/metrics");
                return metrics.Contains("peer_round_trip_time", StringComparison.Ordinal);
            });

            Assert.Empty(used.Except(metrics.Split('\n').Select(line => line.Split('{', ' ')[0])));
        });
    }

    [SkippableFact]
    public async Task Prometheus_parses_every_query()
    {
        Programs.Require("promtool");
        var rules = Queries()
            .Select(query => query.Replace("$__rate_interval", "1m", StringComparison.Ordinal))
            .Select((query, i) => new { record = $"query{i}", expr = query });
        var file = Path.Combine(_directory, "rules.json");
        await File.WriteAllTextAsync(
            file,
            JsonSerializer.Serialize(new { groups = new[] { new { name = "all", rules } } })
        );

        var result = await Programs.RunAsync("promtool", ["check", "rules", file]);

        Assert.True(result.ExitCode == 0, result.ToString());
    }

    private static IEnumerable<string> Queries() =>
        from panel in JsonNode.Parse(File.ReadAllText(Path.Combine(Repository.Root, "config/grafana-dashboard.json")))![
            "panels"
        ]!.AsArray()
        from target in panel["targets"]!.AsArray()
        select (string)target["expr"]!;
}
