using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Restore;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;

namespace PaxosStore.Simulator;

/// <summary>
/// The journal of one node: the product's own files on a simulated disk. The files hold only the numbers of the writes;
/// this class keeps the records.
/// </summary>
internal sealed class SimulatedJournal
{
    private readonly JournalDefect _defect;
    private readonly int _fileBytes;
    private readonly List<ImmutableArray<JournalRecord>> _written = [];
    private SimulatedDisk _disk = null!;
    private SegmentLog _log = null!;
    private List<JournalWrite> _writes = [];
    private (SimulatedDisk Disk, JournalExtent Extent, long Position)? _image;
    private int _flippedBits;

    /// <param name="defect">The injected bug.</param>
    /// <param name="fileBytes">The size of a file. It is small, so that the log often deletes and reuses files.</param>
    public SimulatedJournal(JournalDefect defect, int fileBytes = 1024)
    {
        _fileBytes = fileBytes;
        _defect = defect;
        Replace([]);
    }

    /// <summary>Gets the writes that recovery would read, oldest first.</summary>
    public IReadOnlyList<JournalWrite> Writes => _writes;

    /// <summary>Gets the journal extent recorded in the identity file. It is updated before each deletion.</summary>
    public JournalExtent Extent { get; private set; }

    public long LastWrite => _log.Last;

    /// <summary>Whether the last recovery has dropped an unreadable write after <see cref="Writes"/>.</summary>
    public bool HasUnreadableTail => _log.HasUnreadableTail;

    /// <summary>Gets the position of the image of this journal, or null if there is none.</summary>
    public long? ImagePosition => _image?.Position;

    /// <summary>Whether the next write fails.</summary>
    public bool IsBroken
    {
        get => _disk.FailsToFlush;
        set => _disk.FailsToFlush = value;
    }

    /// <summary>Makes records durable.</summary>
    /// <exception cref="IOException">The write failed; the disk may hold the records or not.</exception>
    public void Write(ImmutableArray<JournalRecord> records)
    {
        _written.Add(records);

        // The number identifies the records. Each record adds a hostile value that fills one block of the file.
        const int FirstBlockAt = SegmentFormat.BlockBytes - SegmentFormat.HeaderBytes;
        var bytes = new byte[FirstBlockAt + (SegmentFormat.BlockBytes * records.Length)];
        BitConverter.TryWriteBytes(bytes, _written.Count - 1);
        for (var i = 0; i < records.Length; i++)
        {
            Forge(bytes.AsSpan(FirstBlockAt + (i * SegmentFormat.BlockBytes)), isMark: (_log.Last + i) % 2 == 0);
        }

        _log.Append(_log.Last + 1, bytes);
        _writes.Add(new JournalWrite(_log.Last, records));
    }

    /// <summary>Reads values for a peer from the files. Returns null if they have been deleted.</summary>
    public Outgoing? Serve(JournalRead read)
    {
        SegmentLog.ReadRange(_disk, read.FirstWrite, read.LastWrite, (number, bytes) =>
            read.Add(new JournalWrite(number, Records(bytes)))
        );
        return read.Complete();
    }

    /// <inheritdoc cref="SegmentLog.Renew"/>
    public void Renew() => _log.Renew();

    /// <summary>Deletes the files that hold only writes up to a number; returns their records.</summary>
    public IEnumerable<JournalRecord> Delete(long through)
    {
        Extent = Extent with { LastWrite = _log.Last, DeletedThrough = Math.Max(Extent.DeletedThrough, through) };
        _log.Truncate(through + (_defect == JournalDefect.DeletesTooMuch ? 20 : 0));
        var first = _disk
            .List()
            .Where(n => n.EndsWith(".votes", StringComparison.Ordinal))
            .Min(n => Convert.ToInt64(n[..16], 16));
        var deleted = _writes.TakeWhile(w => w.Number < first).ToArray();
        _writes.RemoveRange(0, deleted.Length);
        return deleted.SelectMany(w => w.Records);
    }

    /// <summary>
    /// Ends the process or cuts the power, possibly in the middle of a write. Returns the records that became durable
    /// without the process knowing.
    /// </summary>
    public ImmutableArray<JournalRecord> Die(ImmutableArray<JournalRecord> inProgress, SplitMix random, Ending ending)
    {
        var wasUnreadable = HasUnreadableTail;
        var lastAcknowledged = _log.Last;
        if (inProgress.Length > 0 && random.Below(3) > 0)
        {
            _disk.SectorsUntilKill = random.Below(4) == 0 ? random.Below(inProgress.Length + 1) : null;
            Interrupt(_defect == JournalDefect.SkipsTornRecord ? inProgress.RemoveAt(0) : inProgress);
        }

        if (ending != Ending.Kill)
        {
            _disk.LosePower(random);
        }

        IsBroken = false;
        _disk.SectorsUntilKill = null;
        try
        {
            _writes = Read();
        }
        catch (JournalCorruptException e)
        {
            throw new ViolationException("durable records lost", e.Message);
        }

        if (_log.Last < lastAcknowledged)
        {
            throw new ViolationException(
                "durable records lost",
                $"{lastAcknowledged} writes were durable, {_log.Last} are left"
            );
        }

        if (HasUnreadableTail && !wasUnreadable && ending == Ending.Kill)
        {
            throw new ViolationException("torn without cause", "the journal has an unreadable tail after a kill");
        }

        if (ending == Ending.TornWrite && _writes.Count > 0)
        {
            TearNextWrite();
        }

        return _log.Last > lastAcknowledged ? _writes[^1].Records : [];
    }

    /// <summary>Replaces the journal by a new one.</summary>
    public void Replace(ImmutableArray<JournalRecord> records)
    {
        Extent = default;
        _image = null;
        _disk = new SimulatedDisk
        {
            IgnoresFlush = _defect == JournalDefect.NeverFlushes,
            ForgetsNames = _defect == JournalDefect.ForgetsNames,
            HasGuessableSalt = _defect == JournalDefect.GuessableSalt,
        };
        _writes = Read();
        if (records.Length > 0)
        {
            Write(records);
        }
    }

    /// <summary>Copies the files, as a snapshot of a virtual disk does.</summary>
    public void TakeImage() => _image = (_disk.Copy(), Extent, _log.Last);

    /// <summary>Replaces the files by their image.</summary>
    public void RestoreImage()
    {
        (_disk, Extent, _) = _image!.Value;
        _image = null;
        _writes = Read();
    }

    /// <summary>Flips a bit. Returns true if that destroys a record, which the start must then notice.</summary>
    public bool Damage(SplitMix random)
    {
        var files = _disk.Contents.ToArray();
        if (files.Length == 0)
        {
            return false;
        }

        var bytes = files[random.Below(files.Length)].Content.AsSpan();
        var lastWrite = _log.Last;
        var count = _writes.Count;
        bytes[random.Below(bytes.Length)] ^= (byte)(1 << random.Below(8));
        _flippedBits++;
        _disk.Persist();
        try
        {
            _writes = Read();
            return _log.Last == lastWrite && _writes.Count == count
                ? false
                : throw new ViolationException("damage unnoticed", $"{_log.Last} of {lastWrite} writes are left");
        }
        catch (JournalCorruptException)
        {
            return true;
        }
    }

    /// <summary>Reads the readable writes of a range from the files, which may be damaged.</summary>
    public IEnumerable<JournalWrite> Salvage(long first = 1, long last = long.MaxValue) =>
        SegmentLog
            .Salvage(_disk, first, last)
            .Select(record => new JournalWrite(record.Number, Records(record.Content)));

    /// <summary>Leaves what a power failure leaves of a write of which only the first bytes reached the disk.</summary>
    private void TearNextWrite()
    {
        var (content, format, end) = FindEnd();
        format.Write(content.AsSpan(end), _log.Last + 1, [1]);
        content[end + SegmentFormat.HeaderBytes] = 0;
        _disk.Persist();
        _writes = Read();
    }

    /// <summary>Returns the newest file and the offset after its last record.</summary>
    private (byte[] Content, SegmentFormat Format, int End) FindEnd()
    {
        var (name, content) = _disk.Contents.Last(file => file.Name.EndsWith(".votes", StringComparison.Ordinal));
        var reader = new SegmentReader(_disk.Open(name), _log.TailFirst);
        var end = reader.Position;
        for (var number = _log.TailFirst; reader.TryRead(number); number++)
        {
            end = reader.Position;
        }

        return (content, reader.Format, (int)end);
    }

    /// <summary>Forges a mark or a record with a number that a later use of the file may reach.</summary>
    private void Forge(Span<byte> block, bool isMark)
    {
        // With equal bytes, a torn write could repair the damaged record under it, which the checker counts as lost.
        var number = _log.Last + 100 + _flippedBits;
        new SegmentFormat(SimulatedDisk.GuessedSalt).Write(block, number, isMark ? [] : [0, 0, 0, 0]);
    }

    /// <summary>Interrupts a write: the disk may keep all, some or none of the data.</summary>
    private void Interrupt(ImmutableArray<JournalRecord> inProgress)
    {
        if (inProgress.IsEmpty)
        {
            return;
        }

        IsBroken = true;
        try
        {
            Write(inProgress);
        }
        catch (IOException)
        {
            // The process crashes before it learns of the failure.
        }
    }

    private List<JournalWrite> Read()
    {
        var found = new List<JournalWrite>();
        _disk.IgnoresFlush |= _defect == JournalDefect.TrustsMemory;
        _log?.Dispose();
        SegmentLog.Read(_disk, (number, bytes) => found.Add(new JournalWrite(number, Records(bytes))));
        _log = SegmentLog.Open(_disk, _fileBytes);
        _disk.IgnoresFlush = _defect == JournalDefect.NeverFlushes;
        if (_defect == JournalDefect.LeavesOutLast && found.Count > 1)
        {
            found.RemoveAt(found.Count - 1);
        }

        return found;
    }

    private ImmutableArray<JournalRecord> Records(ReadOnlyMemory<byte> bytes) =>
        _written[BitConverter.ToInt32(bytes.Span)];
}

/// <summary>How a process ends.</summary>
internal enum Ending
{
    /// <summary>The page cache survives.</summary>
    Kill,

    /// <summary>Unflushed sectors may be lost or corrupted.</summary>
    PowerFailure,

    /// <summary>A power failure that is certain to leave an unreadable write.</summary>
    TornWrite,
}

/// <summary>Injected bugs in the journal.</summary>
internal enum JournalDefect
{
    None,

    /// <summary>A write counts as durable before it is flushed.</summary>
    NeverFlushes,

    /// <summary>Recovery treats a record that is only in the page cache as durable.</summary>
    TrustsMemory,

    /// <summary>The names of new files are not flushed.</summary>
    ForgetsNames,

    /// <summary>The journal deletes files that it still needs.</summary>
    DeletesTooMuch,

    /// <summary>Recovery uses the remains of a torn write.</summary>
    SkipsTornRecord,

    /// <summary>Recovery treats corruption as the end of the journal.</summary>
    EndsAtDamage,

    /// <summary>Recovery skips the last write.</summary>
    LeavesOutLast,

    /// <summary>Clients can guess the salt of a file.</summary>
    GuessableSalt,
}
