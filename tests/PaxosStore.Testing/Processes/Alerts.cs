using System.Globalization;
using System.Text.Json;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Finds the alerts that would fire if a cluster stayed in its current state for an hour. Scrapes the metrics twice,
/// extrapolates the counters, holds the gauges constant and evaluates the rules with promtool, so that tests need not
/// wait for the rules' time windows.
/// </summary>
internal static class Alerts
{
    private const int Minutes = 60;
    private static readonly HttpClient Http = new() { Timeout = TimeSpan.FromSeconds(5) };

    private static string Rules =>
        Path.Combine(Repository.Root, "config", "helm", "paxosstore", "files", "prometheus-alerts.yml");

    /// <summary>
    /// Retries until exactly the <paramref name="expected"/> alerts fire. A busy machine can briefly trigger other
    /// alerts.
    /// </summary>
    /// <param name="members">The members to scrape.</param>
    /// <param name="meanwhile">The workload to run between the two scrapes.</param>
    /// <param name="limit">The maximum time to wait.</param>
    /// <param name="expected">The names of alerts.</param>
    public static async Task WaitFiringAsync(
        IReadOnlyList<MemberProcess> members,
        Func<Task> meanwhile,
        TimeSpan limit,
        params string[] expected
    )
    {
        Programs.Require("promtool");
        var end = TimeProvider.System.GetUtcNow() + limit;
        while (true)
        {
            var result = await EvaluateAsync(await CollectSeriesAsync(members, meanwhile), expected);
            if (result.ExitCode == 0)
            {
                return;
            }

            if (TimeProvider.System.GetUtcNow() > end)
            {
                throw new TimeoutException($"the firing alerts differ from [{string.Join(", ", expected)}]: {result}");
            }
        }
    }

    private static async Task<ProgramResult> EvaluateAsync(IEnumerable<object> series, string[] expected)
    {
        var file = Path.GetTempFileName();
        try
        {
            // promtool reads YAML, and JSON is YAML.
            await File.WriteAllTextAsync(
                file,
                JsonSerializer.Serialize(
                    new
                    {
                        rule_files = new[] { Rules },
                        evaluation_interval = "1m",
                        tests = new[]
                        {
                            new
                            {
                                interval = "1m",
                                input_series = series,
                                promql_expr_test = new[]
                                {
                                    new
                                    {
                                        expr = "group by (alertname) (ALERTS{alertstate=\"firing\"})",
                                        eval_time = $"{Minutes}m",
                                        exp_samples = expected.Select(name => new
                                        {
                                            labels = $"{{alertname=\"{name}\"}}",
                                            value = 1,
                                        }),
                                    },
                                },
                            },
                        },
                    }
                )
            );
            return await Programs.RunAsync("promtool", ["test", "rules", file]);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static async Task<List<object>> CollectSeriesAsync(
        IReadOnlyList<MemberProcess> members,
        Func<Task> meanwhile
    )
    {
        var begun = TimeProvider.System.GetTimestamp();
        var before = await Task.WhenAll(members.Select(ScrapeAsync));
        await meanwhile();
        var pace = 60 / TimeProvider.System.GetElapsedTime(begun).TotalSeconds;
        var after = await Task.WhenAll(members.Select(ScrapeAsync));
        var series = new List<object>();
        foreach (var (member, first, last) in members.Zip(before, after))
        {
            var target = $"job=\"etcd\",instance=\"{member.Name}\"";
            series.Add(CreateSeries($"up{{{target}}}", last is null ? 0 : 1, 0));
            foreach (var (name, sample) in last ?? [])
            {
                var step =
                    sample.Grows && first?.GetValueOrDefault(name) is { } earlier
                        ? (sample.Value - earlier.Value) * pace
                        : 0;
                var brace = name.IndexOf('{', StringComparison.Ordinal);
                series.Add(
                    CreateSeries(
                        brace < 0 ? $"{name}{{{target}}}" : $"{name[..brace]}{{{target},{name[(brace + 1)..]}",
                        sample.Value,
                        step
                    )
                );
            }
        }

        return series;
    }

    private static object CreateSeries(string name, double value, double step) =>
        new
        {
            series = name,
            values = double.IsInfinity(value)
                ? $"Inf+0x{Minutes}"
                : string.Create(CultureInfo.InvariantCulture, $"{value:F6}{(step < 0 ? "" : "+")}{step:F6}x{Minutes}"),
        };

    /// <summary>Returns the samples of a member by name and labels, or null if it does not answer.</summary>
    private static async Task<Dictionary<string, MetricSample>?> ScrapeAsync(MemberProcess member)
    {
        try
        {
            var samples = new Dictionary<string, MetricSample>();
            var grows = false;
            foreach (
                var line in (await Http.GetStringAsync(new Uri($"{member.ClientUrl}/metrics"))).Split(
                    '\n',
                    StringSplitOptions.RemoveEmptyEntries
                )
            )
            {
                if (line.StartsWith("# TYPE ", StringComparison.Ordinal))
                {
                    grows = !line.EndsWith(" gauge", StringComparison.Ordinal);
                }

                if (line[0] == '#')
                {
                    continue;
                }

                var blank = line.LastIndexOf(' ');
                var value = line[(blank + 1)..];
                samples.Add(
                    line[..blank],
                    new MetricSample(
                        value == "+Inf" ? double.PositiveInfinity : double.Parse(value, CultureInfo.InvariantCulture),
                        grows
                    )
                );
            }

            return samples;
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
        {
            return null;
        }
    }

    private sealed record MetricSample(double Value, bool Grows);
}
