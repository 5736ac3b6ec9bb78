using System.Runtime.InteropServices;

namespace PaxosStore.Platform;

/// <summary>Lets root create files in the directory of a service without locking that service out.</summary>
public static partial class Ownership
{
    /// <summary>
    /// Gives a new file or directory to the owner of its parent. Does nothing unless the process is root on Linux.
    /// </summary>
    /// <exception cref="IOException">The owner can't be read or changed.</exception>
    public static void Inherit(string path) => Copy(Path.GetDirectoryName(path)!, path);

    /// <summary>Gives a new file or directory to the owner of another, as <see cref="Inherit"/> does.</summary>
    /// <exception cref="IOException">The owner can't be read or changed.</exception>
    public static void Copy(string source, string path)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
        {
            return;
        }

        // The owner of the parent may have put a link in the file's place, so the change must not follow one.
        if (FileStatus.Of(source) is not { } owner || ChangeOwnerOfLink(path, owner.User, owner.Group) != 0)
        {
            throw new IOException(
                $"can't give {path} to the owner of {source} ({Marshal.GetLastPInvokeErrorMessage()}): run the "
                    + "command as that user"
            );
        }
    }

    /// <summary>
    /// Returns the ID of the user who owns the files that this process creates in a directory, or null if it can't
    /// create any. NFS and the shared folders of virtual machines may give the files of root to another user.
    /// </summary>
    public static uint? GetOwnerOfNewFiles(string directory)
    {
        try
        {
            var path = Path.Combine(directory, Path.GetRandomFileName());
            using var probe = File.Create(path, bufferSize: 1, FileOptions.DeleteOnClose);
            return FileStatus.Of(path)?.User;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller's own first write reports the cause, with its remedy.
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "lchown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwnerOfLink(string path, uint user, uint group);
}
