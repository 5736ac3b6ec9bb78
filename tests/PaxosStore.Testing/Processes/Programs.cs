using System.Diagnostics;
using System.Text;

namespace PaxosStore.Testing.Processes;

/// <summary>Runs other programs that the tests need.</summary>
internal static class Programs
{
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Skips the test if <paramref name="program"/> is not on the path, or fails it with PAXOSSTORE_REQUIRE_ALL=1.
    /// </summary>
    public static void Require(string program)
    {
        var directories = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        Skip.IfNot(
            Found(directories.Any(d => File.Exists(Path.Combine(d, program))), program),
            $"{program} is not installed (scripts/install-test-tools.sh)"
        );
    }

    /// <summary>
    /// Returns <paramref name="found"/>, but throws instead of returning false with PAXOSSTORE_REQUIRE_ALL=1.
    /// </summary>
    public static bool Found(bool found, string what) =>
        found || !TestEnvironment.RequiresAll
            ? found
            : throw new InvalidOperationException($"{what} is missing and PAXOSSTORE_REQUIRE_ALL=1");

    /// <summary>Throws if a server's log reports code that the native executable lacks.</summary>
    public static void ThrowIfCodeIsMissing(IEnumerable<string> log)
    {
        if (log.FirstOrDefault(l => l.Contains("native executable lacks code", StringComparison.Ordinal)) is { } line)
        {
            throw new InvalidOperationException($"NativeRoots.xml is incomplete: {line}");
        }
    }

    /// <summary>Returns the words that start a program, which is a .NET assembly or an executable.</summary>
    public static string[] GetCommand(string program) =>
        program.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet", program] : [program];

    /// <summary>Runs a program to completion. The default output encoding is UTF-8.</summary>
    public static async Task<ProgramResult> RunAsync(
        string program,
        IEnumerable<string> arguments,
        string? input = null,
        IReadOnlyDictionary<string, string>? environment = null,
        TimeSpan? timeout = null,
        Encoding? encoding = null
    )
    {
        using var process = Start(program, arguments, environment, encoding);
        var output = process.StandardOutput.ReadToEndAsync(CancellationToken.None);
        var error = process.StandardError.ReadToEndAsync(CancellationToken.None);
        await process.StandardInput.WriteAsync(input ?? "");
        process.StandardInput.Close();
        return await CollectResultAsync(process, output, error, timeout ?? Timeout);
    }

    /// <summary>
    /// Runs a program that does not exit on its own. Waits until its output goes idle, or for
    /// <paramref name="maxWait"/> if it prints nothing. Then closes its input and, if necessary, sends SIGTERM.
    /// (Programs that a shell starts in the background ignore SIGINT.)
    /// </summary>
    public static async Task<ProgramResult> RunUntilQuietAsync(
        string program,
        IEnumerable<string> arguments,
        string input,
        IReadOnlyDictionary<string, string> environment,
        TimeSpan maxWait,
        Encoding? encoding = null
    )
    {
        using var process = Start(program, arguments, environment, encoding);
        using var quiet = new CancellationTokenSource(maxWait);
        var output = ReadAsync(process.StandardOutput);
        var error = ReadAsync(process.StandardError);
        await process.StandardInput.WriteAsync(input);
        await process.StandardInput.FlushAsync(CancellationToken.None);
        if (input.Length == 0)
        {
            process.StandardInput.Close();
        }

        if (!await TryWaitForExitAsync(process, quiet))
        {
            process.StandardInput.Close();
            if (input.Length == 0 || !await TryWaitForExitAsync(process, maxWait))
            {
                Signals.Send(process.Id, Signals.Terminate);
            }
        }

        return await CollectResultAsync(process, output, error, Timeout);

        async Task<string> ReadAsync(StreamReader reader)
        {
            var text = new StringBuilder();
            var buffer = new char[4096];
            while (await reader.ReadAsync(buffer, CancellationToken.None) is var read and > 0)
            {
                text.Append(buffer, 0, read);
                quiet.CancelAfter(Silence);
            }

            return text.ToString();
        }
    }

    private static Process Start(
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string>? environment,
        Encoding? encoding
    )
    {
        var command = GetCommand(program);
        var start = new ProcessStartInfo(command[0], [.. command[1..], .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
            StandardOutputEncoding = encoding,
        };
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }

        return Process.Start(start)!;
    }

    private static async Task<ProgramResult> CollectResultAsync(
        Process process,
        Task<string> output,
        Task<string> error,
        TimeSpan limit
    )
    {
        if (!await TryWaitForExitAsync(process, limit))
        {
            process.Kill();
            throw new TimeoutException(
                $"{process.StartInfo.FileName} {string.Join(' ', process.StartInfo.ArgumentList)} did not end "
                    + $"in time:\n{await output}{await error}"
            );
        }

        return new ProgramResult(process.ExitCode, await output, await error);
    }

    private static async Task<bool> TryWaitForExitAsync(Process process, TimeSpan limit)
    {
        using var cancellation = new CancellationTokenSource(limit);
        return await TryWaitForExitAsync(process, cancellation);
    }

    private static async Task<bool> TryWaitForExitAsync(Process process, CancellationTokenSource limit)
    {
        try
        {
            await process.WaitForExitAsync(limit.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}

/// <summary>The result of a program.</summary>
internal sealed record ProgramResult(int ExitCode, string Output, string Error)
{
    public override string ToString() => $"exit {ExitCode}\n{Output}{Error}";
}
