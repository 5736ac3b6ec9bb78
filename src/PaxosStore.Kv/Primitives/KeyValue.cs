using System.Collections.Immutable;

namespace PaxosStore.Kv.Primitives;

/// <summary>
/// A key with its value and metadata, as APIs show it. Immutable; its byte memory is shared and never written.
/// </summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value; empty when the read left it out.</param>
/// <param name="CreateRevision">Revision that created the key, since it was last deleted.</param>
/// <param name="ModRevision">Revision of the last change.</param>
/// <param name="Version">Number of changes since creation, from 1.</param>
/// <param name="Lease">The attached key lease, or 0.</param>
public sealed record KeyValue(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    long CreateRevision,
    long ModRevision,
    long Version,
    long Lease
)
{
    internal static KeyValue Read(ref ByteReader reader) =>
        new(reader.Bytes(), reader.Bytes(), reader.Signed(), reader.Signed(), reader.Signed(), reader.Signed());

    internal static KeyValue? ReadOptional(ref ByteReader reader) => reader.Flag() ? Read(ref reader) : null;

    internal static void WriteOptional(ByteWriter writer, KeyValue? kv)
    {
        writer.Flag(kv is not null);
        kv?.Write(writer);
    }

    internal void Write(ByteWriter writer) =>
        writer
            .Bytes(Key.Span)
            .Bytes(Value.Span)
            .Signed(CreateRevision)
            .Signed(ModRevision)
            .Signed(Version)
            .Signed(Lease);
}

/// <summary>One change of one key.</summary>
/// <param name="IsDelete">True for a delete, false for a put.</param>
/// <param name="Kv">The key after the change. After a delete only key and mod revision are set.</param>
/// <param name="Previous">The key before the change; null when it did not exist or that version is compacted.</param>
public sealed record KvEvent(bool IsDelete, KeyValue Kv, KeyValue? Previous)
{
    internal static KvEvent Read(ref ByteReader reader) =>
        new(reader.Flag(), KeyValue.Read(ref reader), KeyValue.ReadOptional(ref reader));

    internal void Write(ByteWriter writer)
    {
        writer.Flag(IsDelete);
        Kv.Write(writer);
        KeyValue.WriteOptional(writer, Previous);
    }
}

/// <summary>A key lease as readers see it.</summary>
/// <param name="Id">Its id.</param>
/// <param name="GrantedTtlSeconds">The granted TTL.</param>
/// <param name="RemainingSeconds">
/// Whole seconds left by the view's log time; may be ≤ 0 just before the lease ends.
/// </param>
/// <param name="Keys">Attached user keys in byte order.</param>
public sealed record LeaseInfo(
    long Id,
    long GrantedTtlSeconds,
    long RemainingSeconds,
    ImmutableArray<ReadOnlyMemory<byte>> Keys
);
