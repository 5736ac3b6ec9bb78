using System.Text.RegularExpressions;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Simulator.Tests;

/// <summary>
/// Verifies the spin models beside the proof. Each macro of a model whose name starts with <c>WEAK_</c> weakens one
/// rule, and spin must then find a counterexample.
/// </summary>
[Trait("Suite", "Long")]
public sealed partial class ModelTests : IDisposable
{
    private const string Unchanged = "";

    private static readonly string Folder = Path.Combine(AppContext.BaseDirectory, "Models");
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(12);

    private readonly DirectoryInfo _work = Directory.CreateTempSubdirectory("paxosstore-spin-");

    public static TheoryData<string, string> Variants()
    {
        var variants = new TheoryData<string, string>();
        foreach (var path in Directory.GetFiles(Folder, "*.pml").Order())
        {
            foreach (var macro in GetWeakenings(path).Prepend(Unchanged))
            {
                variants.Add(Path.GetFileName(path), macro);
            }
        }

        return variants;
    }

    [Fact]
    public void Every_model_has_a_weakened_rule() =>
        Assert.All(Directory.GetFiles(Folder, "*.pml"), path => Assert.NotEmpty(GetWeakenings(path)));

    /// <summary>The models are not tied to the code, so only a change of a model can fail this test.</summary>
    [SkippableTheory]
    [Trait("Shard", "Nightly")]
    [MemberData(nameof(Variants))]
    public async Task A_model_holds_unless_a_rule_is_weakened(string model, string weakening)
    {
        Programs.Require("spin");
        Programs.Require("gcc");
        File.Copy(Path.Combine(Folder, model), Path.Combine(_work.FullName, model));
        var isWeakened = weakening != Unchanged;

        // A counterexample is found sooner than the optimizer finishes.
        await RunAsync("spin", isWeakened ? [$"-D{weakening}", "-a", model] : ["-a", model]);
        await RunAsync("gcc", [isWeakened ? "-O0" : "-O1", "-w", "-DSAFETY", "-DMEMLIM=2048", "-o", "pan", "pan.c"]);
        var report = await RunAsync(Path.Combine(_work.FullName, "pan"), ["-n", "-m100000"]);

        if (isWeakened)
        {
            Assert.True(report.Contains("assertion violated", StringComparison.Ordinal), report);
        }
        else
        {
            Assert.True(report.Contains("errors: 0", StringComparison.Ordinal), report);
            Assert.False(IncompleteSearch().IsMatch(report), report);
        }
    }

    public void Dispose() => _work.Delete(recursive: true);

    private static IEnumerable<string> GetWeakenings(string path) =>
        Weakening().Matches(File.ReadAllText(path)).Select(match => match.Value).Distinct();

    private async Task<string> RunAsync(string program, string[] arguments)
    {
        var result = await Programs.RunAsync(program, arguments, timeout: Timeout, directory: _work.FullName);
        return result.EnsureSuccess() + result.Error;
    }

    [GeneratedRegex(@"\bWEAK_\w+")]
    private static partial Regex Weakening();

    [GeneratedRegex("Search not completed|max search depth too small|out of memory|reached -DMEMLIM")]
    private static partial Regex IncompleteSearch();
}
