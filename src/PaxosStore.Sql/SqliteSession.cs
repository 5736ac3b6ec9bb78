using System.Data.Common;
using Microsoft.Data.Sqlite;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>A connection to a SQLite file, which members may share, and a lock file for the journal.</summary>
internal sealed class SqliteSession(string connectionString, string table) : IWriterSession
{
    private const int TimeoutSeconds = 10;

    private FileStream? _lock;
    private SqliteConnection? _connection;
    private (string Path, FileStatus? Status)[] _files = [];

    public DbConnection Connection => _connection ?? throw new InvalidOperationException("The session is closed.");

    private string LogPath => $"{Connection.DataSource}-wal";

    private string IndexPath => $"{Connection.DataSource}-shm";

    public Task LockAsync(string persistenceId)
    {
        if (_files is [var database, ..] && !IsInPlace(database))
        {
            // Any reader may have applied the former file's log to this one. The last rows then hide the loss of those
            // before them. Each session begins here, so it does not matter what has ended the last one.
            _files = [];
            throw new SessionException($"{database.Path} has been deleted or replaced", mayPass: true)
            {
                HasLostCommits = true,
            };
        }

        var path = $"{SqliteFile.PathOf(connectionString)}-{persistenceId}.lock";
        if (_lock?.Name != path)
        {
            _lock?.Dispose();
            _lock = null;
            _lock = TakeLock(path);
        }

        return SqliteFile.HasDeletedIndex(connectionString)
            ? throw new SessionException(
                $"another connection still uses the deleted -shm file of {SqliteFile.PathOf(connectionString)}; "
                    + "close the other programs that have this database open",
                mayPass: true
            )
            : Task.CompletedTask;
    }

    public async Task OpenAsync()
    {
        SqliteFile.Create(connectionString);
        _connection = new SqliteConnection(SqliteFile.WithoutPool(connectionString))
        {
            DefaultTimeout = TimeoutSeconds,
        };
        await _connection.OpenAsync().ConfigureAwait(false);

        // A write-ahead log needs one fsync for each commit. A process that was killed before that fsync has left a
        // commit that is visible but not durable, so the checkpoint makes up for it. It also empties the log, which
        // still holds erased values if that process was killed during a truncation.
        await _connection
            .ExecuteAsync($"{SqliteFile.Settings}; PRAGMA journal_mode = WAL; PRAGMA wal_checkpoint(TRUNCATE)")
            .ConfigureAwait(false);

        // The first read creates the log and its index.
        await HasTableAsync().ConfigureAwait(false);
        string[] paths = [_connection.DataSource, LogPath, IndexPath];
        _files = [.. paths.Where(File.Exists).Select(path => (path, FileStatus.Of(path)))];
    }

    public async Task<bool> HasTableAsync() =>
        await Connection.QueryAsync($"PRAGMA table_info({table})").ConfigureAwait(false) is not [];

    /// <summary>SQLite would go on to commit into a file that a cleanup job has deleted.</summary>
    public async Task<string?> CheckAsync()
    {
        if (Array.Find(_files, file => !IsInPlace(file)).Path is not { } lost)
        {
            return null;
        }

        if (lost == LogPath)
        {
            // Only the open connections can still read the deleted log, and closing one of several does not save it.
            await Connection.ExecuteAsync("PRAGMA wal_checkpoint(TRUNCATE)").ConfigureAwait(false);
        }
        else if (lost == Connection.DataSource && _files.Any(file => file.Path == LogPath && IsInPlace(file)))
        {
            // The log belongs to the former file. SQLite would apply it to a backup that has taken that file's place.
            File.Delete(LogPath);
            File.Delete(IndexPath);
        }

        throw new SessionException($"{lost} has been deleted or replaced", mayPass: true);
    }

    public DatabaseError Describe(Exception failure)
    {
        var cause = failure is AggregateException all ? all.InnerExceptions[^1] : failure.GetBaseException();
        return new DatabaseError(cause.Message, cause is SqliteException error && MayPass(error));
    }

    public void Close()
    {
        _connection?.Dispose();
        _connection = null;
    }

    public void Dispose()
    {
        using (_lock)
        {
            Close();
        }
    }

    private static bool IsInPlace((string Path, FileStatus? Status) file) =>
        File.Exists(file.Path)
        && (file.Status is not { } opened || FileStatus.Of(file.Path)?.IsSameFile(opened) != false);

    /// <summary>
    /// Only errors that precede a commit may pass, such as that of a table which a restore has dropped. After a failed
    /// fsync, a row can be visible although the disk lacks it, so no later session can find out whether it has arrived.
    /// </summary>
    private static bool MayPass(SqliteException error) =>
        error.SqliteErrorCode is SqliteFile.Busy or SqliteFile.Full
        || error.SqliteExtendedErrorCode
            is SqliteFile.ShortRead
                or SqliteFile.IndexNotOpened
                or SqliteFile.IndexNotGrown
        || error.Message.Contains("no such table", StringComparison.Ordinal);

    private static FileStream TakeLock(string path)
    {
        var options = new FileStreamOptions
        {
            Mode = FileMode.OpenOrCreate,
            Access = FileAccess.Read,
            Share = FileShare.None,
            Options = FileOptions.DeleteOnClose,
        };
        if (!OperatingSystem.IsWindows())
        {
            // Whoever can open the file can lock it, and so keep the member from starting.
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            return new FileStream(path, options);
        }
        catch (IOException e)
        {
            throw new SessionException(
                $"another process writes the journal, or its lock can't be created: {e.Message.TrimEnd('.')}; run only "
                    + "one copy of a member",
                mayPass: false
            );
        }
    }
}
