using Akka.Actor.Setup;
using Akka.Configuration;

namespace PaxosStore.Node;

/// <summary>Returns the database that the options <c>storage-provider</c> and <c>storage-connection</c> name.</summary>
public delegate IJournalDatabase JournalDatabaseFactory(string provider, string connection);

/// <summary>A database that keeps the journal instead of files. <c>PaxosStore.Sql</c> implements it.</summary>
public interface IJournalDatabase
{
    /// <summary>Whether the database is another process, which can be down while the member runs.</summary>
    bool IsServer { get; }

    /// <summary>Adds the plug-in <c>akka.persistence.journal.sql</c> to the configuration of an ActorSystem.</summary>
    (Config Config, ActorSystemSetup Setup) AddPlugin(Config config, ActorSystemSetup setup);

    /// <summary>Returns whether the database is a file that the member has yet to create.</summary>
    /// <exception cref="MemberStartupException">The connection string names no usable file.</exception>
    bool IsMissing(string dataDirectory);

    /// <summary>Returns the plug-in's table, given a configuration from <see cref="AddPlugin"/>.</summary>
    IJournalTable OpenTable(Config config);

    /// <summary>Returns the server's own error, or null if it accepts writes.</summary>
    Task<string?> FindErrorAsync();
}
