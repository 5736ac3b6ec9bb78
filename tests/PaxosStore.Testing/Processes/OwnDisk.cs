using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// An open file system that the tests have provably made. Only such a one may be filled, frozen or shut down.
/// </summary>
/// <remarks>
/// A path is no proof. Suppose that the temporary directory lies behind an absolute symbolic link:
/// <list type="number">
/// <item>A test mounts a disk in another mount namespace, and reaches it as /proc/PID/root/PATH.</item>
/// <item>At the link, the kernel starts again from the root of the test's own namespace.</item>
/// <item>The path now names the empty mount point, and the test shuts down the host's file system.</item>
/// </list>
/// So this class asks the kernel which mount it has opened, and its users act through that descriptor.
/// </remarks>
internal sealed partial class OwnDisk : IDisposable
{
    // EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. xfstests simulate a power failure in the same way.
    private const ulong Shutdown = 0x8004587D;
    private const uint WithoutFlush = 2;

    // O_RDONLY | O_CLOEXEC. A child that inherited the descriptor would keep the disk from being unmounted.
    private const int OpenFlags = 0x80000;

    private readonly SafeFileHandle _root;

    private OwnDisk(SafeFileHandle root) => _root = root;

    /// <summary>
    /// Gets the source to give to each tmpfs, and the label to give to each ext4. scripts/sandbox.sh finds the disks
    /// that it must thaw by this label.
    /// </summary>
    public static string Label { get; } = TestEnvironment.Sandbox ?? $"tests-{Environment.ProcessId}";

    /// <summary>Gets a path to the disk's root that holds until disposal, also for other processes.</summary>
    public string Path => $"/proc/{Environment.ProcessId}/fd/{_root.DangerousGetHandle()}";

    public long FreeBytes => new DriveInfo(Path).AvailableFreeSpace;

    /// <summary>Opens the file system that a process sees mounted on a directory.</summary>
    /// <exception cref="InvalidOperationException">No file system with our label is mounted there.</exception>
    public static OwnDisk Open(int processId, string directory)
    {
        var target = Links.Resolve(directory);
        var root = OpenDirectory($"/proc/{processId}/root{target}", OpenFlags);
        if (root.IsInvalid)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }

        var disk = new OwnDisk(root);
        if (disk.FindLabel(processId, target) != Label)
        {
            disk.Dispose();
            throw new InvalidOperationException($"{directory} is no disk that the tests have made");
        }

        return disk;
    }

    /// <summary>Shuts an ext4 down, and drops all that no fsync has made durable.</summary>
    public void CutPower()
    {
        if (Control(_root, Shutdown, WithoutFlush) != 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    public void Dispose() => _root.Dispose();

    /// <summary>Returns the label of the opened mount, or null if the target is not its mount point.</summary>
    private string? FindLabel(int processId, string target)
    {
        var id = File.ReadLines($"/proc/self/fdinfo/{_root.DangerousGetHandle()}")
            .Single(line => line.StartsWith("mnt_id:", StringComparison.Ordinal))
            .Split('\t')[1];

        // A line reads "ID PARENT DEVICE ROOT TARGET ... - TYPE SOURCE OPTIONS"; see proc_pid_mountinfo(5).
        var mount = File.ReadLines($"/proc/{processId}/mountinfo")
            .Select(line => line.Split(' '))
            .FirstOrDefault(fields => fields[0] == id && fields[4].Replace(@"\040", " ") == target);
        return mount switch
        {
            [.., "tmpfs", var source, _] => source,
            [.., "ext4", var device, _] => Programs
                .Run("blkid", "--probe", "--output=value", "--match-tag=LABEL", device)
                .Output.Trim(),
            _ => null,
        };
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial SafeFileHandle OpenDirectory(string path, int flags);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(SafeFileHandle file, ulong request, in uint argument);
}
