namespace PaxosStore.Kv;

/// <summary>
/// A request to the facade actor (<c>/user/paxosstore/kv</c>) of any member, from any node of the same Akka cluster.
/// The facade answers the sender with <see cref="FacadeReply"/>s of the same id. Delivery is at most once: ask with a
/// time-out, or use <c>PaxosStoreClient</c> (PaxosStore.Akka), which does. A write whose reply is lost has an unknown
/// outcome.
/// <para>
/// Nodes of the Akka cluster are trusted. A node that claims to act as the store's own nodes (by
/// <see cref="Caller.Node"/> in a command, by <see cref="AsNode"/> in reads and watches) may do everything. Any other
/// is a client without credentials: once callers are checked, it may do nothing.
/// </para>
/// </summary>
/// <param name="Id">The sender's number for the request.</param>
public abstract record FacadeRequest(long Id)
{
    /// <summary>Whether to read and watch as the store's own nodes do, regardless of users and roles.</summary>
    public bool AsNode { get; init; }
}

/// <summary>Agrees on a command. The reply is a <see cref="FacadeResult"/> or a <see cref="FacadeFailure"/>.</summary>
public sealed record FacadeExecute(long Id, KvCommand Command) : FacadeRequest(Id);

/// <summary>
/// Reads by a <see cref="RangeOp"/> or a read-only <see cref="TxnOp"/>. The reply is a <see cref="FacadeResult"/> with
/// a <see cref="WriteResult"/> that holds the operation's result, or a <see cref="FacadeFailure"/>.
/// </summary>
/// <exception cref="ArgumentException">The operation writes.</exception>
public sealed record FacadeRead(long Id, KvOp Op, ReadConsistency Consistency) : FacadeRequest(Id)
{
    /// <summary>The operation that reads.</summary>
    public KvOp Op { get; } =
        Op.Writes
            ? throw new ArgumentException(
                "Send an operation that writes as a WriteCommand in a FacadeExecute.",
                nameof(Op)
            )
            : Op;
}

/// <summary>
/// Opens a watch under an id that was never used before. The first reply is a <see cref="FacadeEvents"/> without events
/// that tells the revision after which the watch starts. Each <see cref="FacadeWatchNext"/> brings one more as events
/// happen. Each reply says where the one before ended, so a lost reply shows as a gap: then open a new watch at the
/// last revision received + 1.
/// </summary>
public sealed record FacadeWatch(long Id, WatchSpec Spec) : FacadeRequest(Id);

/// <summary>
/// Asks for the next events of watch <paramref name="Id"/>. It is the subscriber's back-pressure, and its sign of life:
/// the member forgets a watch after 45 seconds without one. The facade answers at once with events, with
/// <see cref="FacadeEvents"/> without any, or with <see cref="FacadeFailure"/> and <see cref="KvErrorCode.Stopped"/>
/// when the member knows no such watch.
/// </summary>
public sealed record FacadeWatchNext(long Id) : FacadeRequest(Id);

/// <summary>Ends watch <paramref name="Id"/>.</summary>
public sealed record FacadeWatchCancel(long Id) : FacadeRequest(Id);

/// <summary>An answer of the facade.</summary>
/// <param name="Id">The id of the request.</param>
public abstract record FacadeReply(long Id);

/// <summary>The request succeeded.</summary>
public sealed record FacadeResult(long Id, KvResult Result) : FacadeReply(Id);

/// <summary>The request failed; see <see cref="KvException"/> for the meaning of each part.</summary>
public sealed record FacadeFailure(
    long Id,
    KvErrorCode Code,
    KvOutcome Outcome = KvOutcome.DidNotHappen,
    long CompactRevision = 0
) : FacadeReply(Id)
{
    /// <summary>Creates the reply from an error.</summary>
    public FacadeFailure(long id, KvException error)
        : this(id, error.Code, error.Outcome, error.CompactRevision) { }

    /// <summary>The error that the reply describes.</summary>
    public KvException ToException() => new(Code, Outcome, CompactRevision);
}

/// <summary>
/// All events of a watch above <paramref name="After"/> and up to <paramref name="Revision"/>: whole revisions in
/// order.
/// </summary>
public sealed record FacadeEvents(long Id, long After, long Revision, IReadOnlyList<KvEvent> Events) : FacadeReply(Id);
