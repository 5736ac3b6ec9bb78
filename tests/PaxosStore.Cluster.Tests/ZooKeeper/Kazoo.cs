using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>Runs the Python scripts of this folder with Debian's kazoo.</summary>
internal static class Kazoo
{
    public static void Require() => Programs.Require("/usr/lib/python3/dist-packages/kazoo");

    /// <summary>Runs a script, asserts that it succeeds, and returns its output.</summary>
    public static async Task<string> RunAsync(string script, params string[] arguments)
    {
        Require();
        var file = Path.Combine(AppContext.BaseDirectory, "ZooKeeper", script);
        var result = await Programs.RunAsync(
            "/usr/bin/python3",
            [file, .. arguments],
            timeout: TimeSpan.FromMinutes(3)
        );
        Assert.True(result.ExitCode == 0, result.ToString());
        return result.Output.Trim();
    }
}
