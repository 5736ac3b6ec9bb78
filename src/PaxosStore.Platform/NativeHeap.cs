using System.Runtime.InteropServices;

namespace PaxosStore.Platform;

/// <summary>The allocator of the C library, from which OpenSSL takes its memory.</summary>
public static partial class NativeHeap
{
    private const int MmapThresholdOption = -3;

    // The buffers for TLS records are smaller, so an ordinary connection makes no additional system call.
    private const int LargeBlockBytes = 32 << 10;

    /// <summary>
    /// Makes glibc return a large block to the system when it is freed. By default, each of its many arenas keeps the
    /// most that it ever held. A flood of unfinished TLS handshakes would then take several times the memory that the
    /// member admits at once.
    /// </summary>
    public static void ReturnLargeBlocks()
    {
        // musl has neither the arenas nor the function.
        if (
            OperatingSystem.IsLinux()
            && NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "mallopt", out _)
        )
        {
            _ = SetOption(MmapThresholdOption, LargeBlockBytes);
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int SetOption(int option, int value);
}
