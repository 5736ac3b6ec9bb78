using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Platform;

/// <summary>Reads at an offset of a file. Many threads may share the file.</summary>
public static partial class FileReads
{
    private const int NoWait = 8;
    private const int WouldBlock = 11;
    private const int WillNeed = 3;
    private const int SetFlags = 4;
    private const int SectorBytes = 4 << 10;
    private const FileOptions NoBuffering = (FileOptions)0x2000_0000;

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

    /// <summary>
    /// Asks Linux to bring a part of a file into the page cache, in one request to the disk. It is only a hint, so it
    /// reports no error.
    /// </summary>
    public static void ReadAhead(SafeFileHandle file, long offset, int length)
    {
        if (IsSupported)
        {
            _ = Advise(file, offset, length, WillNeed);
        }
    }

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int Advise(SafeFileHandle descriptor, long offset, long length, int advice);

    /// <summary>
    /// Fills a span from the disk, and leaves the page cache as it is. Where the system can't bypass the cache, as on
    /// macOS or on some network file systems, this is an ordinary read.
    /// </summary>
    /// <exception cref="IOException">The disk has failed, or the file is missing or too short.</exception>
    public static unsafe void ReadUncached(string path, Span<byte> into, long offset)
    {
        var options = OperatingSystem.IsWindows() ? NoBuffering : FileOptions.None;
        var share = FileShare.ReadWrite | FileShare.Delete;
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Read, share, options);
        if (!OperatingSystem.IsWindows() && !TryBypassCache(file))
        {
            ReadExactly(file, into, offset);
            return;
        }

        // The offset, the length and the address must be multiples of a sector.
        var skipped = (int)(offset % SectorBytes);
        var length = (skipped + into.Length + SectorBytes - 1) / SectorBytes * SectorBytes;
        var memory = NativeMemory.AlignedAlloc((nuint)length, SectorBytes);
        try
        {
            var sectors = new Span<byte>(memory, length);
            if (RandomAccess.Read(file, sectors, offset - skipped) < skipped + into.Length)
            {
                throw new EndOfStreamException("the file is too short");
            }

            sectors.Slice(skipped, into.Length).CopyTo(into);
        }
        finally
        {
            NativeMemory.AlignedFree(memory);
        }
    }

    /// <summary>Sets O_DIRECT, whose number depends on the processor.</summary>
    private static bool TryBypassCache(SafeFileHandle file) =>
        OperatingSystem.IsLinux()
        && RuntimeInformation.ProcessArchitecture switch
        {
            Architecture.X64 => Control(file, SetFlags, 0x4000) == 0,
            Architecture.Arm64 => Control(file, SetFlags, 0x1_0000) == 0,
            _ => false,
        };

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(SafeFileHandle descriptor, int command, int argument);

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
