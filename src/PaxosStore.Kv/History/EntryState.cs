using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>A key or a znode at one revision.</summary>
/// <param name="Name">The key or the path.</param>
/// <param name="Revision">The revision of its last change.</param>
/// <param name="Content">The content that a revert would write.</param>
public sealed record EntryState(ReadOnlyMemory<byte> Name, long Revision, EntryContent Content)
{
    /// <summary>Gets whether the entry ends with a lease, a session or a TTL. Every lock does.</summary>
    public bool IsTemporary { get; init; }

    /// <summary>Gets the time with which a temporary entry can return, or null.</summary>
    public Expiry? Expiry { get; init; }

    /// <summary>Gets why a temporary entry has no <see cref="Expiry"/>.</summary>
    public LeftOutReason Obstacle { get; init; }

    /// <summary>Gets the number of a znode's children.</summary>
    public int Children { get; init; }
}

/// <summary>The part of an entry that a revert puts back.</summary>
/// <param name="Value">The value. Only a znode can have none.</param>
public sealed record EntryContent(ReadOnlyMemory<byte>? Value)
{
    /// <summary>Gets the Consul flags of a key.</summary>
    public ulong Flags { get; init; }

    /// <summary>Gets the ACL of a znode.</summary>
    public ImmutableArray<AclEntry> Acl { get; init; } = [];

    /// <summary>Gets whether a znode is a container. A revert changes this only by creating the znode.</summary>
    public bool IsContainer { get; init; }

    /// <summary>
    /// Gets the number of a znode's next sequential child. If it fell behind the children that a revert brings back,
    /// every later sequential create would fail.
    /// </summary>
    public int NextSequence { get; init; }

    /// <summary>Gets the approximate size in bytes.</summary>
    public long Bytes => (Value?.Length ?? 0) + Acl.Sum(entry => (long)entry.Id.Size);

    internal static EntryContent Read(ref ByteReader reader) =>
        new(reader.OptionalBytes())
        {
            Flags = reader.Unsigned(),
            Acl = ZnodeAcl.Read(ref reader),
            IsContainer = reader.Flag(),
            NextSequence = reader.Int(),
        };

    internal void Write(ByteWriter writer) =>
        writer.OptionalBytes(Value).Unsigned(Flags).Acl(Acl).Flag(IsContainer).Signed(NextSequence);

    internal bool HasValue(ReadOnlyMemory<byte>? other) =>
        Value is { } value ? other is { } bytes && value.Span.SequenceEqual(bytes.Span) : other is null;

    internal bool HasAcl(ImmutableArray<AclEntry> other) => Acl.Distinct().SequenceEqual(other.Distinct());

    /// <summary>Returns whether a revert to this content would leave <paramref name="present"/> as it is.</summary>
    internal bool IsMetBy(EntryContent present) =>
        HasValue(present.Value)
        && Flags == present.Flags
        && HasAcl(present.Acl)
        && NextSequence <= present.NextSequence;
}
