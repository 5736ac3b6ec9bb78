using System.Collections.Concurrent;
using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>Runs the server in a child process, and stops it on disposal.</summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _log = [];
    private readonly TaskCompletionSource _firstLine = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ServerProcess(ProcessStartInfo start)
    {
        start.RedirectStandardError = true;
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is null)
            {
                _ready.TrySetException(new InvalidOperationException($"the server ended:\n{Log}"));
            }
            else
            {
                Add(line.Data);
            }
        };
        _process.BeginErrorReadLine();
    }

    /// <summary>Gets the published server if the environment names one, or else the one built with the tests.</summary>
    internal static string Program { get; } =
        TestEnvironment.Server ?? Path.Combine(AppContext.BaseDirectory, "PaxosStore.Server.dll");

    /// <summary>Gets the log so far.</summary>
    internal string Log => string.Join('\n', _log);

    internal static ServerProcess Start(Dictionary<string, string> environment, params string[] flags) =>
        Launch(Program, flags, environment);

    /// <summary>Starts the server as a service manager does: with only these variables and the search path.</summary>
    internal static ServerProcess Launch(string program, string[] arguments, Dictionary<string, string> environment)
    {
        var command = Programs.GetCommand(program);
        var start = new ProcessStartInfo(command[0], [.. command[1..], .. arguments]);
        foreach (var name in start.Environment.Keys.Where(name => name is not ("PATH" or "DOTNET_ROOT")).ToArray())
        {
            start.Environment.Remove(name);
        }

        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        return new ServerProcess(start);
    }

    /// <summary>Waits until the server has logged a line.</summary>
    internal Task FirstLineAsync() => _firstLine.Task.WaitAsync(MaxWait);

    /// <summary>Waits until the server serves clients.</summary>
    internal Task ReadyAsync() => _ready.Task.WaitAsync(MaxWait);

    /// <summary>Stops the server and returns its exit code.</summary>
    internal async Task<int> StopAsync()
    {
        using (var kill = Process.Start("kill", ["-TERM", $"{_process.Id}"]))
        {
            await kill.WaitForExitAsync();
        }

        return await EndAsync();
    }

    /// <summary>Waits until the process ends, and returns its exit code.</summary>
    internal async Task<int> EndAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(MaxWait);
        return _process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        await _process.WaitForExitAsync();
        _process.Dispose();
        Programs.ThrowIfCodeIsMissing(_log);
    }

    private void Add(string line)
    {
        _log.Enqueue(line);
        _firstLine.TrySetResult();
        if (line.Contains("ready to serve client requests", StringComparison.Ordinal))
        {
            _ready.TrySetResult();
        }
    }
}
