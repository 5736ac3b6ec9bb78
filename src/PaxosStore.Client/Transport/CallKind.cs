namespace PaxosStore.Client.Transport;

/// <summary>Determines whether a call is retried after an attempt whose outcome is unknown.</summary>
internal enum CallKind
{
    /// <summary>A read. Always retried.</summary>
    Read,

    /// <summary>A write that is safe to apply twice. Always retried.</summary>
    Idempotent,

    /// <summary>
    /// A lease grant. Always retried, and never has an unknown outcome: a lease whose ID nobody learns has no keys and
    /// expires.
    /// </summary>
    Grant,

    /// <summary>A write that is retried only if the store can deduplicate it by its sequence number.</summary>
    NumberedWrite,

    /// <summary>A write that is not retried if it may have been applied.</summary>
    Write,
}
