using System.Collections.Concurrent;
using System.Globalization;

namespace PaxosStore.Node.Disk.Values;

/// <summary>A file of large values, one after the other. Only the snapshots know their locations and hashes.</summary>
/// <param name="number">The number, which no other file of this process has had.</param>
/// <param name="erasedAtSlot">The last erasure of the history whose values the file is sure to lack.</param>
internal sealed class ValueFile(int number, long erasedAtSlot)
{
    private const string Suffix = ".values";

    public int Number => number;

    public long ErasedAtSlot => erasedAtSlot;

    public string Name => string.Create(CultureInfo.InvariantCulture, $"{number:D8}-{erasedAtSlot}{Suffix}");

    /// <summary>The open file, or null before the first write.</summary>
    public IOpenFile? Handle
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The appender that fills the file, or null if it comes from an earlier process.</summary>
    public ValueAppender? Appender { get; init; }

    /// <summary>The length, with the bytes that are still in the appender's buffers.</summary>
    public long Bytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The length on the disk.</summary>
    public long WrittenBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether the file gets no more values, and the member's state knows all that it has.</summary>
    public bool IsClosed
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether only a snapshot can still need the file. It never becomes false again.</summary>
    public bool IsRetired
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether a snapshot refers to the file, but the directory lacks it.</summary>
    public bool IsMissing { get; init; }

    /// <summary>The good copies of the file's damaged values, or null before the first repair.</summary>
    public ValuePatch? Patch
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The first damage that was found in the file, or null. Garbage collection empties such a file.</summary>
    public string? Damage
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public static int NumberOf(long location) => (int)(location >> 32);

    public static long OffsetOf(long location) => (uint)location;

    /// <summary>Returns the file that a name stands for, or null if it is not that of a value file.</summary>
    public static ValueFile? Parse(string name) =>
        name.Split('-', '.') is [var first, var second, _]
        && int.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && long.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var erasedAtSlot)
        && new ValueFile(number, erasedAtSlot) is var file
        && file.Name == name
            ? file
            : null;

    public long LocationOf(long offset) => ((long)number << 32) | offset;
}

/// <summary>A file with the good copies of another file's damaged values. It is deleted with that file.</summary>
/// <param name="File">The file of the copies. It is never closed, so garbage collection ignores it.</param>
internal sealed record ValuePatch(ValueFile File)
{
    /// <summary>The offset of each copy, by the offset of the damaged value.</summary>
    public ConcurrentDictionary<long, long> Offsets { get; } = new();
}

/// <summary>The outcome of a read that reports no damage itself. The default means that the read has worked.</summary>
/// <param name="IsFreed">Whether nothing needs the location any more.</param>
/// <param name="Error">Why the bytes can't be read, or null.</param>
/// <param name="MayPass">Whether that error may end by itself, unlike a missing or short file.</param>
internal readonly record struct ReadOutcome(bool IsFreed = false, string? Error = null, bool MayPass = false);
