using PaxosStore.Testing.Downing;

namespace PaxosStore.Tools.Campaign;

/// <summary>Repeats <see cref="FormationRun"/> with successive seeds.</summary>
internal static class FormationCampaign
{
    /// <summary>Returns whether all runs have passed.</summary>
    public static async Task<bool> RunAsync(int firstSeed, int runs, bool keepsFiles)
    {
        List<int> failed = [];
        foreach (var seed in Enumerable.Range(firstSeed, runs))
        {
            var violations = await RunAsync(seed, keepsFiles);
            violations.ForEach(violation => Console.WriteLine($"seed {seed} FAILED: {violation}"));
            if (violations.Count > 0)
            {
                failed.Add(seed);
            }
        }

        var seeds = failed.Count > 0 ? $"; the failed seeds are {string.Join(", ", failed)}" : "";
        Console.WriteLine($"{runs - failed.Count} of {runs} runs have passed{seeds}");
        return failed.Count == 0;
    }

    private static async Task<List<string>> RunAsync(int seed, bool keepsFiles)
    {
        try
        {
            return await FormationRun.RunAsync(seed, Console.WriteLine, keepsFiles);
        }
        catch (Exception e) when (e is TimeoutException or Xunit.Sdk.XunitException)
        {
            return [e.Message];
        }
    }
}
