using System.Diagnostics;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>Detects when members write snapshots by polling their snapshot folders for changes.</summary>
internal sealed class SnapshotActivity : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);
    private readonly CancellationTokenSource _stop = new();
    private readonly List<(long From, long To)> _windows = [];
    private readonly string[] _folders;
    private readonly Task _running;
    private long _ticks;

    /// <summary>Starts polling.</summary>
    public SnapshotActivity(TestCluster cluster)
    {
        _folders = [.. cluster.Members.Select(n => Path.Combine(n.DataDirectory, "snapshots"))];
        _running = Task.Run(WatchAsync);
    }

    /// <summary>Gets the total time during which a member wrote a snapshot.</summary>
    public TimeSpan Total => TimeSpan.FromTicks(Interlocked.Read(ref _ticks));

    /// <summary>Stops observing.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    /// <summary>
    /// Returns whether a member was writing a snapshot at a timestamp of <see cref="Stopwatch"/>. Call it only after
    /// <see cref="StopAsync"/>.
    /// </summary>
    public bool Covers(long timestamp)
    {
        int low = 0,
            high = _windows.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_windows[middle].To < timestamp)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low < _windows.Count && _windows[low].From <= timestamp;
    }

    private static DateTime LastWrite(string folder) =>
        Directory.Exists(folder) ? Directory.GetFiles(folder).Append(folder).Max(File.GetLastWriteTimeUtc) : default;

    private async Task WatchAsync()
    {
        var before = _folders.Select(LastWrite).ToArray();
        for (var last = Stopwatch.GetTimestamp(); !_stop.IsCancellationRequested; )
        {
            await Task.WhenAny(Task.Delay(Interval, _stop.Token));
            var now = Stopwatch.GetTimestamp();
            var times = _folders.Select(LastWrite).ToArray();
            if (!times.SequenceEqual(before))
            {
                _windows.Add((last, now));
                Interlocked.Add(ref _ticks, Stopwatch.GetElapsedTime(last, now).Ticks);
            }

            before = times;
            last = now;
        }
    }
}
