using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Hosting;

namespace PaxosStore.Node.Values;

/// <summary>
/// Writes a member's large values behind the learner, and slowly reads them all again to find damage before a client
/// does. Each task has a thread of its own, because it waits for the disk.
/// </summary>
/// <param name="context">The member.</param>
/// <param name="progress">Its state.</param>
/// <param name="files">Its value files.</param>
/// <param name="log">The log.</param>
/// <param name="replace">Stops the member, so that its next start replaces it. It gets the reason.</param>
/// <param name="fail">Stops the member.</param>
internal sealed partial class ValueWorker(
    MemberContext context,
    MemberProgress progress,
    ValueFiles files,
    ILogger log,
    Action<string> replace,
    Action<string> fail
)
{
    private const long MaxBacklogBytes = 16 << 20;
    private const long ScrubBytesPerTick = 1 << 20;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FirstScrubDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ScrubPause = TimeSpan.FromMinutes(10);

    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private readonly object _gate = new();
    private Configuration? _membersAtStart;
    private bool _hasWork;
    private volatile string? _writeError;

    /// <summary>Whether so many values wait for the disk that the learner must apply no more.</summary>
    public bool IsBehind => files.Appender.BacklogBytes >= MaxBacklogBytes;

    /// <inheritdoc cref="Kv.StoreStatus.ValueError"/>
    public string? Error => files.Damage ?? _writeError;

    /// <summary>Begins the replay of the journal, which writes its values itself.</summary>
    public void BeginReplay(Configuration members)
    {
        _membersAtStart = members;
        files.Damaged = OnDamaged;
        files.Appender.OnBufferFull = () =>
        {
            // A member must start on a full disk, but not run out of memory.
            if (!TryWrite() && files.Appender.BacklogBytes > 4 * MaxBacklogBytes)
            {
                throw new MemberStartupException(
                    $"the value files can't be written ({_writeError}): free space on the disk of "
                        + $"{context.Settings.DataDirectory}, then start the member again"
                );
            }
        };
    }

    /// <summary>Ends the replay, and starts the threads.</summary>
    public void Start(CancellationToken stopping)
    {
        files.Appender.OnBufferFull = Wake;
        _ = OwnThread.RunAsync(() => WriteUntilStopped(stopping), CancellationToken.None);
        _ = ScrubAsync(stopping);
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

    private async Task ScrubAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(TickInterval);
        using var registration = stopping.Register(timer.Dispose);
        var next = ReadOnlyMemory<byte>.Empty;
        var nextPassAt = context.Elapsed + FirstScrubDelay;
        while (await timer.WaitForNextTickAsync(CancellationToken.None).ConfigureAwait(false))
        {
            if (files.Bytes > 0 && context.Elapsed >= nextPassAt)
            {
                next = await OwnThread.RunAsync(() => Scrub(next), CancellationToken.None).ConfigureAwait(false);
                nextPassAt = next.IsEmpty ? context.Elapsed + ScrubPause : nextPassAt;
            }

            if (files.Damage is { } damage)
            {
                ReplaceIfPossible(damage);
            }
        }
    }

    private ReadOnlyMemory<byte> Scrub(ReadOnlyMemory<byte> from)
    {
        var (values, next) = StoredValues.GetPage(progress.View, from, ScrubBytesPerTick);
        var buffer = new byte[values.Max(value => (int?)value.Length) ?? 0];
        foreach (var value in values)
        {
            try
            {
                value.CopyTo(buffer.AsSpan(0, value.Length));
            }
            catch (KvException)
            {
                // The files report damage, and a value that is gone needs no check.
            }
        }

        return next;
    }

    private void OnDamaged(string damage)
    {
        LogDamaged(log, damage);
        ReplaceIfPossible(damage);
    }

    /// <summary>
    /// Only a quorum of the others can replace a member. Without one, the member is worth more with a damaged value
    /// than stopped.
    /// </summary>
    private void ReplaceIfPossible(string damage)
    {
        var members = context.Status.HasStarted ? context.Newest : _membersAtStart!;
        var others = members.Voters.Count(voter => voter != context.Self && !context.Health.IsUnreachable(voter));
        if (others >= members.QuorumSize)
        {
            replace(damage);
        }
    }

    [LoggerMessage(
        194,
        LogLevel.Warning,
        "the value files can't be written ({Reason}); the member keeps a few values in memory, and then applies no "
            + "more until the disk works"
    )]
    private static partial void LogWriteFailed(ILogger log, string reason);

    [LoggerMessage(
        195,
        LogLevel.Error,
        "{Damage}, and is never served. The member replaces itself once the other voters are a quorum. A cluster of "
            + "one or two members must write that key again, or restore a backup"
    )]
    private static partial void LogDamaged(ILogger log, string damage);
}
