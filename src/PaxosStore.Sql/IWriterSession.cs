using System.Data.Common;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>A session has found out that it must not write.</summary>
internal sealed class SessionException(string message, bool mayPass) : Exception(message)
{
    public DatabaseError Error { get; } = new(message, mayPass);

    /// <summary>Gets whether all commits so far count as lost, whatever rows the next session finds.</summary>
    public bool HasLostCommits { get; init; }
}

/// <summary>
/// The one connection of a <see cref="JournalWriter"/>, and its lock on the journal. While a session stays open, its
/// commits are durable, and no other member's process writes the journal.
/// </summary>
internal interface IWriterSession : IDisposable
{
    /// <summary>Gets the connection of an open session. It never reconnects by itself.</summary>
    DbConnection Connection { get; }

    /// <summary>Locks a journal, unless the session has that lock. Writes nothing to the database.</summary>
    Task LockAsync(string persistenceId);

    /// <summary>Prepares <see cref="Connection"/> for writing. The session must have its lock.</summary>
    Task OpenAsync();

    /// <summary>Returns whether the journal's table exists.</summary>
    Task<bool> HasTableAsync();

    /// <summary>Throws if the session has ended. Returns the settings that can lose commits, or null.</summary>
    Task<string?> CheckAsync();

    /// <summary>Throws if the database has confirmed a commit of this session that it may yet lose.</summary>
    void RequireDurableCommits() { }

    /// <summary>Says what a failure of the connection means for the member.</summary>
    DatabaseError Describe(Exception failure);

    /// <summary>Ends the session after a failure. It can be opened again.</summary>
    void Close();
}
