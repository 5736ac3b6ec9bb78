using System.Runtime.InteropServices;

namespace PaxosStore.Platform;

/// <summary>What Linux and macOS know of a file, and .NET does not show.</summary>
/// <param name="Device">The file system.</param>
/// <param name="Inode">The number of the file within its file system.</param>
/// <param name="User">The ID of the owner.</param>
/// <param name="Group">The ID of the group.</param>
public readonly partial record struct FileStatus(ulong Device, ulong Inode, uint User, uint Group)
{
    private const int WorkingDirectory = -100;
    private const uint UserGroupAndInode = 0x118;

    /// <summary>Reads the status of a file, following links. Returns null if that fails, or on Windows.</summary>
    public static FileStatus? Of(string path) =>
        OperatingSystem.IsLinux() ? ReadOnLinux(path)
        : OperatingSystem.IsMacOS() ? ReadOnMacOS(path)
        : null;

    /// <summary>Returns whether both describe one file. A new file may get the inode of a deleted one.</summary>
    public bool IsSameFile(FileStatus other) => (Device, Inode) == (other.Device, other.Inode);

    private static FileStatus? ReadOnLinux(string path) =>
        StatX(WorkingDirectory, path, 0, UserGroupAndInode, out var status) == 0
            ? new FileStatus(status.Device, status.Inode, status.User, status.Group)
            : null;

    private static FileStatus? ReadOnMacOS(string path)
    {
        // On Intel processors, the function named "stat" still fills an older structure with 32-bit inodes.
        var isIntel = RuntimeInformation.ProcessArchitecture == Architecture.X64;
        var result = isIntel ? StatInode64(path, out var status) : Stat(path, out status);
        return result == 0 ? new FileStatus(status.Device, status.Inode, status.User, status.Group) : null;
    }

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int StatX(int directory, string path, int flags, uint fields, out LinuxStatus status);

    [LibraryImport("libc", EntryPoint = "stat", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(string path, out MacStatus status);

    [LibraryImport("libc", EntryPoint = "stat$INODE64", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int StatInode64(string path, out MacStatus status);

    /// <summary><c>struct statx</c>. Unlike Linux's <c>struct stat</c>, it has one layout on all processors.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct LinuxStatus
    {
        [FieldOffset(20)]
        public uint User;

        [FieldOffset(24)]
        public uint Group;

        [FieldOffset(32)]
        public ulong Inode;

        [FieldOffset(136)]
        public ulong Device;
    }

    /// <summary><c>struct stat</c> of macOS, with 64-bit inodes.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 144)]
    private struct MacStatus
    {
        [FieldOffset(0)]
        public uint Device;

        [FieldOffset(8)]
        public ulong Inode;

        [FieldOffset(16)]
        public uint User;

        [FieldOffset(20)]
        public uint Group;
    }
}
