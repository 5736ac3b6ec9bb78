using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>A program of the agent's files. Exit code 0 passes, 1 is a warning, and any other is critical.</summary>
internal sealed partial class ScriptCheck(string[] arguments, CheckDefinition definition)
{
    private const int SigKill = 9;

    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(1);

    // setsid gives the script its own process group. Killing that group also ends the children whose parent has exited,
    // which a kill of the process tree would miss.
    private static readonly string? SetSid = Array.Find(["/usr/bin/setsid", "/bin/setsid"], File.Exists);

    private long? _startedAt;
    private ProbeResult _lastResult = new(CheckStatus.Critical, "The script was interrupted");

    /// <summary>The result of a check that the catalog calls a script, but the files do not.</summary>
    internal static ProbeResult Undefined { get; } =
        new(CheckStatus.Critical, "The agent's files define no script for this check");

    internal CheckDefinition Definition => definition;

    /// <summary>
    /// Runs the program, or repeats its last result if it is not due. A client can restart the check through the
    /// catalog, but must not decide how often the program runs. A reload of the files makes it due.
    /// </summary>
    internal async Task<ProbeResult> RunAsync(TimeProvider time, CancellationToken stopping)
    {
        if (_startedAt is not { } startedAt || time.GetElapsedTime(startedAt) >= definition.Interval * 0.9)
        {
            _startedAt = time.GetTimestamp();
            _lastResult = await RunOnceAsync(time, stopping);
        }

        return _lastResult;
    }

    /// <summary>Runs the program once. After a timeout or a cancellation, it kills all of its processes.</summary>
    private async Task<ProbeResult> RunOnceAsync(TimeProvider time, CancellationToken stopping)
    {
        string[] command = SetSid is null ? arguments : [SetSid, "--", .. arguments];
        using var process = new Process();
        process.StartInfo = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        try
        {
            process.Start();
        }
        catch (Win32Exception e)
        {
            return new ProbeResult(CheckStatus.Critical, e.Message);
        }

        process.StandardInput.Close();
        return await WaitAsync(process, time, stopping);
    }

    private async Task<ProbeResult> WaitAsync(Process process, TimeProvider time, CancellationToken stopping)
    {
        var limit =
            definition.Timeout > TimeSpan.Zero
                ? new TimeSpan(Math.Min(definition.Timeout.Ticks, MaxTimeout.Ticks))
                : DefaultTimeout;
        using var timeout = new CancellationTokenSource(limit, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stopping);
        using var standardOutput = process.StandardOutput;
        using var standardError = process.StandardError;
        var output = new OutputTail(definition.OutputLimit);
        try
        {
            await Task.WhenAll(
                output.ReadAsync(standardOutput.BaseStream, end.Token),
                output.ReadAsync(standardError.BaseStream, end.Token),
                process.WaitForExitAsync(end.Token)
            );
        }
        catch (OperationCanceledException)
        {
            var survivors = TryKill(process) ? "" : ", and the agent may not kill all of its processes";
            stopping.ThrowIfCancellationRequested();
            var text = $"Timed out ({GoSyntax.FormatDuration(limit)}) running check{survivors}\n\n{output}";
            return new ProbeResult(CheckStatus.Critical, text.TrimEnd());
        }

        var status = process.ExitCode switch
        {
            0 => CheckStatus.Passing,
            1 => CheckStatus.Warning,
            _ => CheckStatus.Critical,
        };

        // An empty output would mean that the check has never run.
        return new ProbeResult(status, output.ToString().IfEmpty($"exit status {process.ExitCode}"));
    }

    /// <summary>Returns false if a process belongs to another user, as after <c>sudo</c>.</summary>
    private static bool TryKill(Process process)
    {
        try
        {
            process.Kill(entireProcessTree: true);
            return true;
        }
        catch (Exception e) when (e is AggregateException or Win32Exception)
        {
            return false;
        }
        finally
        {
            if (SetSid is not null)
            {
                // The call fails if the group is already empty.
                _ = SendSignal(-process.Id, SigKill);
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int SendSignal(int processId, int signal);

    /// <summary>Keeps the last bytes of several streams.</summary>
    private sealed class OutputTail(int maxBytes)
    {
        private readonly Lock _gate = new();
        private readonly List<byte> _tail = [];
        private long _total;

        public async Task ReadAsync(Stream stream, CancellationToken cancellation)
        {
            var buffer = new byte[CheckDefinition.DefaultOutputSize];
            int read;
            while ((read = await stream.ReadAsync(buffer, cancellation)) > 0)
            {
                lock (_gate)
                {
                    _total += read;
                    _tail.AddRange(buffer.AsSpan(0, read));
                    _tail.RemoveRange(0, Math.Max(0, _tail.Count - maxBytes));
                }
            }
        }

        /// <summary>Returns the text. Call it after all reads have ended.</summary>
        public override string ToString()
        {
            var text = Encoding.UTF8.GetString([.. _tail]);
            return _total > maxBytes ? $"Captured {maxBytes} of {_total} bytes\n...\n{text}" : text;
        }
    }
}
