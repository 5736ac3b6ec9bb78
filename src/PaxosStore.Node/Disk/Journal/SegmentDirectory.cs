using System.Security.Cryptography;
using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Node.Disk.Journal;

/// <summary>The files of a journal in a directory. A writer creates the directory if it is missing.</summary>
internal sealed class SegmentDirectory : ISegmentDisk
{
    private readonly string _path;
    private readonly FileAccess _access;

    public SegmentDirectory(string path, FileAccess access = FileAccess.ReadWrite)
    {
        _path = path;
        _access = access;
        if (access != FileAccess.Read)
        {
            Durable.CreateDirectory(path);
        }
    }

    public IReadOnlyList<string> List() => [.. Directory.EnumerateFiles(_path).Select(f => Path.GetFileName(f))];

    public ISegment Open(string name) => new Segment(Path.Combine(_path, name), _access);

    public ISegment Create(string name, long bytes)
    {
        using (var file = Durable.OpenPrivate(Path.Combine(_path, name), FileMode.Create, FileShare.Read, bytes))
        {
            file.SetLength(bytes);
            Durable.Flush(file);
        }

        Durable.FlushDirectory(_path);
        return new Segment(Path.Combine(_path, name), _access, isNew: true);
    }

    public void Rename(string from, string to) => Durable.Rename(Path.Combine(_path, from), Path.Combine(_path, to));

    public void Delete(string name) => File.Delete(Path.Combine(_path, name));

    public ulong CreateSalt() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    private sealed class Segment : ISegment
    {
        private const int ZeroedAheadBytes = 256 << 10;

        // Write the zeros in small chunks. Linux may cache one large write as a single unit (a large folio), and each
        // small record that later lands in it would mark the whole unit as dirty.
        private static readonly byte[] Zeros = new byte[16 << 10];

        // The name for error messages. The file's own name could be outdated, because it may be renamed while it is
        // open.
        private readonly string _directory;
        private readonly SafeFileHandle _file;

        // The blocks from this offset on are allocated, but have never been written.
        private long _unwrittenFrom;

        public Segment(string path, FileAccess access, bool isNew = false)
        {
            _directory = Path.GetDirectoryName(path)!;
            _file = File.OpenHandle(path, FileMode.Open, access, FileShare.ReadWrite | FileShare.Delete);
            Length = RandomAccess.GetLength(_file);
            _unwrittenFrom = isNew ? 0 : Length;
        }

        public long Length { get; }

        public void Read(long offset, Span<byte> into)
        {
            while (into.Length > 0)
            {
                var read = RandomAccess.Read(_file, into, offset);
                if (read == 0)
                {
                    throw new EndOfStreamException($"a file in {_directory} ends at {offset}");
                }

                offset += read;
                into = into[read..];
            }
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            RandomAccess.Write(_file, bytes, offset);
            var end = offset + bytes.Length;
            if (end <= _unwrittenFrom)
            {
                return;
            }

            // The first write to a preallocated block makes the fsync write file system metadata too. So after a small
            // record, write zeros ahead: one fsync then pays that cost for the many records that follow.
            var isSmall = bytes.Length is > SegmentFormat.BlockBytes and < 16 << 10;
            _unwrittenFrom = isSmall ? Math.Min(end + ZeroedAheadBytes, Length) : end;
            for (var at = end; at < _unwrittenFrom; at += Zeros.Length)
            {
                RandomAccess.Write(_file, Zeros.AsSpan(0, (int)Math.Min(Zeros.Length, _unwrittenFrom - at)), at);
            }
        }

        public void Flush() => Durable.FlushContent(_file, _directory);

        public void Dispose() => _file.Dispose();
    }
}
