namespace PaxosStore.Testing.History;

/// <summary>The kinds of operations.</summary>
public enum OperationKind
{
    /// <summary>Linearizable read of one key.</summary>
    Get,

    /// <summary>Unconditional write of a unique value.</summary>
    Put,

    /// <summary>
    /// Transaction: if the key still holds <see cref="Operation.Expected"/>, write a unique value, else read the key.
    /// </summary>
    CompareAndSet,

    /// <summary>
    /// Transaction: delete the key and write a unique value to its <see cref="Operation.MarkerKey"/>, so that the log
    /// shows which operation deleted the key.
    /// </summary>
    Delete,

    /// <summary>Read of all keys that begin with <see cref="Operation.Key"/>.</summary>
    Range,

    /// <summary>Grant a lease; this does not change the revision.</summary>
    LeaseGrant,

    /// <summary>Renew a lease.</summary>
    LeaseKeepAlive,

    /// <summary>End a lease and delete its keys.</summary>
    LeaseRevoke,
}

/// <summary>The outcome of an operation from the client's point of view.</summary>
public enum Outcome
{
    /// <summary>The store answered.</summary>
    Ok,

    /// <summary>The operation certainly did not happen.</summary>
    Fail,

    /// <summary>The client does not know whether the operation happened, or may still happen.</summary>
    Info,
}

/// <summary>One operation of one client: its request, its reply, and the times of both.</summary>
public sealed record Operation
{
    /// <summary>The return time of an operation of unknown outcome.</summary>
    public const long Never = long.MaxValue;

    /// <summary>Gets the position in the history, in order of return.</summary>
    public long Id { get; init; }

    /// <summary>
    /// Gets the ID of the logical client. After an unknown outcome a client continues under a new number.
    /// </summary>
    public required int Client { get; init; }

    /// <summary>Gets the kind of client.</summary>
    public ClientKind Api { get; init; }

    /// <summary>Gets the name of the member that received the request.</summary>
    public required string Member { get; init; }

    /// <summary>Gets the kind of operation.</summary>
    public required OperationKind Kind { get; init; }

    /// <summary>Gets the key, or the prefix of a range.</summary>
    public required string Key { get; init; }

    /// <summary>
    /// Gets the unique value written to the key (put, compare-and-set) or to the marker key (delete).
    /// </summary>
    public string? Value { get; init; }

    /// <summary>Compare-and-set: the value the key must hold; null means the key must not exist.</summary>
    public string? Expected { get; init; }

    /// <summary>Gets the time of the call, as returned by <see cref="HistoryRecorder.Now"/>.</summary>
    public required long Call { get; init; }

    /// <summary>Gets the time of the return, or <see cref="Never"/>.</summary>
    public required long Return { get; init; }

    /// <summary>Gets the outcome of the operation.</summary>
    public required Outcome Outcome { get; init; }

    /// <summary>
    /// Gets the revision in the reply's header; 0 unless <see cref="Outcome.Ok"/>. Consul reports only the revision
    /// that wrote the value that it returns; its other replies have 0.
    /// </summary>
    public long Revision { get; init; }

    /// <summary>Compare-and-set: whether the comparison held. Delete: whether a key was deleted.</summary>
    public bool Succeeded { get; init; }

    /// <summary>
    /// Gets the key's value in the reply to a get, a failed compare-and-set or a delete; null means absent.
    /// </summary>
    public string? Seen { get; init; }

    /// <summary>Get, range: whether the read is serializable, so that the member answers from its own state.</summary>
    public bool Serializable { get; init; }

    /// <summary>
    /// Gets the lease of a lease operation, or the lease to which a put attaches its key, or 0 for none.
    /// </summary>
    public long Lease { get; init; }

    /// <summary>Gets the time to live of a granted or renewed lease, in seconds.</summary>
    public long Ttl { get; init; }

    /// <summary>Range: the keys and values in the reply, in order.</summary>
    public IReadOnlyList<KeyValuePair<string, string>>? SeenAll { get; init; }

    /// <summary>Gets the error message for a failed or unknown outcome.</summary>
    public string? Error { get; init; }

    /// <summary>Gets the key to which a delete of this key writes its unique value.</summary>
    public string MarkerKey => Key + "#deleted";

    /// <summary>
    /// Gets a value indicating whether the operation changed the state, or may have if its outcome is unknown.
    /// </summary>
    public bool Mutates =>
        Kind switch
        {
            OperationKind.Put or OperationKind.Delete => true,
            OperationKind.CompareAndSet => Outcome == Outcome.Info || Succeeded,
            _ => false,
        };

    /// <summary>Gets a value indicating whether the operation only reads.</summary>
    public bool Reads => Kind is OperationKind.Get or OperationKind.Range;
}
