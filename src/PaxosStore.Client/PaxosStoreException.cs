namespace PaxosStore.Client;

/// <summary>A request failed. <see cref="Outcome"/> tells whether a write may still have been applied.</summary>
/// <param name="error">The reason.</param>
/// <param name="outcome">Whether the request may have changed the store.</param>
/// <param name="message">The description.</param>
/// <param name="innerException">The cause.</param>
public sealed class PaxosStoreException(
    StoreError error,
    Outcome outcome,
    string message,
    Exception? innerException = null
) : Exception(message, innerException)
{
    private const string UnknownOutcomeAdvice = "The write may have been applied; check before you repeat it.";

    /// <summary>The reason.</summary>
    public StoreError Error { get; } = error;

    /// <summary>Whether the request may have changed the store.</summary>
    public Outcome Outcome { get; } = outcome;

    /// <summary>
    /// The store's or the network's own description of the error, without advice, such as <c>permission denied</c>.
    /// </summary>
    public string Reason { get; init; } = message;

    /// <summary>The oldest available revision, if a watch failed because of compaction; otherwise 0.</summary>
    public long CompactRevision { get; init; }

    /// <inheritdoc/>
    public override string Message =>
        Outcome == Outcome.Unknown && !base.Message.EndsWith(UnknownOutcomeAdvice, StringComparison.Ordinal)
            ? $"{base.Message} {UnknownOutcomeAdvice}"
            : base.Message;
}

/// <summary>Whether a failed request may have changed the store.</summary>
public enum Outcome
{
    /// <summary>The request changed nothing and never will.</summary>
    DidNotHappen,

    /// <summary>The request may have been applied, or may be applied later.</summary>
    Unknown,
}

/// <summary>The reason for a <see cref="PaxosStoreException"/>.</summary>
public enum StoreError
{
    /// <summary>No member with a quorum answered in time. A later request can succeed.</summary>
    Unavailable,

    /// <summary>The request is malformed or exceeds a limit.</summary>
    InvalidRequest,

    /// <summary>The credentials are missing or wrong.</summary>
    Unauthenticated,

    /// <summary>The user lacks a permission.</summary>
    PermissionDenied,

    /// <summary>The lease has ended, or the lock that depended on it is lost.</summary>
    LeaseNotFound,

    /// <summary>Compaction has removed the revision.</summary>
    Compacted,

    /// <summary>The store has not reached the revision.</summary>
    FutureRevision,

    /// <summary>The store has reached its quota.</summary>
    NoSpace,

    /// <summary>The state of the cluster, its users or its roles does not allow the request.</summary>
    FailedPrecondition,

    /// <summary>The server failed or reported corruption.</summary>
    ServerError,
}
