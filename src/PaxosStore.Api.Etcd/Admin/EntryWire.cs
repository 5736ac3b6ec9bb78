using Google.Protobuf;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>
/// Converts the parts of <c>history.proto</c> and <c>restore.proto</c> that travel both ways. <c>paxosctl</c> compiles
/// this file too, because it has message classes of its own.
/// </summary>
internal static class EntryWire
{
    internal static KeySpace SpaceOf(bool znodes) => znodes ? KeySpace.Znodes : KeySpace.User;

    internal static Author ToAuthor(this WireAuthor wire) => new((ChangeSource)wire.Source, wire.User, wire.Address);

    internal static WireContent ToWire(this EntryContent content)
    {
        var wire = new WireContent
        {
            Flags = content.Flags,
            IsContainer = content.IsContainer,
            NextSequence = content.NextSequence,
        };
        foreach (var (rights, (scheme, id)) in content.Acl)
        {
            wire.Acl.Add(
                new WireAcl
                {
                    Rights = (int)rights,
                    Scheme = scheme,
                    Id = id,
                }
            );
        }

        if (content.Value is { } value)
        {
            wire.Value = Wrap(value);
        }

        return wire;
    }

    internal static EntryContent ToContent(this WireContent wire) =>
        new(wire.HasValue ? wire.Value.Memory : default(ReadOnlyMemory<byte>?))
        {
            Flags = wire.Flags,
            Acl = [.. wire.Acl.Select(entry => new AclEntry((ZnodeRights)entry.Rights, new(entry.Scheme, entry.Id)))],
            IsContainer = wire.IsContainer,
            NextSequence = wire.NextSequence,
        };

    internal static WireExpiry ToWire(this Expiry expiry) =>
        new()
        {
            Lease = expiry.Lease,
            TtlTicks = expiry.Ttl.Ticks,
            DeadlineTicks = expiry.Deadline.Ticks,
        };

    internal static Expiry ToExpiry(this WireExpiry wire) =>
        new(wire.Lease, new TimeSpan(wire.TtlTicks), new TimeSpan(wire.DeadlineTicks));

    internal static WireHeldKey ToWire(this HeldKey held) =>
        new()
        {
            Lease = held.Lease,
            Key = Wrap(held.Key),
            DeadlineTicks = held.Deadline.Ticks,
            ValueHash = held.ValueHash,
            Bytes = held.Size.Bytes,
            MemoryBytes = held.Size.MemoryBytes,
        };

    internal static HeldKey ToHeldKey(this WireHeldKey wire) =>
        new(
            wire.Lease,
            wire.Key.ToByteArray(),
            new TimeSpan(wire.DeadlineTicks),
            wire.ValueHash,
            new Footprint(wire.Bytes, wire.MemoryBytes)
        );

    internal static ByteString Wrap(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
