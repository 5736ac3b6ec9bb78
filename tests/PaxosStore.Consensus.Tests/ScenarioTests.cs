using System.Runtime.CompilerServices;
using PaxosStore.Testing;

namespace PaxosStore.Consensus.Tests;

/// <summary>
/// Scripts with reviewed output. A line at the left margin is a step; the indented lines after it are its effects.
/// PAXOSTEST_UPDATE=1 writes the current output into the scripts; review the difference.
/// </summary>
public class ScenarioTests
{
    [Theory]
    [InlineData("election")]
    [InlineData("write")]
    [InlineData("leader-change")]
    [InlineData("read-barrier")]
    [InlineData("overloaded")]
    [InlineData("catch-up")]
    [InlineData("add-member")]
    [InlineData("remove-member")]
    [InlineData("hand-over")]
    [InlineData("snapshot")]
    public void The_script_produces_the_expected_output(string name)
    {
        var path = Path.Combine(SourceFolder(), "Scenarios", name + ".txt");
        var reviewed = File.ReadAllLines(path);

        var actual = Script
            .Run(reviewed.Where(l => !l.StartsWith("  ", StringComparison.Ordinal)))
            .TrimEnd()
            .Split(Environment.NewLine);

        if (TestEnvironment.UpdatesFiles)
        {
            File.WriteAllLines(path, actual);
        }

        Assert.Equal(string.Join('\n', reviewed), string.Join('\n', actual));
    }

    private static string SourceFolder([CallerFilePath] string path = "") => Path.GetDirectoryName(path)!;
}
