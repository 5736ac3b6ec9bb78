using System.Diagnostics.CodeAnalysis;
using PaxosStore.Consensus;
using PaxosStore.Node.Values;

namespace PaxosStore.Simulator.Values;

/// <summary>Ends a member's process in the middle of a step.</summary>
[SuppressMessage("Design", "CA1064", Justification = "It never leaves the simulator.")]
internal sealed class PowerFailureException : Exception;

/// <summary>
/// A directory of value files. A crash keeps, loses or garbles each block that is not flushed, may lose a name that is
/// not flushed, and may bring a deleted file back.
/// </summary>
internal sealed class SimulatedValueDisk(SplitMix random, Counters counters) : IValueDisk
{
    public const int BlockBytes = 256;

    private readonly SortedDictionary<string, Content> _files = new(StringComparer.Ordinal);
    private SortedDictionary<string, Content> _durableNames = new(StringComparer.Ordinal);

    /// <summary>The number of the next change at which the power fails; or 0.</summary>
    public int CrashesIn { get; set; }

    public bool IsFull { get; set; }

    /// <summary>Whether the next flush fails, and drops the blocks as Linux does.</summary>
    public bool FailsFlush { get; set; }

    /// <summary>Whether a flush of a file does nothing. Only a mutant sets it.</summary>
    public bool SkipsFlushes { get; set; }

    /// <inheritdoc cref="SkipsFlushes"/>
    public bool SkipsNames { get; set; }

    /// <summary>Runs before each change, in place of the member's other threads.</summary>
    public Action? Interleave { get; set; }

    public long Bytes => _files.Values.Sum(file => (long)file.Cached.Length);

    public IReadOnlyList<(string Name, long Bytes)> List() =>
        [.. _files.Select(f => (f.Key, (long)f.Value.Cached.Length))];

    public IOpenFile Open(string name) => new OpenFile(this, _files[name]);

    public IOpenFile Create(string name)
    {
        BeginChange();
        _files.Add(name, new Content());
        return Open(name);
    }

    public void Flush(string name) => Flush(_files[name]);

    public void FlushNames()
    {
        BeginChange();
        _durableNames = SkipsNames ? _durableNames : new(_files, StringComparer.Ordinal);
    }

    public void Delete(string name)
    {
        BeginChange();
        _files.Remove(name);
    }

    public bool Contains(ReadOnlySpan<byte> bytes)
    {
        foreach (var file in _files.Values)
        {
            if (file.Cached.AsSpan().IndexOf(bytes) >= 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Flips a bit of a file. Returns false if there is none.</summary>
    public bool FlipBit()
    {
        if (_files.Values.Where(file => file.Durable.Length > 0).ToList() is not [_, ..] files)
        {
            return false;
        }

        var file = files[random.Below(files.Count)];
        var at = random.Below(file.Durable.Length);
        file.Cached[at] = file.Durable[at] ^= (byte)(1 << random.Below(8));
        return true;
    }

    public void Crash()
    {
        CrashesIn = 0;
        foreach (var name in _files.Keys.Union(_durableNames.Keys).ToList())
        {
            var file = (random.Below(2) == 0 ? _files : _durableNames).GetValueOrDefault(name);
            _files.Remove(name);
            if (file is not null)
            {
                Tear(_files[name] = file);
            }
        }

        _durableNames = new(_files, StringComparer.Ordinal);
    }

    private void Tear(Content file)
    {
        var bytes = new byte[file.Durable.Length + random.Below(file.Cached.Length - file.Durable.Length + 1)];
        file.Durable.CopyTo(bytes, 0);
        foreach (var start in file.DirtyBlocks.Select(block => block * BlockBytes).Where(start => start < bytes.Length))
        {
            var block = bytes.AsSpan(start, Math.Min(BlockBytes, bytes.Length - start));
            switch (random.Below(3))
            {
                case 0:
                    file.Cached.AsSpan(start, block.Length).CopyTo(block);
                    break;
                case 1:
                    block.Fill((byte)random.Next());
                    counters.TornWrites++;
                    break;
            }
        }

        file.Durable = bytes;
        file.Cached = [.. bytes];
        file.DirtyBlocks.Clear();
    }

    private void BeginChange()
    {
        // A member stops after a failed apply, so the cleanup of the interrupted step must not apply more.
        var interleave = Interleave;
        Interleave = null;
        interleave?.Invoke();
        Interleave = interleave;
        if (CrashesIn > 0 && --CrashesIn == 0)
        {
            throw new PowerFailureException();
        }
    }

    private void Write(Content file, int offset, ReadOnlySpan<byte> bytes)
    {
        BeginChange();

        // A full disk takes a part.
        var part = IsFull ? bytes[..random.Below(bytes.Length)] : bytes;
        if (file.Cached.Length < offset + part.Length)
        {
            file.Cached = [.. file.Cached, .. new byte[offset + part.Length - file.Cached.Length]];
        }

        part.CopyTo(file.Cached.AsSpan(offset));
        for (var block = offset / BlockBytes; block * BlockBytes < offset + part.Length; block++)
        {
            file.DirtyBlocks.Add(block);
        }

        if (IsFull)
        {
            counters.WritesWithoutRoom++;
            throw new IOException("no space left");
        }
    }

    private void Flush(Content file)
    {
        BeginChange();
        if (FailsFlush)
        {
            FailsFlush = false;
            file.DirtyBlocks.Clear();
            counters.DiskFaults++;
            throw new IOException("the flush has failed");
        }

        if (SkipsFlushes)
        {
            return;
        }

        file.Durable = [.. file.Durable, .. new byte[file.Cached.Length - file.Durable.Length]];
        foreach (var start in file.DirtyBlocks.Select(block => block * BlockBytes))
        {
            file.Cached.AsSpan(start, Math.Min(BlockBytes, file.Cached.Length - start))
                .CopyTo(file.Durable.AsSpan(start));
        }

        file.DirtyBlocks.Clear();
    }

    private sealed class Content
    {
        public byte[] Cached { get; set; } = [];

        public byte[] Durable { get; set; } = [];

        public SortedSet<int> DirtyBlocks { get; } = [];
    }

    private sealed class OpenFile(SimulatedValueDisk disk, Content file) : IOpenFile
    {
        private bool _isClosed;

        public bool? TryReadCached(long offset, Span<byte> into) => null;

        public void Read(long offset, Span<byte> into)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (offset + into.Length > file.Cached.Length)
            {
                throw new EndOfStreamException();
            }

            file.Cached.AsSpan((int)offset, into.Length).CopyTo(into);
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            disk.Write(file, (int)offset, bytes);
        }

        public void Flush()
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            disk.Flush(file);
        }

        public void Dispose() => _isClosed = true;
    }
}
