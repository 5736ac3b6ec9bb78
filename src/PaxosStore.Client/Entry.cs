namespace PaxosStore.Client;

/// <summary>A key with its value at one revision.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
public sealed record Entry(Bytes Key, Bytes Value)
{
    /// <summary>The revision that created the key.</summary>
    public long CreateRevision { get; init; }

    /// <summary>The revision that last changed the key.</summary>
    public long ModRevision { get; init; }

    /// <summary>The number of puts since the key was created, starting at 1.</summary>
    public long Version { get; init; }

    /// <summary>The lease that the key is attached to; 0 for none.</summary>
    public long LeaseId { get; init; }

    /// <summary>Creates the entry of a stored record, for a reply from the wire and from an embedded member.</summary>
    internal static Entry Of(Bytes key, Bytes value, long created, long modified, long version, long lease) =>
        new(key, value)
        {
            CreateRevision = created,
            ModRevision = modified,
            Version = version,
            LeaseId = lease,
        };
}
