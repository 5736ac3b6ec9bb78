using Microsoft.Extensions.Logging;

namespace PaxosStore.Node.Disk.Values;

/// <summary>Writes a member's large values behind the learner, on a thread of its own.</summary>
/// <param name="dataDirectory">The member's data directory, for messages.</param>
/// <param name="files">Its value files.</param>
/// <param name="log">The log.</param>
/// <param name="fail">Stops the member.</param>
internal sealed partial class ValueWorker(string dataDirectory, ValueFiles files, ILogger log, Action<string> fail)
{
    private const long MaxBacklogBytes = 16 << 20;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private readonly object _gate = new();
    private bool _hasWork;
    private volatile string? _writeError;

    /// <summary>Whether so many values wait for the disk that the learner must apply no more.</summary>
    public bool IsBehind => files.Appender.BacklogBytes >= MaxBacklogBytes;

    /// <inheritdoc cref="StorageStatus.ValueError"/>
    public string? Error => _writeError;

    /// <summary>Begins the replay of the journal, which writes its values itself.</summary>
    public void BeginReplay()
    {
        files.Appender.OnBufferFull = () =>
        {
            // A member should start even on a full disk, so values that can't be written stay in memory. Give up only
            // when that backlog grows so large that it could exhaust the memory.
            if (!TryWrite() && files.Appender.BacklogBytes > 4 * MaxBacklogBytes)
            {
                throw new MemberStartupException(
                    $"the value files can't be written ({_writeError}): free space on the disk of "
                        + $"{dataDirectory}, then start the member again"
                );
            }
        };
    }

    /// <summary>Ends the replay, and starts the threads.</summary>
    public void Start(CancellationToken stopping)
    {
        files.Appender.OnBufferFull = Wake;
        _ = OwnThread.RunAsync(() => WriteUntilStopped(stopping), CancellationToken.None);
    }

    private void Wake()
    {
        lock (_gate)
        {
            _hasWork = true;
            Monitor.Pulse(_gate);
        }
    }

    private void WriteUntilStopped(CancellationToken stopping)
    {
        using var registration = stopping.Register(Wake);
        while (!stopping.IsCancellationRequested)
        {
            TryWrite();
            if (files.Appender.FlushError is { } error)
            {
                fail($"{error}, so the member stops. Its journal has the values. Check the disk, then start it again");
            }

            lock (_gate)
            {
                if (!_hasWork)
                {
                    Monitor.Wait(_gate, TickInterval);
                }

                _hasWork = false;
            }
        }
    }

    private bool TryWrite()
    {
        try
        {
            files.Appender.Write();
            _writeError = null;
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _writeError = e.Message;
            if (_logThrottle.ShouldLog(e.Message))
            {
                LogWriteFailed(log, e.Message);
            }

            return false;
        }
    }

    [LoggerMessage(
        194,
        LogLevel.Warning,
        "the value files can't be written ({Reason}); the member keeps a few values in memory, and then applies no "
            + "more until the disk works"
    )]
    private static partial void LogWriteFailed(ILogger log, string reason);
}
