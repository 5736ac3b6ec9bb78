namespace PaxosStore.Client.Transport;

/// <summary>Decides whether a call is repeated after an attempt whose outcome is unknown.</summary>
internal enum CallKind
{
    /// <summary>Changes nothing, and is repeated.</summary>
    Read,

    /// <summary>Does no harm when it is applied twice, and is repeated.</summary>
    Idempotent,

    /// <summary>Is repeated only if the store recognizes repeats by their request number.</summary>
    NumberedWrite,

    /// <summary>Is not repeated.</summary>
    Write,
}
