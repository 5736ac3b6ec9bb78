using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>The result of one <c>paxosctl</c> invocation.</summary>
internal sealed record Run(int Code, string Output, string Error)
{
    /// <summary>Runs <c>paxosctl</c> non-interactively.</summary>
    internal static Task<Run> Async(params string[] arguments) => WithAsync([], null, arguments);

    /// <summary>Runs <c>paxosctl</c> against an API host.</summary>
    internal static Task<Run> Async(ApiHost api, params string[] arguments) =>
        WithAsync([], null, [.. arguments, $"--endpoints=127.0.0.1:{api.Port}"]);

    /// <summary>
    /// Runs <c>paxosctl</c> with environment variables. The terminal is interactive if input is given.
    /// </summary>
    internal static async Task<Run> WithAsync(
        Dictionary<string, string> environment,
        string? typed,
        params string[] arguments
    )
    {
        using var input = new StringReader(typed ?? "");
        using var output = new StringWriter();
        using var error = new StringWriter();
        var code = await Ctl.RunAsync(arguments, environment, new Terminal(input, output, error, typed is not null));
        return new Run(code, output.ToString().ReplaceLineEndings("\n"), error.ToString().ReplaceLineEndings("\n"));
    }

    /// <summary>Gets the output lines, with repeated spaces collapsed.</summary>
    internal string[] Lines =>
        [
            .. Output
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries))),
        ];

    /// <summary>Asserts that the run succeeded, and returns it.</summary>
    internal Run AssertSuccess()
    {
        Assert.True(Code == Ctl.Success, $"ended with {Code}: {Error}");
        return this;
    }

    /// <summary>Asserts that the run failed with this exit code and message.</summary>
    internal void AssertFailure(int code, string message)
    {
        Assert.Contains(message, Error, StringComparison.Ordinal);
        Assert.Equal(code, Code);
    }
}

/// <summary>A temporary folder that is deleted on disposal.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    internal string Path { get; } = Directory.CreateTempSubdirectory("paxosctl-").FullName;

    internal string At(string name) => System.IO.Path.Combine(Path, name);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
