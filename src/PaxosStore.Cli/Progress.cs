using System.Diagnostics;
using System.Globalization;

namespace PaxosStore.Cli;

/// <summary>Reports progress. On a terminal it updates one line; otherwise it prints a line periodically.</summary>
internal sealed class Progress(Terminal terminal) : IDisposable
{
    private static readonly TimeSpan Often = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan NowAndThen = TimeSpan.FromSeconds(10);

    private readonly Stopwatch _watch = Stopwatch.StartNew();
    private TimeSpan _told;
    private bool _begun;

    /// <summary>Reports the progress of a download.</summary>
    internal void Report(long received, long remaining) =>
        Report(
            $"{Shown(received)} of about {Shown(received + remaining)}, "
                + $"{Shown((long)(received / _watch.Elapsed.TotalSeconds))}/s"
        );

    internal void Report(string line)
    {
        if (_watch.Elapsed - _told < (terminal.Interactive ? Often : NowAndThen))
        {
            return;
        }

        _told = _watch.Elapsed;
        if (terminal.Interactive)
        {
            terminal.Error.Write($"\r{line, -60}");
        }
        else
        {
            terminal.Error.WriteLine(line);
        }

        _begun = true;
    }

    /// <summary>Formats a size in MiB.</summary>
    internal static string Shown(long bytes) =>
        string.Create(CultureInfo.InvariantCulture, $"{bytes / 1048576.0:0.0} MiB");

    public void Dispose()
    {
        if (_begun && terminal.Interactive)
        {
            terminal.Error.WriteLine();
        }
    }
}
