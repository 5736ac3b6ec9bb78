namespace PaxosStore.Testing.Processes;

/// <summary>Starts members that are killed with SIGKILL at their Nth file write or flush.</summary>
internal sealed class KillAtCall : IDisposable
{
    private readonly string _library;

    private KillAtCall(string library) => _library = library;

    /// <summary>Compiles the library that is preloaded into the members. Skips the test if there is no gcc.</summary>
    public static async Task<KillAtCall> PrepareAsync()
    {
        Programs.Require("gcc");
        var source = Path.Combine(AppContext.BaseDirectory, "Processes", "kill-at-call.c");
        var library = Path.Combine(Directory.CreateTempSubdirectory("kill-at-call-").FullName, "kill-at-call.so");
        var result = await Programs.RunAsync(
            "gcc",
            ["-shared", "-fPIC", "-nostdlib", "-O1", "-Wall", "-Werror", "-o", library, source]
        );
        Assert.True(result.ExitCode == 0, result.ToString());
        return new KillAtCall(library);
    }

    /// <summary>Returns the wrapper command that kills a member at call number <paramref name="call"/>.</summary>
    public IReadOnlyList<string> Wrapper(int call) => ["env", $"LD_PRELOAD={_library}", $"PAXOSTEST_KILL_AT={call}"];

    public void Dispose() => Directory.Delete(Path.GetDirectoryName(_library)!, recursive: true);
}
