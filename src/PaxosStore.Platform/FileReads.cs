using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Platform;

/// <summary>Reads at an offset of a file. Many threads may share the file.</summary>
public static partial class FileReads
{
    private const int NoWait = 8;
    private const int WouldBlock = 11;

    private static readonly bool IsSupported =
        OperatingSystem.IsLinux()
        && Environment.Is64BitProcess
        && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "preadv2", out _);

    /// <summary>Fills a span from a file.</summary>
    /// <exception cref="IOException">The disk has failed, or the file is too short.</exception>
    public static void ReadExactly(SafeFileHandle file, Span<byte> into, long offset)
    {
        while (!into.IsEmpty)
        {
            var read = RandomAccess.Read(file, into, offset);
            into = read > 0 ? into[read..] : throw new EndOfStreamException("the file is too short");
            offset += read;
        }
    }

    /// <summary>Fills a span from the kernel's page cache, and never waits for the disk.</summary>
    /// <returns>
    /// Whether the span is filled; or null if the system can't tell. Only Linux can, and not on every file system.
    /// </returns>
    public static unsafe bool? TryReadCached(SafeFileHandle file, Span<byte> into, long offset)
    {
        if (!IsSupported)
        {
            return null;
        }

        fixed (byte* start = into)
        {
            var read = ReadVector(file, new Vector((nint)start, into.Length), count: 1, offset, NoWait);
            return read >= 0 || Marshal.GetLastPInvokeError() == WouldBlock ? read == into.Length : null;
        }
    }

    [LibraryImport("libc", EntryPoint = "preadv2", SetLastError = true)]
    private static partial nint ReadVector(
        SafeFileHandle descriptor,
        in Vector vector,
        int count,
        long offset,
        int flags
    );

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Vector(nint Start, nint Length);
}
