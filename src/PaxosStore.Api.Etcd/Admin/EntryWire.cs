using Google.Protobuf;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>
/// Converts the parts of <c>history.proto</c> that travel both ways. <c>paxosctl</c> compiles this file too, because it
/// has message classes of its own.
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

    internal static ByteString Wrap(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
