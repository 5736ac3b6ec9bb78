namespace PaxosStore.Node.Disk.Values;

/// <summary>The value files, in a directory or on a simulated disk. Every method may throw an I/O error.</summary>
internal interface IValueDisk
{
    /// <summary>Returns the names and the lengths of the files.</summary>
    IReadOnlyList<(string Name, long Bytes)> List();

    /// <summary>Opens a file for reading.</summary>
    IOpenFile Open(string name);

    /// <summary>Creates a file. Until it and the names are flushed, a crash may lose any part of it.</summary>
    IOpenFile Create(string name);

    /// <summary>Makes the content of a file durable that an earlier process has written.</summary>
    void Flush(string name);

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

    /// <inheritdoc cref="FileReads.ReadAhead"/>
    void ReadAhead(long offset, int length) { }

    /// <exception cref="IOException">The disk has failed, or the file is too short.</exception>
    void Read(long offset, Span<byte> into);

    /// <inheritdoc cref="FileReads.ReadUncached"/>
    void ReadUncached(long offset, Span<byte> into) => Read(offset, into);

    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes the content and the length durable.</summary>
    void Flush();
}
