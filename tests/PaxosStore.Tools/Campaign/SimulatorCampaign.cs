using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Campaign;

/// <summary>Runs the simulator on seeds that no campaign has run, and records each chunk at once.</summary>
internal static partial class SimulatorCampaign
{
    private const int MaxChunkSeconds = 3_600;

    private static readonly string Simulator = Path.Combine(
        Repository.Root,
        "tests/PaxosStore.Simulator/bin/Release/net10.0/PaxosStore.Simulator.dll"
    );

    // A larger young generation helps, because all objects of a run die together at its end.
    private static readonly Dictionary<string, string> Runtime = new() { ["DOTNET_GCgen0size"] = "0x10000000" };

    /// <summary>Returns true if no seed shows a violation.</summary>
    public static async Task<bool> RunAsync(TimeSpan time, int jobs)
    {
        if (!File.Exists(Simulator))
        {
            throw new FileNotFoundException($"{Simulator} is not built; use scripts/campaign.sh");
        }

        var hasPassed = await RunAsync("whole-stack", seedsPerSecond: 2, time / 2, ["--whole", "--jobs", $"{jobs}"]);
        hasPassed &= await RunAsync("protocol", seedsPerSecond: 40, time / 2, ["--jobs", $"{jobs}"]);
        return hasPassed;
    }

    private static async Task<bool> RunAsync(string kind, int seedsPerSecond, TimeSpan time, string[] flags)
    {
        long chunk;
        var first = Results.NextSeed(kind);
        var clock = Stopwatch.StartNew();
        for (var from = first; clock.Elapsed < time; from += chunk)
        {
            // Each chunk starts a process that spends its first seconds on JIT compilation, so a chunk is as large as a
            // slow core can finish in the remaining time.
            var begun = clock.Elapsed;
            chunk = seedsPerSecond * (long)Math.Clamp((time - begun).TotalSeconds, 1, MaxChunkSeconds);
            var result = await Programs.RunAsync(
                Simulator,
                [.. flags, "--seeds", $"{chunk}", "--from", $"{from}"],
                environment: Runtime,
                timeout: Timeout.InfiniteTimeSpan
            );

            // A chunk ends at its first failing seed.
            var failed = FailedSeed().Match(result.Output);
            var seeds = failed.Success
                ? long.Parse(failed.Groups[1].Value, CultureInfo.InvariantCulture) - from + 1
                : chunk;
            var violations = result.ExitCode == 0 ? 0 : 1;
            var seconds = Math.Round((clock.Elapsed - begun).TotalSeconds);
            Results.Add(new SimulatorResult(Results.Stamp(), kind, from, seeds, violations, seconds));
            Console.WriteLine(
                $"simulator, {kind}: {from + seeds - first} seeds, {clock.Elapsed.TotalSeconds:F0} s, "
                    + (violations == 0 ? "no violation" : $"FAILED\n{result}")
            );
            if (violations > 0)
            {
                return false;
            }
        }

        return true;
    }

    [GeneratedRegex(@"^FAILED seed (\d+):", RegexOptions.Multiline)]
    private static partial Regex FailedSeed();
}
