using System.Text.RegularExpressions;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>Verifies that etcdctl prints the same output for PaxosStore and etcd.</summary>
[Trait("Suite", "Long")]
public partial class EtcdctlTests(ITestOutputHelper output)
{
    private static readonly Dictionary<string, string> Environment = new() { ["ETCDCTL_API"] = "3" };

    [SkippableFact]
    public async Task Every_command_has_the_same_output_and_exit_code_as_with_etcd()
    {
        Programs.Require(Target.Etcdctl);
        await using var subject = await TestCluster.StartAsync(new ClusterPlan("etcdctl", 3));
        await using var reference = await TestCluster.StartAsync(
            new ClusterPlan("etcdctl-reference", 3) { Target = Target.Etcd }
        );
        await subject.RunAsync(async () =>
        {
            var differences = new List<string>();
            await CompareAsync(0, EtcdctlCommands.Steps());
            await CompareAsync(2, EtcdctlScript.Steps("script/"));
            Assert.True(differences.Count == 0, $"{differences.Count} differ:\n{string.Join('\n', differences)}");

            async Task CompareAsync(int endpoint, IEnumerable<EtcdctlStep> steps)
            {
                var ours = new EtcdctlSession(subject, endpoint);
                var theirs = new EtcdctlSession(reference, endpoint);
                foreach (var batch in SplitIntoBatches(steps))
                {
                    var results = await Task.WhenAll(
                        batch.Select(async s =>
                            (s, await Task.WhenAll(ours.RunAsync(s), RunWhenHealthyAsync(theirs, s)))
                        )
                    );
                    foreach (var (step, printed) in results)
                    {
                        if (printed[0] != printed[1])
                        {
                            differences.Add($"{step}\n  ours: {printed[0]}\n  etcd: {printed[1]}");
                        }
                    }
                }
            }
        });
    }

    /// <summary>
    /// Runs a step and retries <c>member add</c>, which etcd rejects until its peers have been connected for five
    /// seconds.
    /// </summary>
    private static async Task<string> RunWhenHealthyAsync(EtcdctlSession etcd, EtcdctlStep step)
    {
        for (var attempt = 1; ; attempt++, await Task.Delay(250))
        {
            var printed = await etcd.RunAsync(step);
            if (
                attempt == 40
                || !printed.Contains("unhealthy cluster", StringComparison.Ordinal)
                || step.Arguments is not ["member", "add", ..]
            )
            {
                return printed;
            }
        }
    }

    /// <summary>Groups consecutive steps that only watch; all other steps run alone.</summary>
    private static IEnumerable<List<EtcdctlStep>> SplitIntoBatches(IEnumerable<EtcdctlStep> steps)
    {
        var batch = new List<EtcdctlStep>();
        foreach (var step in steps)
        {
            if (batch.Count > 0 && !(step.IsReadOnlyWatch && batch[0].IsReadOnlyWatch))
            {
                yield return batch;
                batch = [];
            }

            batch.Add(step);
        }

        yield return batch;
    }

    /// <summary>Each check takes a minute or more.</summary>
    [SkippableFact]
    [Trait("Shard", "Manual")]
    public async Task Checks_of_performance_and_data_scale_pass()
    {
        Skip.IfNot(Profile.IsFull, "PAXOSTEST_PROFILE=full runs it");
        Programs.Require(Target.Etcdctl);
        await using var subject = await TestCluster.StartAsync("etcdctl-checks");
        await subject.RunAsync(async () =>
        {
            foreach (var check in EtcdctlCommands.Checks)
            {
                var result = await CheckAsync(subject, check.Arguments);
                Assert.Contains("PASS", result.Output, StringComparison.Ordinal);
                Assert.DoesNotContain("FAIL", result.Output, StringComparison.Ordinal);
                Assert.Equal(0, result.ExitCode);
            }
        });
    }

    private async Task<ProgramResult> CheckAsync(TestCluster cluster, IReadOnlyList<string> check)
    {
        string[] arguments = ["--endpoints", string.Join(',', cluster.Members.Select(n => n.ClientUrl)), .. check];
        var result = await Programs.RunAsync(
            Target.Etcdctl,
            arguments,
            environment: Environment,
            timeout: TimeSpan.FromMinutes(5)
        );
        var verdicts = result
            .Output.Split('\n', '\r')
            .Where(l =>
                l.StartsWith("PASS", StringComparison.Ordinal) || l.StartsWith("FAIL", StringComparison.Ordinal)
            );
        Measurements.Report(
            output,
            $"etcdctl {string.Join(' ', check)} on {cluster.Target.Name}: {string.Join("; ", verdicts)}"
        );
        return result;
    }

    [SkippableFact]
    public async Task The_steps_cover_every_command_and_flag()
    {
        Programs.Require(Target.Etcdctl);
        var help = await ReadHelpAsync("");
        var commands = help.Split('\n')
            .SkipWhile(l => l != "COMMANDS:")
            .Skip(1)
            .TakeWhile(l => l != "OPTIONS:")
            .Select(l => l.Trim().Split('\t')[0])
            .Where(c => c.Length > 0)
            .ToArray();
        Assert.True(commands.Length > 40, help);

        var skipped = EtcdctlCommands.NotCompared.Values.SelectMany(names => names).ToHashSet();
        var steps = EtcdctlCommands
            .Steps()
            .Concat(EtcdctlCommands.Checks)
            .Concat(EtcdctlScript.Steps(""))
            .ToLookup(step =>
                commands.Where(c => $" {step} ".Contains($" {c} ", StringComparison.Ordinal)).MaxBy(c => c.Length)
            );
        var missing = ParseFlags(help).Except(steps.SelectMany(its => its).SelectMany(GetUsedFlags)).ToList();
        foreach (var command in commands.Except(skipped))
        {
            var used = steps[command].SelectMany(GetUsedFlags).ToHashSet();
            if (used.Count == 0)
            {
                missing.Add(command);
            }

            missing.AddRange(ParseFlags(await ReadHelpAsync(command)).Except(used).Select(flag => $"{command} {flag}"));
            if (!EtcdctlCommands.OutputFormats.All(used.Contains))
            {
                missing.Add($"{command} -w");
            }
        }

        Assert.True(missing.All(skipped.Contains), $"no step uses {string.Join(", ", missing.Except(skipped))}");
    }

    /// <summary>Returns the long flags in a help text.</summary>
    private static IEnumerable<string> ParseFlags(string help) =>
        help.Split('\n')
            .SkipWhile(l => l != "OPTIONS:")
            .Skip(1)
            .TakeWhile(l => l != "GLOBAL OPTIONS:")
            .Select(l => FlagNameRegex().Match(l).Value)
            .Where(flag => flag.Length > 0 && flag != "--help");

    /// <summary>Returns the flags of a step, and its output format.</summary>
    private static IEnumerable<string> GetUsedFlags(EtcdctlStep step)
    {
        var written = step.Arguments.Select(a =>
            a switch
            {
                "-w" => "--write-out",
                "-i" => "--interactive",
                _ => a.Split('=')[0],
            }
        );
        return step.Arguments.Contains("-w") ? written : written.Append("simple");
    }

    private static async Task<string> ReadHelpAsync(string command) =>
        (
            await Programs.RunAsync(
                Target.Etcdctl,
                [.. command.Split(' ', StringSplitOptions.RemoveEmptyEntries), "--help"],
                environment: Environment
            )
        ).Output;

    [GeneratedRegex(@"(?<=^  .{4})--[\w-]+")]
    private static partial Regex FlagNameRegex();
}
