namespace PaxosStore.Node.Disk.Storage;

/// <summary>
/// Restricts a data directory to one process with a lock file, and notices when the path leads to another directory.
/// </summary>
internal sealed class DirectoryLock(string path) : IDisposable
{
    private readonly string _filePath = Path.Combine(path, DataFileNames.Lock);
    private FileStream? _file;

    // Some file systems ignore locks.
    private bool _hasWorkingLock;

    // The directory that this process has claimed.
    private FileStatus? _claimed;
    private bool _hasRenewedLock;

    /// <summary>
    /// Gets the gate that orders the writes of the identity and the markers with the renewal and the release of the
    /// lock. Otherwise a late write could reach a directory that another process has claimed.
    /// </summary>
    public Lock Gate { get; } = new();

    /// <summary>Gets whether this process has the lock. Read it within the <see cref="Gate"/>.</summary>
    public bool IsHeld => _file is not null;

    /// <summary>Whether the path leads to another directory. Use it within the <see cref="Gate"/>.</summary>
    public bool IsReplaced { get; set; }

    /// <summary>Locks the directory if a member has used it. Creates nothing.</summary>
    /// <exception cref="MemberStartupException">The directory is not writable, or another process uses it.</exception>
    public void TakeIfPresent()
    {
        if (Path.Exists(_filePath))
        {
            _file = Take(FileMode.Open);
        }
    }

    /// <inheritdoc cref="DataDirectory.Claim"/>
    public void Claim()
    {
        RefuseRootInForeignDirectory();
        _file ??= Take(FileMode.CreateNew);
        _hasWorkingLock = IsLocked() == true;
        _claimed = FileStatus.Of(path);
    }

    /// <summary>Checks whether the path leads to another directory, and returns <see cref="IsReplaced"/>.</summary>
    /// <remarks>
    /// The member has locked its own lock file, so one that it can lock again is another file. That file is empty, so
    /// if nothing else has been replaced, the member only locks the new one.
    /// </remarks>
    /// <param name="hasSameIdentityFile">Compares the identity file; null if there is nothing to compare.</param>
    /// <exception cref="IOException">The new lock file can't be locked.</exception>
    public bool DetectReplacement(Func<bool?> hasSameIdentityFile)
    {
        lock (Gate)
        {
            if (IsReplaced || !_hasWorkingLock || _file is null)
            {
                return IsReplaced;
            }

            // A copy over the directory may reach the identity file only after the lock file.
            if (IsLocked() != false)
            {
                return IsReplaced = _hasRenewedLock && hasSameIdentityFile() == false;
            }

            var isSameDirectory = _claimed is { } own && FileStatus.Of(path)?.IsSameFile(own) == true;
            IsReplaced = !isSameDirectory || hasSameIdentityFile() != true;
            if (!IsReplaced)
            {
                Renew(FileMode.Open);
                _hasRenewedLock = true;
            }

            return IsReplaced;
        }
    }

    /// <summary>Creates and locks the file again if it was deleted. Call it within the <see cref="Gate"/>.</summary>
    /// <exception cref="IOException">The disk has failed, or another process has claimed the directory.</exception>
    public void Mend()
    {
        // The lock of a deleted file stops nobody. A second member could start here, and write to the same journal.
        if (!Path.Exists(_filePath))
        {
            Renew(FileMode.CreateNew);
        }
    }

    /// <summary>Refuses a write without the lock. Call it within the <see cref="Gate"/>.</summary>
    public void ThrowIfNotHeld() => ObjectDisposedException.ThrowIf(!IsHeld, typeof(DataDirectory));

    public void Dispose()
    {
        lock (Gate)
        {
            _file?.Dispose();
            _file = null;
        }
    }

    private void Renew(FileMode mode)
    {
        var taken = Durable.OpenPrivate(_filePath, mode, FileShare.None);
        _file?.Dispose();
        _file = taken;
    }

    /// <summary>Refuses a start that would lock a service out of its own directory.</summary>
    /// <remarks>
    /// <list type="number">
    /// <item>An operator stops the service, and starts the member by hand as root to see its output.</item>
    /// <item>The member writes snapshots, journal files and backups that only root can read.</item>
    /// <item>The service does not start again.</item>
    /// </list>
    /// Root may take an unused directory of a person, such as the volume of a container, or a restore in a home
    /// directory. Only a system account suggests a service that has yet to start.
    /// </remarks>
    private void RefuseRootInForeignDirectory()
    {
        // The default of UID_MIN in login.defs.
        const uint FirstPersonalUser = 1_000;
        if (!Environment.IsPrivilegedProcess)
        {
            return;
        }

        var prepared = FileStatus.Of(path) is { User: < FirstPersonalUser } status ? status : (FileStatus?)null;
        var claimed = FileStatus.Of(_filePath) ?? prepared;
        if (claimed is { User: not 0 and var user } && Ownership.GetOwnerOfNewFiles(path) is { } own && own != user)
        {
            throw new MemberStartupException(
                $"data directory {path} belongs to the user with the ID {user}, who could not read the files of a "
                    + $"member that runs as root: start its service, or run the command with sudo -u '#{user}'. To run "
                    + $"it as root from now on, run 'chown -R root {path}' first"
            );
        }
    }

    /// <summary>Tries to lock the lock file. Returns null if that fails for another reason than a lock.</summary>
    private bool? IsLocked()
    {
        try
        {
            File.OpenHandle(_filePath, FileMode.Open, FileAccess.Read, FileShare.None).Dispose();
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // EWOULDBLOCK on Linux and on macOS. Windows replaces no directory with open files.
            return e.HResult is 11 or 35 ? true : null;
        }
    }

    private FileStream Take(FileMode mode)
    {
        // EROFS on Linux and macOS.
        const int ReadOnlyFileSystem = 30;
        try
        {
            Durable.CreateDirectory(path);
            return Durable.OpenPrivate(_filePath, mode, FileShare.None);
        }
        catch (UnauthorizedAccessException e)
        {
            throw new MemberStartupException(
                $"data directory {path} is not writable ({e.Message}): make the member's user the owner of it and "
                    + "of its files"
            );
        }
        catch (IOException e) when (e.HResult == ReadOnlyFileSystem)
        {
            throw new MemberStartupException(
                Directory.Exists(path)
                    ? $"data directory {path} is on a read-only file system: check its mount, and under systemd the "
                        + "unit's ReadWritePaths"
                    : $"data directory {path} does not exist, and the member may not create it: mount its disk, or "
                        + "create it for the member's user, as 'paxosctl deploy' does"
            );
        }
        catch (IOException e)
        {
            throw new MemberStartupException(
                $"data directory {path} is in use by another process or can't be opened ({e.Message}): stop "
                    + "that process or choose another data directory"
            );
        }
    }
}
