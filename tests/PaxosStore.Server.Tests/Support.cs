using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>Loads options as the server does.</summary>
internal static class TestOptions
{
    internal static ServerOptions From(params string[] arguments) => With([], arguments);

    internal static ServerOptions With(Dictionary<string, string> environment, params string[] arguments) =>
        ServerOptions.Load(CommandLine.Parse(arguments), environment);

    internal static string GetError(params string[] arguments) =>
        Assert.Throws<MemberStartupException>(() => From(arguments)).Message;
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

/// <summary>Runs the programs that tests need.</summary>
internal static class Needs
{
    /// <summary>Requires and runs a program. Returns its exit code and output.</summary>
    internal static async Task<(int Code, string Output)> RunAsync(string program, params string[] arguments)
    {
        var result = await Programs.RunAsync(Programs.Require(program), arguments);
        return (result.ExitCode, result.Output + result.Error);
    }
}
