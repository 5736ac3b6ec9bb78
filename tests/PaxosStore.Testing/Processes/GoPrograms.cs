namespace PaxosStore.Testing.Processes;

/// <summary>Builds programs that use etcd's Go client, from Debian's sources of that library.</summary>
internal static class GoPrograms
{
    private const string Libraries = "/usr/share/gocode";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    /// <summary>Gets a value indicating whether Go and the library are installed.</summary>
    public static bool AreAvailable { get; } =
        Programs.Find("go") is not null && Directory.Exists($"{Libraries}/src/go.etcd.io/etcd/clientv3");

    /// <summary>Builds a program of one file, unless it is up to date, and returns its path.</summary>
    public static async Task<string> BuildAsync(string source, string program)
    {
        string[] variables = ["GO111MODULE=off", $"GOPATH={Libraries}", "CGO_ENABLED=0"];
        (
            await Programs.RunAsync("env", [.. variables, "go", "build", "-o", program, source], timeout: Timeout)
        ).EnsureSuccess();
        return program;
    }
}
