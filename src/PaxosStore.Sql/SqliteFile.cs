using System.Data.Common;
using Microsoft.Data.Sqlite;

namespace PaxosStore.Sql;

/// <summary>The file of a SQLite journal.</summary>
internal static class SqliteFile
{
    /// <summary>
    /// Makes a connection overwrite what it frees. Otherwise the file keeps erased values: in deleted rows, and in the
    /// pages from which an insert has moved rows.
    /// </summary>
    public const string SecureDelete = "PRAGMA secure_delete = ON";

    private const string NoFile = "--storage-connection names no SQLite file: set it to Data Source=<file>";

    /// <summary>Returns whether the member has yet to create the file. Opening the file would create it.</summary>
    /// <exception cref="MemberStartupException">The connection string names no usable file.</exception>
    public static bool IsMissing(string connectionString, string dataDirectory)
    {
        var path = PathOf(connectionString);
        var directory = Path.GetDirectoryName(path);
        if (!Directory.Exists(directory) && directory != Path.TrimEndingDirectorySeparator(dataDirectory))
        {
            throw new MemberStartupException(
                $"the directory of {path} does not exist: create it, or change --storage-connection"
            );
        }

        return !File.Exists(path);
    }

    /// <summary>Applies <see cref="SecureDelete"/> to an open connection.</summary>
    public static void Configure(DbConnection connection)
    {
        using var command = connection.CreateCommand();
        command.CommandText = SecureDelete;
        command.ExecuteNonQuery();
    }

    private static string PathOf(string connectionString)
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
