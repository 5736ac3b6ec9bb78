using System.Text;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Values;

/// <summary>
/// Writes a member's large values behind the learner, and slowly reads them all again to find damage before a client
/// does. Each task has a thread of its own, because it waits for the disk.
/// </summary>
/// <param name="context">The member.</param>
/// <param name="files">Its value files.</param>
/// <param name="log">The log.</param>
/// <param name="replace">Stops the member, so that its next start replaces it. It gets the reason.</param>
/// <param name="fail">Stops the member.</param>
internal sealed partial class ValueWorker(
    MemberContext context,
    ValueFiles files,
    ILogger log,
    Action<string> replace,
    Action<string> fail
)
{
    private const long MaxBacklogBytes = 16 << 20;
    private const long ScrubBytesPerTick = 1 << 20;
    private const int MaxShownBytes = 256;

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

    /// <inheritdoc cref="StorageStatus.ValueError"/>
    public string? Error => files.Damage ?? _writeError;

    /// <summary>Whether a file that is still needed has a damaged value.</summary>
    public bool HasDamage => files.Damage is not null;

    /// <summary>
    /// Answers a command that could not be applied. If a damaged value is the cause, a replay would fail again, so a
    /// member that has enough peers loses nothing by giving up.
    /// </summary>
    public void OnApplyFailed(ApplyFailedException failure)
    {
        var members = context.Facts.Value.HasStarted ? context.Newest : _membersAtStart!;
        if (
            failure.InnerException is KvException { Code: KvErrorCode.ValueDamaged }
            && members.Voters.Count(voter => voter != context.Self) >= members.QuorumSize
        )
        {
            replace(files.Damage ?? failure.InnerException.Message);
        }
    }

    /// <summary>Begins the replay of the journal, which writes its values itself.</summary>
    public void BeginReplay(Configuration members)
    {
        _membersAtStart = members;
        files.Damaged = damage => LogDamaged(log, damage);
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
        TimeSpan? damagedSince = null;
        while (await timer.WaitForNextTickAsync(CancellationToken.None).ConfigureAwait(false))
        {
            // A pass names the keys that are affected.
            var damage = files.Damage;
            nextPassAt = damage is not null && damagedSince is null ? TimeSpan.Zero : nextPassAt;
            damagedSince = damage is null ? null : damagedSince ?? context.Elapsed;
            if (context.Elapsed - damagedSince >= DamageRule.AnnounceTime && MayGiveUp())
            {
                replace(damage!);
            }

            if (files.Bytes > 0 && context.Elapsed >= nextPassAt)
            {
                next = await OwnThread.RunAsync(() => Scrub(next), CancellationToken.None).ConfigureAwait(false);
                nextPassAt = next.IsEmpty ? context.Elapsed + ScrubPause : nextPassAt;
            }
        }
    }

    private ReadOnlyMemory<byte> Scrub(ReadOnlyMemory<byte> from)
    {
        var (keys, next) = StoredValues.GetPage(context.View, from, ScrubBytesPerTick);
        var buffer = new byte[keys.Max(key => (int?)key.Stored.Length) ?? 0];
        try
        {
            var damaged = keys.FindAll(key => !key.Stored.Large!.TryCopyTo(buffer.AsSpan(0, key.Stored.Length)));
            if (damaged is [{ Key: var first }, ..])
            {
                LogDamagedKey(
                    log,
                    Encoding.UTF8.GetString(first.Span[..Math.Min(first.Length, MaxShownBytes)]),
                    damaged.Count - 1
                );
            }

            return next;
        }
        catch (KvException e) when (e.Code is KvErrorCode.Compacted or KvErrorCode.Stopped)
        {
            // The view is too old, so the next step takes a newer one.
            return from;
        }
    }

    private bool MayGiveUp()
    {
        var (members, facts, now) = (context.Newest, context.Facts.Value, context.Elapsed);
        var others =
            from voter in members.Voters
            let peer = facts.GetPeer(voter)
            let status = peer.FindStatus(now, DamageRule.MaxReportAge)
            where !peer.IsUnreachable && status is { Storage.Level: not DiskLevel.Full }
            where status.Storage.HasDamagedValue || status.Storage.ValueError is null
            let unreached = status
                .Links.Where(link => link.State != LinkState.Up)
                .Select(link => new MemberId(link.Peer))
            select new WorkingVoter(voter, status.Storage.HasDamagedValue, [.. unreached]);
        return DamageRule.MayGiveUp(members, context.Self, [.. others]);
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
        "{Damage}, and is never served. The member replaces itself once the other voters are a quorum. In a cluster of "
            + "one or two members, overwrite or delete the key, and then run 'paxosctl compact'"
    )]
    private static partial void LogDamaged(ILogger log, string damage);

    [LoggerMessage(196, LogLevel.Error, "the value of the key {Key} is damaged, and those of {Count} keys after it")]
    private static partial void LogDamagedKey(ILogger log, string key, int count);
}
