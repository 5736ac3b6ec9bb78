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
public sealed record SqlStorage(string Provider, string Connection) : IJournalDatabase
{
    /// <inheritdoc/>
    public bool IsServer => Provider == "PostgreSQL.15";

    /// <summary>The <see cref="JournalDatabaseFactory"/> of this package.</summary>
    public static IJournalDatabase Create(string provider, string connection) => new SqlStorage(provider, connection);

    /// <inheritdoc/>
    public (Config Config, ActorSystemSetup Setup) AddPlugin(Config config, ActorSystemSetup setup)
    {
        var withPlugin = config
            .WithFallback(ConfigurationFactory.ParseString($"akka.persistence.journal.sql.provider-name = {Provider}"))
            .WithFallback(ConfigurationFactory.FromResource<SqlStorage>("sql.conf"))
            .WithFallback(SqlPersistence.DefaultConfiguration);

        // The connection string stays outside the HOCON, because it may contain a password.
        var database = new DataOptions().UseConnectionString(Provider, Connection);
        database = IsServer ? database : database.UseAfterConnectionOpened(SqliteFile.Configure);
        return (withPlugin, setup.And(new DataOptionsSetup(database)));
    }

    /// <inheritdoc/>
    public IJournalTable OpenTable(Config config) => new JournalTable(this, config);

    /// <inheritdoc/>
    public bool IsMissing(string dataDirectory) => !IsServer && SqliteFile.IsMissing(Connection, dataDirectory);

    /// <inheritdoc/>
    public Task<string?> FindErrorAsync() =>
        IsServer ? PostgresProbe.FindErrorAsync(Connection) : Task.FromResult<string?>(null);
}
