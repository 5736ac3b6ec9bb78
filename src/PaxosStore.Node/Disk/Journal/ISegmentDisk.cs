namespace PaxosStore.Node.Disk.Journal;

/// <summary>The files of one journal, in a directory or on the simulator's disk.</summary>
internal interface ISegmentDisk
{
    /// <summary>Names of the files.</summary>
    IReadOnlyList<string> List();

    /// <summary>Opens a file for reading and writing.</summary>
    ISegment Open(string name);

    /// <summary>Creates or replaces a zero-filled file. Its name and length are durable when this returns.</summary>
    ISegment Create(string name, long bytes);

    /// <summary>Renames a file. The new name is durable when this returns.</summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file.</summary>
    void Delete(string name);

    /// <summary>Returns a number that no client can guess, for a new use of a file.</summary>
    ulong CreateSalt();
}

/// <summary>One file of a journal. Its length never changes.</summary>
internal interface ISegment : IDisposable
{
    /// <summary>Length in bytes.</summary>
    long Length { get; }

    /// <summary>Reads bytes within the file.</summary>
    void Read(long offset, Span<byte> into);

    /// <summary>Writes bytes. Until <see cref="Flush"/> returns, a crash may lose them or parts of them.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Makes all written bytes durable.</summary>
    void Flush();
}
