using System.IO.Enumeration;
using System.Runtime.InteropServices;

namespace PaxosStore.Platform;

/// <summary>The process's limit of open files, which bounds its connections.</summary>
public static partial class OpenFiles
{
    private const int LinuxOpenFiles = 7;

    /// <summary>Returns the limit in effect, or null if the system does not report one.</summary>
    public static int? GetLimit() => Read() is { Soft: <= int.MaxValue } limits ? (int)limits.Soft : null;

    /// <summary>
    /// Counts the descriptors of the process on Linux. <c>Process.HandleCount</c> would allocate a name for each of
    /// them, which takes megabytes in a member with many connections.
    /// </summary>
    public static int Count() =>
        new FileSystemEnumerable<bool>(
            "/proc/self/fd",
            static (ref FileSystemEntry _) => true,
            new EnumerationOptions { AttributesToSkip = 0 }
        ).Count();

    /// <summary>
    /// Raises the soft limit to the hard limit. The managed runtime does so itself, but a native executable does not.
    /// If the system refuses, the old limit stays in effect.
    /// </summary>
    public static void RaiseLimit()
    {
        if (Read() is { } limits)
        {
            _ = SetLimits(LinuxOpenFiles, limits with { Soft = limits.Hard });
        }
    }

    private static Limits? Read() =>
        OperatingSystem.IsLinux() && GetLimits(LinuxOpenFiles, out var limits) == 0 ? limits : null;

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimits(int resource, out Limits limits);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimits(int resource, in Limits limits);

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Limits(nuint Soft, nuint Hard);
}
