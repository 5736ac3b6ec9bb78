using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Writes the audit log on a thread of its own, so that a slow disk delays no request. Like a watcher, it reads the
/// changes of the whole cluster from the history. They need no queue, and are lost only if a compaction overtakes it.
/// </summary>
internal sealed class AuditWriter(IKvStore store, IStoreAdmin admin, AuditLog log, IAuditSink sink, TimeProvider time)
    : BackgroundService
{
    private const int MaxNames = 20;
    private const int LinesPerTurn = 256;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly long _startedAtUnixMs = time.GetUtcNow().ToUnixTimeMilliseconds();
    private long? _writtenThrough;
    private long _lostThrough;
    private ulong _restoreId;
    private long _membersVersion;

    /// <summary>Writes some of the waiting lines, and returns whether more may be waiting.</summary>
    internal bool WriteNext()
    {
        var lines = store.HasState ? ReadChanges() : [];
        lines.AddRange(TakeMemberChanges());
        lines.AddRange(log.TakeLostWrites(_writtenThrough ?? 0, _lostThrough));
        for (var i = 0; i < LinesPerTurn && log.Queue.TryRead(out var line); i++)
        {
            lines.Add(line);
        }

        log.CountLost(lines.Count(line => !sink.TryWrite(line)));
        return lines.Count >= LinesPerTurn;
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Task.Factory.StartNew(
            () => Run(stoppingToken),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    /// <summary>Ends with the first turn after the signal to stop that leaves nothing waiting.</summary>
    private void Run(CancellationToken stopping)
    {
        var isStopping = false;
        while (true)
        {
            if (WriteNext())
            {
                continue;
            }

            if (isStopping)
            {
                return;
            }

            isStopping = stopping.WaitHandle.WaitOne(Pause);
        }
    }

    /// <summary>Skips the changes from before this process started, which the journal's replay shows again.</summary>
    private IEnumerable<string> TakeMemberChanges()
    {
        foreach (var change in admin.MemberChanges.Where(change => change.Version > _membersVersion))
        {
            _membersVersion = change.Version;
            if (change.UnixMs >= _startedAtUnixMs)
            {
                yield return AuditLog.Format(change);
            }
        }
    }

    /// <summary>Returns lines, not changes, so that a blocked write keeps no old state in memory.</summary>
    private List<string> ReadChanges()
    {
        var view = store.View;
        var lines = new List<string>();
        try
        {
            var after = _writtenThrough ??= FindStart(view);
            if (after < view.CompactRevision)
            {
                // Count the compacted revisions as lost, unless a restore caused the gap: the revisions that it skips
                // never existed.
                log.CountLost(view.Cluster.RestoreId == _restoreId ? view.CompactRevision - after : 0);
                lines.Add(log.FormatGap(after, view.CompactRevision));
                _writtenThrough = after = _lostThrough = view.CompactRevision;
            }

            _restoreId = view.Cluster.RestoreId;
            foreach (var change in ChangeReader.Unrestricted(view).After(after, MaxNames))
            {
                // Skip changes without an author. A migration imported them from etcd, so they did not happen here.
                if (change.Stamp.Author is not null)
                {
                    lines.Add(AuditLog.Format(change));
                }

                _writtenThrough = change.Revision;
                if (lines.Count >= LinesPerTurn)
                {
                    return lines;
                }
            }

            _writtenThrough = view.Revision;
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            // The next turn has a newer view, and reports the gap.
        }

        return lines;
    }

    /// <summary>Returns the last revision from before this process started.</summary>
    private long FindStart(KvView view)
    {
        _restoreId = view.Cluster.RestoreId;
        var changes = ChangeReader.Unrestricted(view).Newest(EntryFilter.All);
        var oldest = changes.TakeWhile(change => change.Stamp.UnixMs >= _startedAtUnixMs).LastOrDefault();
        return oldest is null ? view.Revision : oldest.Revision - 1;
    }
}
