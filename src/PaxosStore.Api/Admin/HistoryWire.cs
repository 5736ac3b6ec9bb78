using Google.Protobuf;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Api.Admin;

/// <summary>Converts the messages of <c>history.proto</c>.</summary>
internal static class HistoryWire
{
    internal static KeySpace SpaceOf(bool znodes) => znodes ? KeySpace.Znodes : KeySpace.User;

    internal static EntryFilter ToFilter(this Selection wire) =>
        new(SpaceOf(wire.Znodes), wire.Name.Memory, wire.IsPrefix);

    internal static WireAuthor ToWire(this Author author) =>
        new()
        {
            Source = (int)author.Source,
            User = author.User,
            Address = author.Address,
        };

    internal static Author ToAuthor(this WireAuthor wire) => new((ChangeSource)wire.Source, wire.User, wire.Address);

    internal static WireStamp ToWire(this Stamp stamp) =>
        new() { UnixMs = stamp.UnixMs, Author = stamp.Author?.ToWire() };

    internal static WireChange ToWire(this RevisionChange change)
    {
        var wire = new WireChange
        {
            Revision = change.Revision,
            Stamp = change.Stamp.ToWire(),
            Prefix = Wrap(change.Prefix),
            Created = change.Created,
            Changed = change.Changed,
            Deleted = change.Deleted,
        };
        if (change.Space is { } space)
        {
            wire.Space = (int)space;
        }

        return wire;
    }

    internal static WireEntry ToWire(this EntryState entry) =>
        new()
        {
            Name = Wrap(entry.Name),
            Revision = entry.Revision,
            Content = ToWire(entry.Content),
            IsTemporary = entry.IsTemporary,
            Children = entry.Children,
        };

    internal static RevertStep ToStep(this WireEntry wire) =>
        new(wire.Name.Memory, wire.Revision, wire.Content is { } content ? ToContent(content) : null);

    private static WireContent ToWire(EntryContent content)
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

    private static EntryContent ToContent(WireContent wire) =>
        new(wire.HasValue ? wire.Value.Memory : default(ReadOnlyMemory<byte>?))
        {
            Flags = wire.Flags,
            Acl = [.. wire.Acl.Select(entry => new AclEntry((ZnodeRights)entry.Rights, new(entry.Scheme, entry.Id)))],
            IsContainer = wire.IsContainer,
            NextSequence = wire.NextSequence,
        };

    private static ByteString Wrap(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
