using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;

namespace PaxosStore.Simulator;

/// <summary>
/// A disk for a journal's files. When the power fails, the disk loses, tears, reorders and damages unflushed writes.
/// </summary>
internal sealed class SimulatedDisk : ISegmentDisk
{
    /// <summary>The salt that hostile clients put into their values.</summary>
    public const ulong GuessedSalt = 1;

    // Smaller than real sectors, so that more writes are torn.
    private const int SectorBytes = 64;

    private readonly Dictionary<string, SimulatedFile> _files = [];

    // Deletions that are not durable yet, oldest first.
    private readonly List<(string Name, SimulatedFile File)> _deleted = [];
    private readonly List<string> _named = [];
    private SplitMix _salts = new(0);

    /// <summary>Gets all files and their content; callers may corrupt the content.</summary>
    public IEnumerable<(string Name, byte[] Content)> Contents =>
        _files.OrderBy(f => f.Key, StringComparer.Ordinal).Select(f => (f.Key, f.Value.Now));

    /// <summary>Gets or sets whether flushes fail.</summary>
    public bool FailsToFlush { get; set; }

    /// <summary>For mutants: flushes do nothing.</summary>
    public bool IgnoresFlush { get; set; }

    /// <summary>
    /// For mutants: a power failure loses the files that were created or renamed since the previous power failure.
    /// </summary>
    public bool ForgetsNames { get; init; }

    /// <summary>For mutants: every file gets <see cref="GuessedSalt"/>.</summary>
    public bool HasGuessableSalt { get; init; }

    /// <summary>Gets or sets how many sectors the process writes before it is killed, if it is.</summary>
    public int? SectorsUntilKill { get; set; }

    public ulong CreateSalt() => HasGuessableSalt ? GuessedSalt : _salts.Next();

    public IReadOnlyList<string> List() => [.. _files.Keys.Order(StringComparer.Ordinal)];

    public ISegment Open(string name) => _files[name];

    public ISegment Create(string name, long bytes)
    {
        Named(name);
        return _files[name] = new SimulatedFile(this, bytes);
    }

    public void Rename(string from, string to)
    {
        Named(to);
        _files.Remove(from, out var file);
        _files[to] = file!;
    }

    private void Named(string name)
    {
        _deleted.Clear();
        _named.Add(name);
    }

    public void Delete(string name)
    {
        _files.Remove(name, out var file);
        _deleted.Add((name, file!));
    }

    /// <summary>Makes changes to <see cref="Contents"/> durable.</summary>
    public void Persist()
    {
        foreach (var file in _files.Values)
        {
            file.Persist();
        }
    }

    /// <summary>Returns a disk that durably holds what this one holds now.</summary>
    public SimulatedDisk Copy()
    {
        var copy = new SimulatedDisk { _salts = _salts };
        foreach (var (name, content) in Contents)
        {
            var file = copy.Create(name, content.Length);
            file.Write(0, content);
            file.Flush();
        }

        return copy;
    }

    /// <summary>
    /// Simulates a power failure. Each unflushed sector is kept, lost or corrupted, and recent deletions may be undone.
    /// </summary>
    public void LosePower(SplitMix random)
    {
        var undone = random.Below(_deleted.Count + 1);
        foreach (var (name, file) in _deleted.TakeLast(undone))
        {
            _files.TryAdd(name, file);
        }

        _deleted.Clear();
        if (ForgetsNames)
        {
            _named.ForEach(n => _files.Remove(n));
        }

        _named.Clear();
        foreach (var (_, file) in _files.OrderBy(f => f.Key, StringComparer.Ordinal))
        {
            file.LosePower(random);
        }
    }

    private sealed class SimulatedFile(SimulatedDisk disk, long bytes) : ISegment
    {
        private readonly byte[] _durable = new byte[bytes];
        private readonly SortedSet<int> _dirty = [];

        public byte[] Now { get; } = new byte[bytes];

        public long Length => Now.Length;

        public void Read(long offset, Span<byte> into) => Now.AsSpan((int)offset, into.Length).CopyTo(into);

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            for (var at = (int)offset; !bytes.IsEmpty; )
            {
                if (disk.SectorsUntilKill-- <= 0)
                {
                    throw new IOException("the process is killed");
                }

                var count = Math.Min(bytes.Length, SectorBytes - (at % SectorBytes));
                bytes[..count].CopyTo(Now.AsSpan(at));
                _dirty.Add(at / SectorBytes);
                bytes = bytes[count..];
                at += count;
            }
        }

        public void Flush()
        {
            if (disk.FailsToFlush)
            {
                throw new IOException("the disk fails to flush");
            }

            if (disk.IgnoresFlush)
            {
                return;
            }

            foreach (var sector in _dirty)
            {
                Sector(Now, sector).CopyTo(Sector(_durable, sector));
            }

            _dirty.Clear();
        }

        public void LosePower(SplitMix random)
        {
            foreach (var sector in _dirty)
            {
                var survives = random.Below(8);
                if (survives < 3)
                {
                    Sector(_durable, sector).CopyTo(Sector(Now, sector));
                }
                // A torn write damages only the bytes that it changes.
                else if (survives == 3)
                {
                    CorruptSector(sector, random);
                }

                Sector(Now, sector).CopyTo(Sector(_durable, sector));
            }

            _dirty.Clear();
        }

        public void Persist() => Now.CopyTo(_durable, 0);

        public void Dispose() { }

        private void CorruptSector(int sector, SplitMix random)
        {
            var now = Sector(Now, sector);
            var before = Sector(_durable, sector);
            for (var i = 0; i < now.Length; i++)
            {
                if (now[i] != before[i])
                {
                    now[i] = (byte)random.Below(256);
                }
            }
        }

        private static Span<byte> Sector(byte[] content, int sector) =>
            content.AsSpan(sector * SectorBytes, Math.Min(SectorBytes, content.Length - (sector * SectorBytes)));
    }
}
