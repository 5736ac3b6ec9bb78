using Akka.Actor.Setup;
using Akka.Configuration;

namespace PaxosStore.Node;

/// <summary>Why a database can't be used.</summary>
/// <param name="Reason">A text for the operator, without a password.</param>
/// <param name="MayPass">Whether the member should wait. Otherwise it stops.</param>
public sealed record DatabaseError(string Reason, bool MayPass);

/// <summary>What an <see cref="IJournalWriter"/> knows about its database.</summary>
public sealed record DatabaseStatus
{
    /// <summary>Gets why the last attempt to use the database has failed, or null.</summary>
    public DatabaseError? Error { get; init; }

    /// <summary>Gets the settings with which the database can lose commits, or null.</summary>
    public string? Risk { get; init; }

    /// <summary>Gets the journal's last write at the time when the database last went back in time, or 0.</summary>
    public long LostThrough { get; init; }

    /// <summary>Gets the last write that this process has deleted, or 0.</summary>
    public long DeletedThrough { get; init; }

    /// <summary>Gets whether this process has moved the journal out of the table of version 0.1.</summary>
    public bool HasMoved { get; init; }

    /// <summary>Gets why the database has refused the last step of that move, or null.</summary>
    public string? MoveError { get; init; }

    /// <summary>Gets whether the database may lack writes that the next start needs.</summary>
    public bool HasGap => LostThrough > DeletedThrough;
}

/// <summary>The member for which an <see cref="IJournalWriter"/> writes.</summary>
public interface IJournalOwner
{
    /// <summary>Takes a write that the database has confirmed, before its votes leave.</summary>
    void OnWritten(long number);

    /// <summary>Takes a new status. The writer calls it from one thread at a time, before it writes again.</summary>
    void OnChanged(DatabaseStatus status);

    /// <summary>Durably records the extent that the journal will have after a truncation.</summary>
    /// <exception cref="IOException">The disk has failed, so the truncation must wait.</exception>
    void OnTruncating(long through, long lastWrite);
}

/// <summary>
/// The only writer of one journal in a database. It locks the journal against other processes, repeats a write until
/// the database has confirmed it, and notices lost commits. Disposing it releases the lock.
/// </summary>
public interface IJournalWriter : IAsyncDisposable
{
    /// <summary>Like <see cref="IJournalDatabase.AddPlugin"/>, but the plug-in writes through this writer.</summary>
    (Config Config, ActorSystemSetup Setup) AddPlugin(Config config, ActorSystemSetup setup);

    /// <summary>Makes one attempt to lock a journal before the start reads it. Changes no row.</summary>
    Task<DatabaseError?> TryLockAsync(string persistenceId);

    /// <summary>Names the journal to write. Call it once, before the acceptor starts.</summary>
    /// <param name="persistenceId">The journal. It differs from the locked one if the member replaces itself.</param>
    /// <param name="lastWrite">The last write that the start has read.</param>
    /// <param name="owner">The member.</param>
    void Begin(string persistenceId, long lastWrite, IJournalOwner owner);
}
