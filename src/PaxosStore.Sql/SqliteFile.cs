using System.Data.Common;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace PaxosStore.Sql;

/// <summary>The file of a SQLite journal.</summary>
internal static class SqliteFile
{
    /// <summary>The settings of each connection, which the connection string can't change.</summary>
    /// <remarks>
    /// <list type="bullet">
    /// <item>Without a write-ahead log, SQLite commits by deleting a file, and only EXTRA fsyncs that deletion. A power
    /// failure would bring the file back, and roll back a vote that has left. With the log, EXTRA equals FULL.</item>
    /// <item>On macOS, only <c>fullfsync</c> empties the disk's cache.</item>
    /// <item>Without <c>secure_delete</c>, the file keeps erased values: in deleted rows, and in the pages from which
    /// an insert has moved rows.</item>
    /// <item>Without <c>busy_timeout</c>, the driver sleeps for 150 ms at each lock, and a checkpoint does not wait for
    /// readers at all.</item>
    /// </list>
    /// </remarks>
    public const string Settings =
        $"{WaitForLocks}; PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON; PRAGMA secure_delete = ON";

    /// <summary>SQLITE_BUSY: another connection holds a lock.</summary>
    public const int Busy = 5;

    /// <summary>SQLITE_FULL: the disk had no space for a write, and SQLite has rolled back its transaction.</summary>
    public const int Full = 13;

    /// <summary>SQLITE_IOERR_SHORT_READ: a log is shorter than its index says, because somebody deleted it.</summary>
    public const int ShortRead = 522;

    /// <summary>SQLITE_IOERR_SHMOPEN: the index of the log could not be created, for example on a full disk.</summary>
    public const int IndexNotOpened = 4618;

    /// <summary>SQLITE_IOERR_SHMSIZE: the index of the log could not grow.</summary>
    public const int IndexNotGrown = 4874;

    private const string WaitForLocks = "PRAGMA busy_timeout = 2000";
    private const string NoFile = "the option storage-connection names no SQLite file: set it to Data Source=<file>";

    /// <summary>Returns whether the member has yet to create the file. Opening the file would create it.</summary>
    /// <exception cref="MemberStartupException">The connection string names no usable file.</exception>
    public static bool IsMissing(string connectionString, string dataDirectory)
    {
        var path = PathOf(connectionString);
        var directory = Path.GetDirectoryName(path);
        if (!Directory.Exists(directory) && directory != Path.TrimEndingDirectorySeparator(dataDirectory))
        {
            throw new MemberStartupException(
                $"the directory of {path} does not exist: create it, or change the option storage-connection"
            );
        }

        return !File.Exists(path);
    }

    /// <summary>
    /// Creates the file if it is missing, so that only its owner can read it. SQLite would let every user read the
    /// values. It gives the log's files the mode of this one.
    /// </summary>
    public static void Create(string connectionString)
    {
        var path = PathOf(connectionString);
        try
        {
            // This never opens an existing file, because closing that would release SQLite's locks in this process.
            Durable.OpenPrivate(path, FileMode.CreateNew, FileShare.ReadWrite).Dispose();
        }
        catch (IOException) when (File.Exists(path))
        {
            // The file keeps the mode that it has.
        }
    }

    /// <summary>Returns whether the index of the log is missing, although a connection has the database open.</summary>
    /// <remarks>
    /// The index holds the writers' locks. If a cleanup job deletes it, a new connection creates a second one, and two
    /// writers then overwrite each other's commits. So all connections must close before the first opens again.
    /// </remarks>
    public static bool HasDeletedIndex(string connectionString)
    {
        if (!File.Exists(PathOf(connectionString)))
        {
            return false;
        }

        // The index lies beside the target of a symbolic link, and only an open connection has that path.
        using var probe = new SqliteConnection(WithoutPool(connectionString));
        probe.Open();
        if (File.Exists($"{probe.DataSource}-shm"))
        {
            return false;
        }

        // An exclusive connection creates no index. The driver would repeat the attempt while it holds a shared lock,
        // and two members would then wait for each other.
        return raw.sqlite3_exec(probe.Handle, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA schema_version") == Busy;
    }

    /// <summary>Applies <see cref="Settings"/> to an open connection.</summary>
    public static void Configure(DbConnection connection)
    {
        using var command = connection.CreateCommand(Settings);
        command.ExecuteNonQuery();
    }

    /// <summary>A pool would keep the file open after the member's stop, and the last commits in its log.</summary>
    public static string WithoutPool(string connectionString) =>
        new SqliteConnectionStringBuilder(connectionString)
        {
            Pooling = false,
            Cache = SqliteCacheMode.Private,
        }.ConnectionString;

    /// <summary>
    /// Moves the write-ahead log into the file, and cuts the log to nothing. Until then, both still hold deleted rows.
    /// </summary>
    /// <remarks>
    /// All votes wait meanwhile, and a backup program may read for hours. So it waits for readers much less than an
    /// election timeout, and its caller tries again later.
    /// </remarks>
    /// <exception cref="SqliteException">Another connection still reads the former rows.</exception>
    public static async Task EmptyLogAsync(DbConnection connection)
    {
        await connection.ExecuteAsync("PRAGMA busy_timeout = 100").ConfigureAwait(false);
        try
        {
            if (await connection.QueryAsync("PRAGMA wal_checkpoint(TRUNCATE)").ConfigureAwait(false) is not [[0L, ..]])
            {
                throw new SqliteException("another connection keeps the deleted rows in SQLite's files", Busy);
            }
        }
        finally
        {
            await connection.ExecuteAsync(WaitForLocks).ConfigureAwait(false);
        }
    }

    /// <exception cref="MemberStartupException">The connection string names no usable file.</exception>
    public static string PathOf(string connectionString)
    {
        try
        {
            var connection = new SqliteConnectionStringBuilder(connectionString);
            var source = connection.DataSource;
            var isInMemory = connection.Mode == SqliteOpenMode.Memory || source == ":memory:";

            // The driver resolves URIs and |DataDirectory| itself, so it would open another file than the one checked.
            var isIndirect = source.StartsWith("file:", StringComparison.OrdinalIgnoreCase) || source.StartsWith('|');
            return isInMemory || isIndirect ? throw new MemberStartupException(NoFile) : Path.GetFullPath(source);
        }
        catch (Exception e) when (e is ArgumentException or FormatException)
        {
            throw new MemberStartupException(NoFile);
        }
    }
}
