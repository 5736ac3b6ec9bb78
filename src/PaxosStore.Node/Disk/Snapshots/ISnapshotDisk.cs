namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>The snapshot files, on a real or a simulated disk. Every method may throw an I/O error.</summary>
internal interface ISnapshotDisk
{
    /// <summary>Returns the paths of the files with a suffix. A missing directory has none.</summary>
    string[] List(string directory, string suffix);

    /// <summary>Opens a file for reading. Another thread may delete it meanwhile.</summary>
    Stream Open(string path);

    /// <summary>Creates or replaces a file, and takes the space for its length at once.</summary>
    Stream Create(string path, long bytes);

    /// <summary>Makes the content of a created file durable. Another thread may write to it meanwhile.</summary>
    void Flush(Stream file);

    /// <inheritdoc cref="Durable.Rename"/>
    void Rename(string from, string to);

    void Delete(string path);
}

/// <summary>The snapshot files in the file system. The first file creates its directory.</summary>
internal sealed class SnapshotDisk : ISnapshotDisk
{
    public string[] List(string directory, string suffix) =>
        Directory.Exists(directory) ? Directory.GetFiles(directory, "*" + suffix) : [];

    public Stream Open(string path) =>
        new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);

    public Stream Create(string path, long bytes)
    {
        Durable.CreateDirectory(Path.GetDirectoryName(path)!);

        // The file is still open when it gets its final name, which Windows allows only with FileShare.Delete.
        var file = Durable.OpenPrivate(path, FileMode.Create, FileShare.Read | FileShare.Delete, bytes);
        try
        {
            file.SetLength(bytes);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    public void Flush(Stream file) => Durable.Flush((FileStream)file);

    public void Rename(string from, string to) => Durable.Rename(from, to);

    public void Delete(string path) => File.Delete(path);
}
