using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Node.Values;

/// <summary>The value files, in a directory or on a simulated disk. Every method may throw an I/O error.</summary>
internal interface IValueDisk
{
    /// <summary>Returns the names and the lengths of the files.</summary>
    IReadOnlyList<(string Name, long Bytes)> List();

    /// <summary>Opens a file for reading.</summary>
    IOpenFile Open(string name);

    /// <summary>Creates a file. Until it and the names are flushed, a crash may lose any part of it.</summary>
    IOpenFile Create(string name);

    /// <summary>Makes the names of the created files durable.</summary>
    void FlushNames();

    void Delete(string name);
}

/// <summary>
/// An open value file. It is thread-safe, and throws <see cref="ObjectDisposedException"/> once closed.
/// </summary>
internal interface IOpenFile : IDisposable
{
    /// <inheritdoc cref="FileReads.TryReadCached"/>
    bool? TryReadCached(long offset, Span<byte> into);

    /// <exception cref="IOException">The disk has failed, or the file is too short.</exception>
    void Read(long offset, Span<byte> into);

    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes the content and the length durable.</summary>
    void Flush();
}

/// <summary>The value files in a directory, which the first file creates.</summary>
/// <param name="path">The directory.</param>
/// <param name="hasRoom">Returns whether the disk may take so many bytes; null if it always may.</param>
internal sealed class ValueDirectory(string path, Func<long, bool>? hasRoom = null) : IValueDisk
{
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    public IReadOnlyList<(string Name, long Bytes)> List() =>
        Directory.Exists(path) ? [.. new DirectoryInfo(path).EnumerateFiles().Select(f => (f.Name, f.Length))] : [];

    public IOpenFile Open(string name) =>
        new OpenFile(
            new FileStream(Path.Combine(path, name), FileMode.Open, FileAccess.Read, Shared, bufferSize: 0),
            null
        );

    public IOpenFile Create(string name)
    {
        Durable.CreateDirectory(path);
        return new OpenFile(Durable.OpenPrivate(Path.Combine(path, name), FileMode.CreateNew, Shared), hasRoom);
    }

    public void FlushNames() => Durable.FlushDirectory(path);

    public void Delete(string name) => File.Delete(Path.Combine(path, name));

    /// <summary>It maps no file, because that would turn an error of the disk into a crash.</summary>
    private sealed class OpenFile(FileStream stream, Func<long, bool>? hasRoom) : IOpenFile
    {
        // The stream's property makes a system call at each use.
        private readonly SafeFileHandle _handle = stream.SafeFileHandle;
        private bool _canAskCache = true;

        public bool? TryReadCached(long offset, Span<byte> into)
        {
            var isRead = _canAskCache ? FileReads.TryReadCached(_handle, into, offset) : null;
            _canAskCache = isRead is not null;
            return isRead;
        }

        public void Read(long offset, Span<byte> into) => FileReads.ReadExactly(_handle, into, offset);

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            if (hasRoom?.Invoke(bytes.Length) == false)
            {
                throw new IOException("the disk is full");
            }

            RandomAccess.Write(_handle, bytes, offset);
        }

        public void Flush() => Durable.Flush(stream);

        public void Dispose() => stream.Dispose();
    }
}
