using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// A program that runs until a test signals it. Its output goes directly to a file, so a busy harness never blocks it.
/// Disposal kills it.
/// </summary>
internal sealed class BackgroundProcess : IDisposable
{
    private readonly Process _process;
    private readonly string _logFile;

    /// <summary>Starts a command, and appends its output to <paramref name="logFile"/>.</summary>
    public BackgroundProcess(string logFile, IEnumerable<string> command, string directory = "")
    {
        Programs.RequireLinux("it controls processes with a shell and signals");
        _logFile = logFile;
        string[] arguments = ["-c", "exec \"$@\" >>\"$0\" 2>&1 </dev/null", logFile, .. command];
        _process = Process.Start(new ProcessStartInfo("/bin/sh", arguments) { WorkingDirectory = directory })!;
    }

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    public int ExitCode => _process.ExitCode;

    /// <summary>Gets the content of the log file.</summary>
    public string Log => File.Exists(_logFile) ? File.ReadAllText(_logFile) : "";

    /// <summary>Gets the CPU time of the running process, in user and kernel mode.</summary>
    public TimeSpan CpuTime
    {
        get
        {
            using var current = Process.GetProcessById(Id);
            return current.TotalProcessorTime;
        }
    }

    public void WaitForExit() => _process.WaitForExit();

    public Task WaitForExitAsync(CancellationToken cancellation = default) => _process.WaitForExitAsync(cancellation);

    /// <summary>Sends a signal. Throws if the process has exited, because another one may have its ID by now.</summary>
    public void Signal(int signal)
    {
        if (HasExited)
        {
            throw new InvalidOperationException($"process {Id} has exited with code {ExitCode}; see {_logFile}");
        }

        Signals.Send(Id, signal);
    }

    /// <summary>Sends a signal, unless the process has exited, and waits for its exit.</summary>
    public Task StopAsync(int signal = Signals.Terminate)
    {
        if (!HasExited)
        {
            Signals.SendUnlessExited(Id, signal);
        }

        return WaitForExitAsync();
    }

    /// <summary>Kills the process, unless it has exited, and waits for its exit.</summary>
    public void Kill(bool entireProcessTree = false)
    {
        _process.Kill(entireProcessTree);
        _process.WaitForExit();
    }

    public void Dispose()
    {
        Kill();
        _process.Dispose();
    }
}
