using System.Text;
using CliWrap;

namespace PaxosStore.Testing.Processes;

/// <summary>Finds and runs other programs. <see cref="BackgroundProcess"/> runs servers.</summary>
internal static class Programs
{
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Returns the path of a program on the PATH or of an absolute path that exists, or else null.</summary>
    public static string? Find(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Select(directory => Path.Combine(directory, program))
            .FirstOrDefault(path => Path.IsPathRooted(program) ? Path.Exists(path) : File.Exists(path));

    /// <summary>Returns what <see cref="Find"/> finds, or else skips or fails the test.</summary>
    public static string Require(string program)
    {
        RequireLinux($"it runs Debian's {program}");
        var path = Find(program);
        Require(path is not null, $"{program}; scripts/install-test-tools.sh installs it");
        return path!;
    }

    /// <summary>Skips the test on any other system than Linux.</summary>
    /// <param name="reason">What the test does there, as in "it reads /proc".</param>
    public static void RequireLinux(string reason) =>
        Skip.IfNot(OperatingSystem.IsLinux(), $"the test needs Linux, because {reason}");

    /// <summary>Skips or fails a test that acts as root on mounts, networks or services, outside the sandbox.</summary>
    public static void RequireSandbox() =>
        Require(TestEnvironment.Sandbox is not null, "root and the sandbox; see scripts/sandbox.sh --help");

    /// <summary>Skips the test if it lacks something, or fails it with PAXOSSTORE_REQUIRE_ALL=1.</summary>
    public static void Require(bool isPresent, string what)
    {
        if (!isPresent && TestEnvironment.RequiresAll)
        {
            throw new InvalidOperationException($"PAXOSSTORE_REQUIRE_ALL is set, and the test needs {what}");
        }

        Skip.IfNot(isPresent, $"the test needs {what}");
    }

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
        Encoding? encoding = null,
        string? directory = null
    )
    {
        var output = new StringBuilder();
        var error = new StringBuilder();
        var command = Wrap(program, arguments, environment)
            .WithWorkingDirectory(directory ?? Environment.CurrentDirectory)
            .WithStandardInputPipe(PipeSource.FromString(input ?? "", Encoding.UTF8))
            .WithStandardOutputPipe(PipeTarget.ToStringBuilder(output, encoding ?? Encoding.UTF8))
            .WithStandardErrorPipe(PipeTarget.ToStringBuilder(error, Encoding.UTF8));
        using var limit = new CancellationTokenSource(timeout ?? Timeout);
        return await CollectResultAsync(command, command.ExecuteAsync(limit.Token), output, error);
    }

    /// <summary>Runs a short program for a caller that cannot await.</summary>
    public static ProgramResult Run(string program, params string[] arguments) =>
        Task.Run(() => RunAsync(program, arguments)).GetAwaiter().GetResult();

    /// <summary>Returns the command for a program or a .NET assembly. It accepts every exit code.</summary>
    public static Command Wrap(
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null
    )
    {
        var words = GetCommand(program);
        return new Command(words[0])
            .WithArguments([.. words[1..], .. arguments])
            .WithEnvironmentVariables(environment?.ToDictionary(pair => pair.Key, string? (pair) => pair.Value) ?? [])
            .WithValidation(CommandResultValidation.None);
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
        var output = new StringBuilder();
        var error = new StringBuilder();
        var inputEnds = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var quiet = new CancellationTokenSource(maxWait);
        using var limit = new CancellationTokenSource();
        var command = Wrap(program, arguments, environment)
            .WithStandardInputPipe(PipeSource.Create(WriteAsync))
            .WithStandardOutputPipe(Collect(output, encoding ?? Encoding.UTF8))
            .WithStandardErrorPipe(Collect(error, Encoding.UTF8));
        var running = command.ExecuteAsync(limit.Token);
        Task exit = running.Task;
        await exit.WaitAsync(quiet.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        inputEnds.SetResult();
        if (input.Length > 0)
        {
            await exit.WaitAsync(maxWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (!exit.IsCompleted)
        {
            Signals.SendUnlessExited(running.ProcessId, Signals.Terminate);
        }

        limit.CancelAfter(Timeout);
        return await CollectResultAsync(command, running, output, error);

        async Task WriteAsync(Stream stream, CancellationToken cancellation)
        {
            if (input.Length > 0)
            {
                await stream.WriteAsync(Encoding.UTF8.GetBytes(input), cancellation);
                await stream.FlushAsync(cancellation);
                await inputEnds.Task;
            }
        }

        PipeTarget Collect(StringBuilder text, Encoding textEncoding) =>
            PipeTarget.Create(
                async (stream, cancellation) =>
                {
                    using var reader = new StreamReader(stream, textEncoding, leaveOpen: true);
                    var buffer = new char[4096];
                    while (await reader.ReadAsync(buffer, cancellation) is var read and > 0)
                    {
                        text.Append(buffer, 0, read);
                        quiet.CancelAfter(Silence);
                    }
                }
            );
    }

    private static async Task<ProgramResult> CollectResultAsync(
        Command command,
        CommandTask<CommandResult> running,
        StringBuilder output,
        StringBuilder error
    )
    {
        try
        {
            var result = await running;
            return new ProgramResult(result.ExitCode, output.ToString(), error.ToString());
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"{command} did not end in time:\n{output}{error}");
        }
    }
}

/// <summary>The result of a program.</summary>
internal sealed record ProgramResult(int ExitCode, string Output, string Error)
{
    /// <summary>Returns the output, or throws if the program has failed.</summary>
    public string EnsureSuccess() =>
        ExitCode == 0 ? Output : throw new InvalidOperationException($"a program failed: {this}");

    public override string ToString() => $"exit {ExitCode}\n{Output}{Error}";
}
