using System.Diagnostics;
using PaxosStore.Testing;

namespace PaxosStore.Server.Tests;

/// <summary>Loads options as the server does.</summary>
internal static class TestOptions
{
    internal static ServerOptions From(params string[] arguments) => With([], arguments);

    internal static ServerOptions With(Dictionary<string, string> environment, params string[] arguments) =>
        ServerOptions.Load(CommandLine.Parse(arguments), environment);

    internal static string GetError(params string[] arguments) =>
        Assert.Throws<NodeStartupException>(() => From(arguments)).Message;
}

/// <summary>A temporary configuration file that is deleted on disposal.</summary>
internal sealed class TemporaryFile : IDisposable
{
    internal TemporaryFile(string text, string extension = ".conf")
    {
        Path = System.IO.Path.Combine(System.IO.Path.GetTempPath(), $"paxosstore-{Guid.NewGuid():n}{extension}");
        File.WriteAllText(Path, text);
    }

    internal string Path { get; }

    public void Dispose() => File.Delete(Path);
}

/// <summary>The files of the repository.</summary>
internal static class Repository
{
    internal static string Root { get; } = Find();

    internal static string Read(string path) => File.ReadAllText(Path.Combine(Root, path)).ReplaceLineEndings("\n");

    private static string Find()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (directory is not null && !File.Exists(Path.Combine(directory.FullName, "Directory.Packages.props")))
        {
            directory = directory.Parent;
        }

        return directory?.FullName ?? throw new InvalidOperationException("the tests must run inside the repository");
    }
}

/// <summary>Programs and files that tests need.</summary>
internal static class Needs
{
    /// <summary>
    /// Returns the path of a program. If it is missing, skips the test, or fails it if PAXOSSTORE_REQUIRE_ALL=1.
    /// </summary>
    internal static string Program(string name) => Found(RealEtcd.Find(name), name);

    /// <summary>
    /// Returns the path of a file. If it is missing, skips or fails the test as for a missing program.
    /// </summary>
    internal static string File(string path) => Found(System.IO.File.Exists(path) ? path : null, path);

    /// <summary>Runs a program and returns its exit code and output.</summary>
    internal static async Task<(int Code, string Output)> RunAsync(string program, params string[] arguments)
    {
        var start = new ProcessStartInfo(Program(program), arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["ETCDCTL_API"] = "3";
        using var process = Process.Start(start)!;
        var error = process.StandardError.ReadToEndAsync();
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, output + await error);
    }

    private static string Found(string? path, string what)
    {
        Assert.True(
            path is not null || !TestEnvironment.RequiresAll,
            $"{what} is missing and PAXOSSTORE_REQUIRE_ALL=1 (scripts/install-test-tools.sh)"
        );
        Skip.If(path is null, $"{what} is not there (scripts/install-test-tools.sh)");
        return path!;
    }
}
