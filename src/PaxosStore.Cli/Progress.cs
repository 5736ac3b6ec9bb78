using System.Diagnostics;
using System.Globalization;

namespace PaxosStore.Cli;

/// <summary>Reports progress. On a terminal it updates one line; otherwise it prints a line periodically.</summary>
internal sealed class Progress(Terminal terminal) : IDisposable
{
    private static readonly TimeSpan TerminalInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(10);

    private readonly Stopwatch _stopwatch = Stopwatch.StartNew();
    private TimeSpan _lastReportAt;
    private bool _hasReported;

    /// <summary>Reports the progress of a download.</summary>
    internal void Report(long received, long remaining) =>
        Report(
            $"{FormatBytes(received)} of about {FormatBytes(received + remaining)}, "
                + $"{FormatBytes((long)(received / _stopwatch.Elapsed.TotalSeconds))}/s"
        );

    internal void Report(string line)
    {
        if (_stopwatch.Elapsed - _lastReportAt < (terminal.Interactive ? TerminalInterval : LogInterval))
        {
            return;
        }

        _lastReportAt = _stopwatch.Elapsed;
        if (terminal.Interactive)
        {
            terminal.Error.Write($"\r{line, -60}");
        }
        else
        {
            terminal.Error.WriteLine(line);
        }

        _hasReported = true;
    }

    /// <summary>Formats a size in MiB.</summary>
    internal static string FormatBytes(long bytes) =>
        string.Create(CultureInfo.InvariantCulture, $"{bytes / 1048576.0:0.0} MiB");

    public void Dispose()
    {
        if (_hasReported && terminal.Interactive)
        {
            terminal.Error.WriteLine();
        }
    }
}
