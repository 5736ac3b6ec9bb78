using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Platform;

/// <summary>
/// File operations that are durable when they return. They use system calls directly, because .NET's flush ignores some
/// errors. Windows cannot flush directories, and uses the .NET methods instead.
/// </summary>
public static partial class Durable
{
    private const int ReadOnly = 0;
    private const int NotPermitted = 1;
    private const int AccessDenied = 13;
    private const int InvalidArgument = 22;
    private const int ReadOnlyFileSystem = 30;
    private const int MacFullSync = 51;
    private const int MacWrongDevice = 25;
    private const int MacNotSupported = 45;
    private const int WindowsSharingViolation = unchecked((int)0x80070020);
    private const int MaxRenameAttempts = 100;
    private const int RenamePauseMs = 20;
    private const UnixFileMode PrivateFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode PrivateDirectory = PrivateFile | UnixFileMode.UserExecute;

    /// <summary>Creates or replaces a file that only its owner can read.</summary>
    public static FileStream Create(string path)
    {
        // An existing file would keep its mode.
        File.Delete(path);
        return OpenPrivate(path, FileMode.CreateNew, FileShare.None);
    }

    /// <summary>Opens a file for unbuffered reading and writing. Only its owner can read a new file.</summary>
    public static FileStream OpenPrivate(string path, FileMode mode, FileShare share, long preallocate = 0)
    {
        var options = new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.ReadWrite,
            Share = share,
            BufferSize = 0,
            PreallocationSize = preallocate,
        };
        if (mode != FileMode.Open && !OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = PrivateFile;
        }

        return new FileStream(path, options);
    }

    /// <summary>
    /// Creates a directory and any missing parents with owner-only access. Existing directories keep their mode.
    /// </summary>
    public static void CreateDirectory(string path)
    {
        if (Directory.Exists(path))
        {
            return;
        }

        var parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)))!;
        CreateDirectory(parent);
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
        }
        else
        {
            Directory.CreateDirectory(path, PrivateDirectory);
        }

        FlushDirectory(parent);
    }

    /// <summary>Makes a file's content durable.</summary>
    /// <exception cref="IOException">The flush failed, so the data may be lost.</exception>
    public static void Flush(FileStream file)
    {
        if (OperatingSystem.IsWindows())
        {
            file.Flush(flushToDisk: true);
            return;
        }

        file.Flush();
        Sync(file.SafeFileHandle, file.Name);
    }

    /// <summary>Renames a file durably and replaces a file that has the new name.</summary>
    public static void Rename(string from, string to)
    {
        Move(from, to);
        FlushDirectory(Path.GetDirectoryName(Path.GetFullPath(to))!);
    }

    /// <summary>Writes a small file as a whole or not at all.</summary>
    public static void WriteFile(string path, string text) => WriteFile(path, Encoding.UTF8.GetBytes(text));

    /// <summary>Writes a small file as a whole or not at all.</summary>
    public static void WriteFile(string path, ReadOnlySpan<byte> content)
    {
        var part = path + ".part";
        using (var file = Create(part))
        {
            file.Write(content);
            Flush(file);
        }

        Rename(part, path);
    }

    /// <summary>Makes the names in a directory durable.</summary>
    public static void FlushDirectory(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        using var handle = Open(directory, ReadOnly);
        if (handle.IsInvalid)
        {
            throw CreateError("open", directory);
        }

        Sync(handle, directory);
    }

    /// <summary>Makes written content durable, for a file whose length has not changed.</summary>
    /// <exception cref="IOException">The flush failed, so the data may be lost.</exception>
    public static void FlushContent(SafeFileHandle handle, string path)
    {
        if (OperatingSystem.IsWindows())
        {
            RandomAccess.FlushToDisk(handle);
        }
        else if (!OperatingSystem.IsLinux())
        {
            Sync(handle, path);
        }
        else if (FDataSync(handle) != 0)
        {
            throw CreateError("flush", path);
        }
    }

    /// <summary>
    /// Returns whether <see cref="FlushDirectory"/> has failed only because this user or this file system is not able
    /// to flush that directory. Any other error is a failure of the disk.
    /// </summary>
    public static bool IsRefusal(IOException error) =>
        error.HResult is NotPermitted or AccessDenied or InvalidArgument or ReadOnlyFileSystem;

    /// <summary>
    /// Windows replaces no file that is open, even with <see cref="FileShare.Delete"/>. The scrubber, a transfer to a
    /// peer or a virus scanner has such a file open only for a moment, so the rename waits for that.
    /// </summary>
    private static void Move(string from, string to)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                File.Move(from, to, overwrite: true);
                return;
            }
            catch (Exception e) when (OperatingSystem.IsWindows() && IsInUse(e) && attempt < MaxRenameAttempts)
            {
                Thread.Sleep(RenamePauseMs);
            }
        }

        static bool IsInUse(Exception e) =>
            e is UnauthorizedAccessException or IOException { HResult: WindowsSharingViolation };
    }

    private static void Sync(SafeFileHandle handle, string path)
    {
        // On macOS, only F_FULLFSYNC flushes the drive's cache. Some file systems do not offer it.
        if (OperatingSystem.IsMacOS())
        {
            if (FileControl(handle, MacFullSync) != -1)
            {
                return;
            }

            if (Marshal.GetLastPInvokeError() is not (MacNotSupported or InvalidArgument or MacWrongDevice))
            {
                throw CreateError("flush", path);
            }
        }

        if (FSync(handle) != 0)
        {
            throw CreateError("flush", path);
        }
    }

    private static IOException CreateError(string what, string path) =>
        new(
            $"can't {what} {path} ({Marshal.GetLastPInvokeErrorMessage()}): nothing written there can be relied on",
            Marshal.GetLastPInvokeError()
        );

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FSync(SafeFileHandle descriptor);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int FileControl(SafeFileHandle descriptor, int command);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FDataSync(SafeFileHandle descriptor);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial SafeFileHandle Open(string path, int flags);
}
