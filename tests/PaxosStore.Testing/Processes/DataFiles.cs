using System.Security.Cryptography;

namespace PaxosStore.Testing.Processes;

/// <summary>Inspects and damages the files of a data directory from outside.</summary>
internal static class DataFiles
{
    /// <summary>
    /// Returns the total size of all files below a directory, in bytes. Ignores files that disappear in the meantime.
    /// </summary>
    public static long Size(string directory)
    {
        var total = 0L;
        foreach (var file in new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories))
        {
            file.Refresh();
            total += file.Exists ? file.Length : 0;
        }

        return total;
    }

    /// <summary>Returns the relative path and the hash of each file below a directory.</summary>
    public static string[] HashFiles(string directory) =>
        [
            .. Directory
                .GetFiles(directory, "*", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
                .Select(file => (Name: Path.GetRelativePath(directory, file), Bytes: File.ReadAllBytes(file)))
                .Select(file => $"{file.Name} {Convert.ToHexString(SHA256.HashData(file.Bytes))}"),
        ];

    /// <summary>Returns the newest file of a member's folder, such as <c>journal</c>.</summary>
    public static string Newest(string dataDirectory, string folder) =>
        new DirectoryInfo(Path.Combine(dataDirectory, folder)).GetFiles("*.*").MaxBy(f => f.LastWriteTimeUtc)!.FullName;

    /// <summary>
    /// Flips one bit in each of <paramref name="count"/> places, spread evenly over the written part of the file
    /// between two fractions of its length.
    /// </summary>
    public static void FlipBits(string path, int count, double from = 0.1, double to = 0.9)
    {
        var written = File.ReadAllBytes(path).AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        for (var i = 0; i < count; i++)
        {
            file.Position = (long)(written * (from + (to - from) * (i + 0.5) / count));
            var old = file.ReadByte();
            file.Position--;
            file.WriteByte((byte)(old ^ 0x10));
        }

        file.Flush(flushToDisk: true);
    }
}
