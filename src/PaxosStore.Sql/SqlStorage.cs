using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Persistence.Sql;
using Akka.Persistence.Sql.Config;
using LinqToDB;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>A database that stores the journal through Akka.Persistence.Sql.</summary>
/// <param name="Provider"><c>PostgreSQL.15</c> or <c>SQLite.MS</c>.</param>
/// <param name="Connection">The connection string; may hold a password.</param>
internal sealed record SqlStorage(string Provider, string Connection) : IJournalDatabase
{
    internal const string PluginId = "akka.persistence.journal.sql";

    /// <summary>Gets whether the database is PostgreSQL.</summary>
    public bool IsServer => Provider == "PostgreSQL.15";

    /// <summary>The <see cref="JournalDatabaseFactory"/> of this package.</summary>
    public static IJournalDatabase Create(string provider, string connection) => new SqlStorage(provider, connection);

    /// <inheritdoc/>
    public (Config Config, ActorSystemSetup Setup) AddPlugin(Config config, ActorSystemSetup setup)
    {
        // The connection string stays outside the HOCON, because it may contain a password.
        var database = IsServer
            ? new DataOptions().UseConnectionString(Provider, Connection)
            : new DataOptions()
                .UseConnectionString(Provider, SqliteFile.WithoutPool(Connection))
                .UseAfterConnectionOpened(SqliteFile.Configure);
        var table = new TableSetup(new JournalTable(this, AddDefaults(config)));
        return (AddDefaults(config), setup.And(new DataOptionsSetup(database)).And(table));
    }

    /// <inheritdoc/>
    public IJournalWriter CreateWriter(Config config)
    {
        var table = new JournalTable(this, AddDefaults(config));
        IWriterSession session = IsServer
            ? new PostgresSession(Connection, table.Name)
            : new SqliteSession(Connection, table.Name);
        return new JournalWriter(this, session, table);
    }

    /// <inheritdoc/>
    public IJournalTable OpenTable(Config config) => new JournalTable(this, AddDefaults(config));

    /// <inheritdoc/>
    public bool IsMissing(string dataDirectory) => !IsServer && SqliteFile.IsMissing(Connection, dataDirectory);

    /// <inheritdoc/>
    public Task<DatabaseError?> FindErrorAsync() =>
        IsServer ? PostgresProbe.FindErrorAsync(Connection) : Task.FromResult<DatabaseError?>(null);

    private Config AddDefaults(Config config) =>
        config
            .WithFallback(ConfigurationFactory.ParseString($"{PluginId}.provider-name = {Provider}"))
            .WithFallback(ConfigurationFactory.FromResource<SqlStorage>("sql.conf"))
            .WithFallback(SqlPersistence.DefaultConfiguration);
}
