using System.Text;
using System.Text.Json;
using PaxosStore.Testing;
using Spectre.Console.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>The result of one <c>paxosctl</c> invocation.</summary>
internal sealed record Run(int Code, byte[] OutputBytes, string Error)
{
    /// <summary>Runs <c>paxosctl</c> non-interactively.</summary>
    internal static Task<Run> Async(params string[] arguments) => WithAsync([], null, arguments);

    /// <summary>Runs <c>paxosctl</c> against an API host.</summary>
    internal static Task<Run> Async(ApiHost api, params string[] arguments) =>
        WithAsync([], null, [GetEndpoints(api), .. arguments]);

    /// <summary>
    /// Runs <c>paxosctl</c> with environment variables. The terminal is interactive if input is given, and the prompts
    /// then count as error output.
    /// </summary>
    internal static async Task<Run> WithAsync(
        Dictionary<string, string> environment,
        string? typed,
        params string[] arguments
    )
    {
        using var console = new TestConsole().Interactive();
        foreach (var line in (typed ?? "").TrimEnd('\n').Split('\n'))
        {
            console.Input.PushTextWithEnter(line);
        }

        var run = await OnAsync(
            terminal => terminal with { Interactive = typed is null ? null : console },
            environment,
            arguments
        );
        return run with { Error = console.Output + run.Error };
    }

    /// <summary>Runs <c>paxosctl</c> against an API host, with bytes on its standard input.</summary>
    internal static Task<Run> PipeAsync(byte[] input, ApiHost api, params string[] arguments) =>
        OnAsync(terminal => terminal with { Input = new MemoryStream(input) }, [], [GetEndpoints(api), .. arguments]);

    /// <summary>Runs <c>paxosctl</c> against an API host, with its output on a terminal of 80 columns.</summary>
    internal static Task<Run> OnTerminalAsync(ApiHost api, params string[] arguments) =>
        OnAsync(terminal => terminal with { Width = 80 }, [], [GetEndpoints(api), .. arguments]);

    /// <summary>Runs <c>paxosctl</c> against an API host. The token stands for Ctrl-C.</summary>
    internal static Task<Run> InterruptibleAsync(ApiHost api, string[] arguments, CancellationToken interrupt) =>
        OnAsync(terminal => terminal, [], [GetEndpoints(api), .. arguments], interrupt);

    /// <summary>Runs <c>paxosctl</c> in a working directory.</summary>
    internal static Task<Run> InAsync(
        string directory,
        Dictionary<string, string> environment,
        params string[] arguments
    ) => OnAsync(terminal => terminal with { WorkingDirectory = directory }, environment, arguments);

    internal static string GetEndpoints(ApiHost api) => $"--endpoints=127.0.0.1:{api.Port}";

    private static async Task<Run> OnAsync(
        Func<Terminal, Terminal> adjust,
        Dictionary<string, string> environment,
        string[] arguments,
        CancellationToken interrupt = default
    )
    {
        using var output = new MemoryStream();
        using var error = new StringWriter();
        var code = await Ctl.RunAsync(
            arguments,
            environment,
            adjust(new Terminal(Stream.Null, output, error)),
            interrupt
        );
        return new Run(code, output.ToArray(), error.ToString().ReplaceLineEndings("\n"));
    }

    internal string Output => Encoding.UTF8.GetString(OutputBytes);

    internal JsonElement Json => JsonSerializer.Deserialize<JsonElement>(OutputBytes);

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
