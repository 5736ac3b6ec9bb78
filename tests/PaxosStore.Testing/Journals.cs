using System.Collections.Concurrent;

namespace PaxosStore.Testing;

/// <summary>Where the members of a test keep their journals.</summary>
public enum JournalChoice
{
    /// <summary>In files.</summary>
    Files,

    /// <summary>Each in a SQLite file in its data directory.</summary>
    Sqlite,

    /// <summary>All in one PostgreSQL server.</summary>
    Postgres,

    /// <summary>Each initial member in a PostgreSQL server of its own. Later members use those servers too.</summary>
    PostgresEach,
}

/// <summary>The databases of a cluster's journals. Dispose them after the members.</summary>
internal sealed class Journals : IAsyncDisposable
{
    private readonly JournalChoice _choice;
    private readonly PostgresServer[] _servers;
    private readonly ConcurrentDictionary<string, PostgresServer> _serverOf = [];
    private int _members;

    private Journals(JournalChoice choice, PostgresServer[] servers)
    {
        _choice = choice;
        _servers = servers;
    }

    public static Journals Files { get; } = new(JournalChoice.Files, []);

    public static Journals Sqlite { get; } = new(JournalChoice.Sqlite, []);

    /// <summary>Gets whether the members need the managed server.</summary>
    public bool UsesSql => _choice != JournalChoice.Files;

    /// <summary>Reads a name such as <c>postgres-each</c>.</summary>
    public static JournalChoice Parse(string name) =>
        Enum.Parse<JournalChoice>(name.Replace("-", "", StringComparison.Ordinal), ignoreCase: true);

    /// <summary>Starts the servers that a cluster of this size needs.</summary>
    public static async Task<Journals> StartAsync(JournalChoice choice, int members)
    {
        var count = choice switch
        {
            JournalChoice.Postgres => 1,
            JournalChoice.PostgresEach => members,
            _ => 0,
        };
        if (count > 0)
        {
            PostgresServer.Require();
        }

        var journals = new Journals(choice, [.. Enumerable.Range(0, count).Select(_ => new PostgresServer())]);
        try
        {
            await Task.WhenAll(journals._servers.Select(server => server.InitializeAsync()));
            return journals;
        }
        catch
        {
            await journals.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the PostgreSQL server of a member, or null if it uses none.</summary>
    public PostgresServer? FindServer(string member) =>
        _servers is []
            ? null
            : _serverOf.GetOrAdd(member, _ => _servers[Interlocked.Increment(ref _members) % _servers.Length]);

    /// <summary>Returns a member's provider and connection string, or null for files.</summary>
    public (string Provider, string Connection)? Find(string member, string dataDirectory) =>
        FindServer(member) is { } server ? ("PostgreSQL.15", server.Connection("postgres"))
        : UsesSql ? ("SQLite.MS", $"Data Source={Path.Combine(dataDirectory, "journal.sqlite")}")
        : null;

    /// <summary>Returns the options of a member's server for <see cref="Find"/>.</summary>
    public string[] FlagsOf(string member, string dataDirectory) =>
        Find(member, dataDirectory) is var (provider, connection)
            ? [$"--storage-provider={provider}", $"--storage-connection={connection}"]
            : [];

    public async ValueTask DisposeAsync() => await Task.WhenAll(_servers.Select(server => server.DisposeAsync()));
}
