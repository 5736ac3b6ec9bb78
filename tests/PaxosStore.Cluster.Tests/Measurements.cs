using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests;

/// <summary>Reports measurements in the test's output, on the console and in a file.</summary>
internal static class Measurements
{
    private static readonly Lock Gate = new();

    public static void Report(ITestOutputHelper output, string line)
    {
        line = $"{Target.UnderTest.Name}: {line}";
        output.WriteLine(line);
        Console.WriteLine(line);
        lock (Gate)
        {
            File.AppendAllLines(Path.Combine(Repository.Results, "figures.txt"), [line]);
        }
    }
}
