using System.Collections.Concurrent;
using System.Collections.Immutable;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.History;

/// <summary>
/// Appends blocks to files, and knows which revisions they hold. A file is written once, by one process, so damage and
/// torn writes cost only their own blocks. One thread calls it, and its methods block. An I/O error leaves a gap.
/// </summary>
/// <param name="disk">The files.</param>
/// <param name="createId">Returns a random number for the name of a file.</param>
internal sealed class HistoryFiles(IHistoryDisk disk, Func<ulong> createId) : IDisposable
{
    private const string Suffix = ".history";

    private readonly Dictionary<string, long> _lengths = [];
    private readonly ConcurrentDictionary<string, bool> _suspects = new();

    // The files that could not be read yet. They may be intact, so they stay.
    private readonly HashSet<string> _unread = [];
    private volatile ImmutableList<FileRun> _runs = [];
    private (Stream File, string Name, TimeSpan BegunAt)? _open;
    private FileRun? _openRun;
    private bool _isListed;
    private bool _isFlushed = true;
    private Stream? _copy;
    private string? _copyName;

    public IHistoryDisk Disk => disk;

    /// <summary>Gets the intact runs. Thread-safe.</summary>
    public ImmutableList<FileRun> Runs => _runs;

    /// <summary>Gets the size of all files.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets or sets the size from which the next revision begins a new file.</summary>
    public long FileBytes { get; set; } = 8 << 20;

    /// <summary>Gets or sets the log time that one file may span, because files expire as a whole.</summary>
    public TimeSpan FileTime { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// Reads the files that are new to this process or suspect, and drops their damaged blocks from the runs. Of the new
    /// ones it reads only the headers, except for the newest, which a crash may have torn.
    /// </summary>
    /// <param name="onDamaged">Gets the name of each file that has lost blocks.</param>
    /// <exception cref="IOException">A file can't be read. The others were read, and the next call tries again.</exception>
    public void Check(Action<string> onDamaged)
    {
        if (!_isListed)
        {
            List();
        }

        string? error = null;
        foreach (var name in _unread.Union(_suspects.Keys).ToList())
        {
            var isSuspect = _suspects.TryRemove(name, out _);
            try
            {
                if (_lengths.ContainsKey(name) && !Scan(name, checksContent: isSuspect))
                {
                    onDamaged(name);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Without its runs, the file is a gap that a peer can fill.
                _runs = _runs.RemoveAll(run => run.Name == name);
                _unread.Add(name);
                error = e.Message;
            }
        }

        if (error is not null)
        {
            throw new IOException(error);
        }
    }

    /// <summary>Reports that a read of a file has failed. Thread-safe.</summary>
    public void Suspect(string name) => _suspects[name] = true;

    /// <summary>Returns whether the files hold all these revisions. Thread-safe.</summary>
    public bool Holds(RevisionRange revisions) => revisions.Divide(_runs).All(part => part.Run is not null);

    /// <summary>Appends the next block of a compaction.</summary>
    /// <param name="block">The block.</param>
    /// <param name="isFirst">Whether it is the first block of its compaction.</param>
    public void Append(HistoryBlock block, bool isFirst)
    {
        var summary = block.Summary;
        var beginsRevision = isFirst || summary.FirstRevision > summary.Revisions.After;
        if (
            _open is { } open
            && beginsRevision
            && (
                open.File.Position >= FileBytes
                || summary.LogTime - open.BegunAt >= FileTime
                || (isFirst && _openRun!.Revisions.Through != summary.Revisions.After)
            )
        )
        {
            Flush();
            Close();
        }

        try
        {
            var (file, name, _) = _open ??= Begin(summary);
            _isFlushed = false;
            var frame = BlockFrame.Write(file, block);
            var run = _openRun?.Add(frame) ?? FileRun.From(this, name, frame);
            _runs = (_openRun is null ? _runs : _runs.RemoveAt(_runs.FindLastIndex(other => other.Name == name))).Add(
                run
            );
            _openRun = run;
            SetLength(name, frame.End);
        }
        catch
        {
            Close();
            throw;
        }
    }

    /// <summary>Makes all appended blocks durable.</summary>
    public void Flush()
    {
        if (_isFlushed || _open is not { } open)
        {
            return;
        }

        try
        {
            disk.Flush(open.File);
            _isFlushed = true;
        }
        catch
        {
            Suspect(open.Name);
            Close();
            throw;
        }
    }

    /// <summary>Deletes the files without a wanted run, and then the oldest ones until the rest fits a size.</summary>
    /// <param name="start">The revision before which no run is wanted.</param>
    /// <param name="expiredAt">The log time through which no run is wanted.</param>
    /// <param name="maxBytes">The size.</param>
    /// <returns>The last revision of the runs that were deleted, or 0.</returns>
    public long Erase(long start, TimeSpan expiredAt, long maxBytes)
    {
        var byName = _runs.ToLookup(run => run.Name);
        var erased = 0L;
        foreach (var name in _lengths.Keys.OrderBy(GetNewest).ToList())
        {
            if (Bytes > maxBytes || !IsWanted(name))
            {
                erased = Math.Max(erased, GetNewest(name));
                Delete(name);
            }
        }

        return erased;

        long GetNewest(string name) => byName[name].Select(run => run.Revisions.Through).DefaultIfEmpty().Max();

        // A name begins with the first revision.
        bool IsWanted(string name) =>
            name == _copyName || _unread.Contains(name)
                ? string.CompareOrdinal(name, $"{start + 1:x16}") >= 0
                : byName[name].Any(run => run.Revisions.After >= start && run.LogTime > expiredAt);
    }

    public void Dispose()
    {
        Close();
        AbandonCopy();
    }

    // Copies of a peer's runs.

    /// <summary>Begins the copy of a run, and gives up any other.</summary>
    public void BeginCopy(RevisionRange revisions)
    {
        AbandonCopy();
        var name = GetName(revisions.After);
        _copy = disk.Create(name);
        _copyName = name;
        SetLength(name, 0);
    }

    /// <summary>Appends to the copy. Returns false if it has been erased.</summary>
    public bool AppendCopy(ReadOnlySpan<byte> bytes)
    {
        if (_copy is null)
        {
            return false;
        }

        SetLength(_copyName!, _copy.Position + bytes.Length);
        _copy.Write(bytes);
        return true;
    }

    /// <summary>Checks the copy, and adds its intact blocks to the runs.</summary>
    public void CompleteCopy()
    {
        var name = _copyName!;
        disk.Flush(_copy!);
        AbandonCopy();
        Scan(name, checksContent: true);
    }

    /// <summary>Ends the copy. Its file has no run, so <see cref="Erase"/> deletes it.</summary>
    public void AbandonCopy()
    {
        _copy?.Dispose();
        _copy = null;
        _copyName = null;
    }

    private string GetName(long after) => $"{after + 1:x16}-{(uint)createId():x8}{Suffix}";

    private (Stream, string, TimeSpan) Begin(BlockSummary first)
    {
        var name = GetName(first.Revisions.After);
        var file = disk.Create(name);
        SetLength(name, 0);
        return (file, name, first.LogTime);
    }

    private void List()
    {
        foreach (var (name, bytes) in disk.List().Where(file => file.Name.EndsWith(Suffix, StringComparison.Ordinal)))
        {
            if (!_lengths.ContainsKey(name))
            {
                SetLength(name, bytes);
                _unread.Add(name);
            }
        }

        if (_unread.Order(StringComparer.Ordinal).LastOrDefault() is { } newest)
        {
            Suspect(newest);
        }

        _isListed = true;
    }

    private void Close()
    {
        _open?.File.Dispose();
        _open = null;
        _openRun = null;
    }

    private void Delete(string name)
    {
        if (_open?.Name == name)
        {
            Close();
        }

        if (_copyName == name)
        {
            AbandonCopy();
        }

        _runs = _runs.RemoveAll(run => run.Name == name);
        disk.Delete(name);
        SetLength(name, 0);
        _lengths.Remove(name);
        _unread.Remove(name);
    }

    private void SetLength(string name, long bytes)
    {
        Bytes += bytes - _lengths.GetValueOrDefault(name);
        _lengths[name] = bytes;
    }

    /// <summary>Replaces the runs of a file by those that it has now. Returns whether all of it is intact.</summary>
    private bool Scan(string name, bool checksContent)
    {
        if (_open?.Name == name)
        {
            Flush();
            Close();
        }

        var found = new List<FileRun>();
        try
        {
            using var file = disk.Open(name);
            foreach (var frame in BlockFrame.ReadAll(file, 0, file.Length))
            {
                if (checksContent && !(frame.Events.IsIntact(file) && frame.Values.IsIntact(file)))
                {
                    continue;
                }

                if (found is [.., var last] && last.End == frame.Offset)
                {
                    found[^1] = last.Add(frame);
                }
                else
                {
                    found.Add(FileRun.From(this, name, frame));
                }
            }
        }
        catch (FileNotFoundException)
        {
            // Somebody has deleted it, and its revisions become a gap.
            SetLength(name, 0);
        }

        _unread.Remove(name);
        _runs = _runs.RemoveAll(run => run.Name == name).AddRange(found.Where(run => !run.Revisions.IsEmpty));
        return found.Count > 0 && found.Sum(run => run.End - run.Offset) == _lengths[name];
    }
}
