using System.Data.Common;

namespace PaxosStore.Node;

/// <summary>One journal in a database, which members and other applications may share.</summary>
/// <param name="PersistenceId">Its name.</param>
/// <param name="LastWrite">The sequence number of its last row.</param>
/// <param name="IsKept">Whether its member has called <see cref="IJournalTable.KeepAsync"/>.</param>
public sealed record StoredJournal(string PersistenceId, long LastWrite, bool IsKept)
{
    /// <summary>Gets the SQL with which an operator deletes the journal.</summary>
    public string Deletion { get; init; } = "";

    /// <summary>The identity of its directory, or null if another application owns the journal.</summary>
    internal MemberIdentity? Owner => MemberIdentity.Parse(PersistenceId);
}

/// <summary>
/// The operations on the journal table that Akka.Persistence lacks: listing, deleting and keeping whole journals.
/// Each task fails with a <see cref="DbException"/> if the database does.
/// </summary>
public interface IJournalTable
{
    /// <summary>Returns whether the database has the table and its index.</summary>
    Task<bool> ExistsAsync();

    /// <summary>
    /// Returns the statement with which an administrator creates the table, or null if the member may do so itself.
    /// </summary>
    Task<string?> FindForbiddenCreationAsync();

    /// <summary>Lists the journals of all members, beginning with the one that has the newest row.</summary>
    Task<IReadOnlyList<StoredJournal>> ListAsync();

    /// <summary>Deletes a whole journal, unless it has grown since it was listed. Returns whether it did.</summary>
    Task<bool> DeleteAsync(StoredJournal journal);

    /// <summary>Marks a journal that may hold the only copy of acknowledged writes.</summary>
    Task KeepAsync(string persistenceId);
}
