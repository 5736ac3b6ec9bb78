using System.Runtime.InteropServices;

namespace PaxosStore.Platform;

/// <summary>What Linux knows of a file, and .NET does not show.</summary>
/// <remarks>This is <c>struct statx</c>. Unlike <c>struct stat</c>, it has one layout on all processors.</remarks>
[StructLayout(LayoutKind.Explicit, Size = 256)]
public readonly partial struct FileStatus
{
    private const int WorkingDirectory = -100;
    private const uint UserGroupAndInode = 0x118;

    /// <summary>The ID of the owner.</summary>
    [FieldOffset(20)]
    public readonly uint User;

    /// <summary>The ID of the group.</summary>
    [FieldOffset(24)]
    public readonly uint Group;

    [FieldOffset(32)]
    private readonly ulong _inode;

    [FieldOffset(136)]
    private readonly ulong _device;

    /// <summary>Reads the status of a file, following links. Returns null if that fails, or outside Linux.</summary>
    public static FileStatus? Of(string path) =>
        OperatingSystem.IsLinux() && Read(WorkingDirectory, path, 0, UserGroupAndInode, out var status) == 0
            ? status
            : null;

    /// <summary>Returns whether both describe one file. Keep it open in between, since inodes are reused.</summary>
    public bool IsSameFile(FileStatus other) => (_device, _inode) == (other._device, other._inode);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Read(int directory, string path, int flags, uint fields, out FileStatus status);
}
