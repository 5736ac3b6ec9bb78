using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Disk.History;

/// <summary>
/// Keeps a member's compacted history in files: it writes, erases, and fills gaps from the peers. Nothing waits for it
/// without a limit, so a slow or full disk costs only history. It has no thread: <see cref="HistoryThread"/> or the
/// simulator calls <see cref="Step"/>.
/// </summary>
/// <remarks>
/// A run is a range of consecutive revisions, from one compaction or in one file. A restore or an erasure begins a new
/// history with a new ID, and the files of other histories are deleted.
/// </remarks>
internal sealed partial class HistoryWorker : IHistoryStore, IDisposable
{
    private const int MaxQueuedRuns = 4096;
    private const int MaxQueuedMessages = 64;

    // Files are deleted only as a whole. Each covers at most an eighth of the size limit and of the retention time, so
    // that deleting one loses only a small part of the history.
    private const int MinFiles = 8;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxFlushWait = TimeSpan.FromSeconds(5);

    private readonly IHistoryHost _host;
    private readonly DiskSpace _space;
    private readonly long _maxQueuedBytes;
    private readonly ILogger _log;
    private readonly HistoryFiles _files;
    private readonly HistoryCopier _copier;
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private ImmutableList<(MemberId From, Message Message)> _messages = [];

    // A run leaves the queue only once the files hold it, so that readers always find it.
    private ImmutableList<CompactedRun> _queued = [];
    private long _queuedBytes;
    private long _addedRuns;
    private long _handledRuns;
    private (long AfterRuns, TaskCompletionSource Done)? _flush;

    // The newest revision that was deleted for its age or for the size limit. FindGaps starts after it; otherwise the
    // member would copy those revisions back from a peer, and delete them again.
    private (ulong HistoryId, long Through) _erased;

    private HistoryLoss? _lost;
    private HistoryLoss? _storedLoss;

    // The last compaction that this worker has handled. It can arrive before _host.View shows it. If it belongs to a
    // new history, Erase would otherwise take its file for an obsolete one.
    private (ulong HistoryId, long Through) _newest;
    private volatile string? _writeError;
    private volatile string? _maintenanceError;
    private TimeSpan _nextTickAt;

    /// <param name="maxQueuedBytes">The memory of the waiting compactions, without the largest one.</param>
    public HistoryWorker(IHistoryHost host, IHistoryDisk disk, DiskSpace space, long maxQueuedBytes, ILogger log)
    {
        _host = host;
        _space = space;
        _maxQueuedBytes = maxQueuedBytes;
        _log = log;
        _files = new HistoryFiles(disk, host.CreateId) { FileTime = _host.Retention / MinFiles };
        _files.FileBytes = Math.Min(_files.FileBytes, _host.MaxBytes / MinFiles);
        _copier = new HistoryCopier(_files);
        ExpectsOlderRuns = _host.MaxBytes > 0;
    }

    /// <summary>Whether a compaction, a message or a flush waits for <see cref="Step"/>.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return !_queued.IsEmpty || !_messages.IsEmpty || _flush is not null;
            }
        }
    }

    /// <inheritdoc cref="StorageStatus.IsCopyingHistory"/>
    public bool IsCopying
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="StorageStatus.HistoryError"/>
    public string? Error => _writeError ?? _maintenanceError;

    /// <inheritdoc cref="StorageStatus.ShortHistory"/>
    public string? Shortfall
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <summary>Gets whether compactions wait for the files.</summary>
    public bool HasQueuedRuns => !Volatile.Read(ref _queued).IsEmpty;

    public bool ExpectsOlderRuns
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    public void Add(CompactedRun run)
    {
        lock (_gate)
        {
            if (_host.MaxBytes <= 0)
            {
                return;
            }

            // The largest run does not count toward the limit. After a mass delete, one run can exceed the limit alone.
            // Dropping that run or the following ones would leave a gap, and the delete could not be undone.
            var bytes = _queuedBytes + run.MemoryBytes;
            if (
                _queued.Count >= MaxQueuedRuns
                || (
                    bytes > _maxQueuedBytes
                    && bytes - _queued.Append(run).Max(other => other.MemoryBytes) > _maxQueuedBytes
                )
            )
            {
                ReportGap(run.Revisions, _writeError = "the disk is too slow");
                return;
            }

            _queued = _queued.Add(run);
            _queuedBytes += run.MemoryBytes;
            _addedRuns++;
            _host.Wake();
        }
    }

    /// <summary>Returns the large values of the compactions that the files do not hold yet. Thread-safe.</summary>
    public IEnumerable<LargeValue> GetQueuedValues()
    {
        foreach (var value in Volatile.Read(ref _queued).SelectMany(run => run.LargeValues))
        {
            yield return value;
        }
    }

    public IReadOnlyList<IHistoryRun> GetRuns(ulong historyId)
    {
        // Wait until Load has listed the files, or the history would seem to be missing. Blocking is acceptable,
        // because callers read files on this thread anyway.
        if (!_loaded.Task.Wait(TickInterval))
        {
            throw new KvException(KvErrorCode.NotReady);
        }

        lock (_gate)
        {
            return [.. _files.GetRuns(historyId), .. _queued.Where(run => run.HistoryId == historyId)];
        }
    }

    /// <summary>
    /// Takes a <see cref="HistoryRequest"/> or a <see cref="HistoryPiece"/>. Its sender repeats a lost one.
    /// </summary>
    public void Post(MemberId from, Message message)
    {
        lock (_gate)
        {
            if (_messages.Count < MaxQueuedMessages)
            {
                _messages = _messages.Add((from, message));
                _host.Wake();
            }
        }
    }

    /// <summary>
    /// Completes when the compactions so far are durable, or after a few seconds. A snapshot waits for it, because no
    /// replay can write the versions that the snapshot lacks.
    /// </summary>
    public Task FlushAsync() => Task.WhenAny(RequestFlush(), Task.Delay(MaxFlushWait));

    /// <summary>Like <see cref="FlushAsync"/>, but without a limit on the time.</summary>
    public Task RequestFlush()
    {
        lock (_gate)
        {
            if (_addedRuns == 0)
            {
                return Task.CompletedTask;
            }

            var done = _flush?.Done ?? new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _flush = (_addedRuns, done);
            _host.Wake();
            return done.Task;
        }
    }

    public void Dispose() => _files.Dispose();

    /// <summary>Reads the files of earlier processes. It precedes the first <see cref="Step"/>.</summary>
    public void Load()
    {
        CheckFiles();
        Try(() => _lost = _storedLoss = HistoryLoss.Decode(_files.Disk.ReadLoss()));
        RecordSize();
        _loaded.SetResult();
    }

    /// <summary>Writes one compaction, and does whatever else is due. It waits for the disk.</summary>
    public void Step(CancellationToken stopping)
    {
        WriteNext(stopping);
        FlushIfAsked();
        var hasMessages = Volatile.Read(ref _messages) is [_, ..];
        if (hasMessages || _host.Elapsed >= _nextTickAt)
        {
            Try(HandleMessages);
            Try(Maintain);
        }
    }

    private void WriteNext(CancellationToken stopping)
    {
        if (Volatile.Read(ref _queued) is not [var run, ..])
        {
            return;
        }

        _newest = (run.HistoryId, run.Revisions.Through);
        Try(() => _files.Verify(run.HistoryId, run.Revisions, name => LogDamaged(_log, name)));
        if (_files.FindGaps(run.HistoryId, run.Revisions).Any())
        {
            _writeError = Try(() => WriteUnlessDamaged(run, stopping));
        }

        lock (_gate)
        {
            _queued = _queued.RemoveAt(0);
            _queuedBytes -= run.MemoryBytes;
            _handledRuns++;
        }
    }

    /// <summary>
    /// Writes a run, or leaves a gap if one of its values is damaged. That is no error of the history files, and the
    /// value files report it themselves.
    /// </summary>
    private void WriteUnlessDamaged(CompactedRun run, CancellationToken stopping)
    {
        try
        {
            Write(run, stopping);
        }
        catch (KvException e) when (e.Code == KvErrorCode.ValueDamaged)
        {
            ReportGap(run.Revisions, "a value is damaged");
        }
    }

    private void Write(CompactedRun run, CancellationToken stopping)
    {
        var isFirst = true;
        foreach (var block in run.ReadBlocks())
        {
            if (stopping.IsCancellationRequested || run.Revisions.Through <= _host.View.Cluster.HistoryStart)
            {
                return;
            }

            var excessBytes = MeasureExcess();
            if (excessBytes > 0 || _files.Bytes > _host.MaxBytes)
            {
                _maintenanceError = Try(Erase);
            }

            var isShort = excessBytes > 0 && MeasureExcess() > 0;
            if (isShort && (!DiskLimits.MayWriteHistory(_space.Usage) || _maintenanceError is not null))
            {
                ReportGap(run.Revisions, "the disk is short of space");
                return;
            }

            _files.Append(run.HistoryId, block, isFirst);
            RecordSize();
            isFirst = false;
        }
    }

    private void FlushIfAsked()
    {
        TaskCompletionSource done;
        lock (_gate)
        {
            if (_flush is not { } flush || flush.AfterRuns > _handledRuns)
            {
                return;
            }

            done = flush.Done;
            _flush = null;
        }

        _writeError = Try(_files.Flush) ?? _writeError;
        done.SetResult();
    }

    private void HandleMessages()
    {
        ImmutableList<(MemberId, Message)> messages;
        lock (_gate)
        {
            messages = _messages;
            _messages = [];
        }

        foreach (var (from, message) in messages)
        {
            if (message is HistoryRequest request)
            {
                _host.Send(new Outgoing(from, Role.Facade, _copier.Serve(request)));
            }
            else if (message is HistoryPiece piece)
            {
                Store(from, piece);
            }
        }
    }

    private void Store(MemberId from, HistoryPiece piece)
    {
        var error = Try(() =>
        {
            if (_copier.OnPiece(from, piece, _host.Elapsed) is { } next)
            {
                _host.Send(next);
            }
        });
        _writeError = piece.Data.IsEmpty ? _writeError : error;
        if (error is not null)
        {
            _copier.OnDiskFailed(_host.Elapsed);
        }
    }

    private void Maintain()
    {
        var view = _host.View;
        if (_host.Elapsed >= _nextTickAt)
        {
            _nextTickAt = _host.Elapsed + (TickInterval / 2);
            var checkError = CheckFiles();
            _maintenanceError = Try(Erase) ?? checkError;
        }

        // Copy from peers only if whole files fit on the disk, or Erase would delete each copy again. Don't copy during
        // a CORRUPT alarm either, because the peer's history may be the wrong one.
        var hasFreeSpace = DiskLimits.GetHistoryExcess(_space.Usage) + (2 * _files.FileBytes) < 0;
        var mayCopy = hasFreeSpace && _host.HasCaughtUp && !view.HasAlarm(AlarmKind.Corrupt);
        var gaps = FindGaps(view);
        var peers = _host.GetPeers();
        if (_copier.Tick(view.Cluster.HistoryId, mayCopy ? gaps : [], peers, _host.Elapsed) is { } request)
        {
            _host.Send(request);
        }

        RecordSize();
        Shortfall = DescribeShortfall(view, hasFreeSpace);
        IsCopying = _copier.IsCopying;
        ExpectsOlderRuns = mayCopy ? IsCopying : _host.MaxBytes > 0 && peers.Count > 0;
    }

    private string? DescribeShortfall(KvView view, bool hasFreeSpace)
    {
        var id = view.Cluster.HistoryId;
        var expiredAt = view.LogTime - _host.Retention;
        if (_lost is { } lost && lost.HistoryId == id && lost.LogTime > expiredAt && !(lost.IsForDisk && hasFreeSpace))
        {
            var limit = lost.IsForDisk ? "the free disk space" : "history-max-bytes";
            return $"the changes through revision {lost.Through} did not fit into {limit}";
        }

        return _files.GetRuns(id).Where(run => run.IsThinned).Max(run => (long?)run.Revisions.Through) is { } through
            ? $"the largest author's old values through revision {through} did not fit into history-max-bytes"
            : null;
    }

    private List<RevisionRange> FindGaps(KvView view)
    {
        var id = view.Cluster.HistoryId;
        var after = Math.Max(view.Cluster.HistoryStart, _erased.HistoryId == id ? _erased.Through : 0);
        var wanted = new RevisionRange(after, _host.MaxBytes > 0 ? view.CompactRevision : 0);
        return [.. wanted.Divide(GetRuns(id)).Where(part => part.Run is null).Select(part => part.Part)];
    }

    private void Erase()
    {
        var view = _host.View;
        var id = view.Cluster.HistoryId;
        var unseen = _newest.Through > view.CompactRevision ? _newest.HistoryId : id;
        var expiredAt = view.LogTime - _host.Retention;
        var maxBytes = Math.Max(0, _host.MaxBytes);

        // A file that can't be deleted must not keep the others on a disk that is short of space.
        var error = Cleanup.ForEach<Action>([ShrinkFairly, () => ApplyLimits(maxBytes), FreeSpace, StoreLoss], step =>
            step()
        );
        RecordSize();
        if (error is not null)
        {
            throw new IOException(error.Message, error);
        }

        void ShrinkFairly()
        {
            if (_files.Bytes > maxBytes)
            {
                // First delete only the expired and obsolete files, which may already bring the size below the limit.
                ApplyLimits(long.MaxValue);
            }

            while (maxBytes > 0 && _files.Bytes > maxBytes)
            {
                if (_files.TryThin(id, maxBytes, freeBytes: -MeasureExcess()) is not { } author)
                {
                    ApplyLimits(_files.Bytes - 1);
                }
                else if (_logThrottle.ShouldLog(nameof(LogThinned)))
                {
                    LogThinned(_log, author);
                }
            }
        }

        void RecordLoss(FileRun run, bool isForDisk)
        {
            if (maxBytes > 0 && run.HistoryId == id && run.LogTime > expiredAt)
            {
                _lost = new HistoryLoss(id, run.Revisions.Through, run.LogTime, isForDisk);
            }
        }

        // This follows the deletes, because on a full disk it needs their space.
        void StoreLoss()
        {
            if (_lost is { } lost && (!IsCurrent(lost.HistoryId) || lost.LogTime <= expiredAt || maxBytes == 0))
            {
                _lost = null;
            }

            if (_lost != _storedLoss)
            {
                _files.Disk.WriteLoss(_lost?.Encode() ?? []);
                _storedLoss = _lost;
            }
        }

        void ApplyLimits(long bytes) => _files.Erase(IsCurrent, expiredAt, bytes, run =>
            {
                RecordLoss(run, isForDisk: false);
                if (run.HistoryId == id)
                {
                    _erased = (id, Math.Max(run.Revisions.Through, _erased.HistoryId == id ? _erased.Through : 0));
                }
            });

        void FreeSpace()
        {
            if (_files.Bytes > 0 && MeasureExcess() is > 0 and var excess)
            {
                _files.Erase(IsCurrent, expiredAt, _files.Bytes - excess, OnDeletedEarly, keeps: bytes =>
                    DiskLimits.KeepsHistoryFile(_space.Usage with { HistoryBytes = _files.Bytes }, bytes)
                );
            }
        }

        void OnDeletedEarly(FileRun run)
        {
            RecordLoss(run, isForDisk: true);
            if (_logThrottle.ShouldLog(nameof(LogDeletedEarly)))
            {
                LogDeletedEarly(_log, run.Revisions.Through);
            }
        }

        // Until the member has caught up, its view may show a history ID from before a restore or an erasure. Keep all
        // histories until then, or the files of the current one would be deleted.
        bool IsCurrent(ulong other) => other == id || other == unseen || !_host.HasCaughtUp;
    }

    private long MeasureExcess() => DiskLimits.GetHistoryExcess(_space.Measure());

    private void RecordSize() => _space.Record(usage => usage with { HistoryBytes = _files.Bytes });

    /// <summary>Runs a step, and logs and returns its error, or null.</summary>
    [SuppressMessage("Design", "CA1031", Justification = "No failure of the history may stop this thread.")]
    private string? Try(Action step)
    {
        try
        {
            step();
            return null;
        }
        catch (Exception e)
        {
            if (_logThrottle.ShouldLog(nameof(LogFailed)))
            {
                LogFailed(
                    _log,
                    e is IOException or UnauthorizedAccessException or KvException ? e.Message : e.ToString()
                );
            }

            return e.Message;
        }
    }

    private void ReportGap(RevisionRange revisions, string reason)
    {
        if (_logThrottle.ShouldLog(reason))
        {
            LogGap(_log, revisions, reason);
        }
    }

    private string? CheckFiles() => Try(() => _files.Check(name => LogDamaged(_log, name)));

    [LoggerMessage(
        190,
        LogLevel.Warning,
        "the history files lack the revisions {Revisions}, because {Reason}; the member copies them from a peer "
            + "if it can"
    )]
    private static partial void LogGap(ILogger log, RevisionRange revisions, string reason);

    [LoggerMessage(191, LogLevel.Warning, "the history files can't be used, which leaves a gap in them: {Reason}")]
    private static partial void LogFailed(ILogger log, string reason);

    [LoggerMessage(
        192,
        LogLevel.Warning,
        "a part of the history file {Name} is damaged or torn; the member copies it from a peer if it can"
    )]
    private static partial void LogDamaged(ILogger log, string name);

    [LoggerMessage(
        193,
        LogLevel.Warning,
        "the disk is short of space, so the member has erased its history files through revision={Revision}"
    )]
    private static partial void LogDeletedEarly(ILogger log, long revision);

    [LoggerMessage(
        271,
        LogLevel.Warning,
        "the history files are full, so the oldest changes of their largest author={Author} can no longer be undone; "
            + "stop that client, or raise the option history-max-bytes"
    )]
    private static partial void LogThinned(ILogger log, string author);
}
