using Google.Protobuf;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Cli.History;

/// <summary>Converts the client's side of the messages of <c>history.proto</c>.</summary>
internal static class HistoryWire
{
    internal static KeySpace SpaceOf(bool znodes) => znodes ? KeySpace.Znodes : KeySpace.User;

    internal static Selection ToWire(this EntryFilter filter) =>
        new()
        {
            Name = Wrap(filter.Name),
            IsPrefix = filter.IsPrefix,
            Znodes = filter.Space == KeySpace.Znodes,
        };

    internal static Author ToAuthor(this WireAuthor wire) => new((ChangeSource)wire.Source, wire.User, wire.Address);

    internal static Stamp ToStamp(this WireStamp wire) => new(wire.UnixMs, wire.Author?.ToAuthor());

    internal static RevisionChange ToChange(this WireChange wire) =>
        new(wire.Revision, wire.Stamp.ToStamp(), wire.HasSpace ? (KeySpace)wire.Space : null, wire.Prefix.Memory)
        {
            Created = wire.Created,
            Changed = wire.Changed,
            Deleted = wire.Deleted,
        };

    internal static HistoryReach ToReach(this WireReach wire) =>
        new(wire.Start, [.. wire.Gaps.Select(gap => new RevisionRange(gap.After, gap.Through))]);

    internal static EntryState ToState(this WireEntry wire) =>
        new(wire.Name.Memory, wire.Revision, ToContent(wire.Content))
        {
            IsTemporary = wire.IsTemporary,
            Children = wire.Children,
        };

    internal static WireEntry ToWire(this RevertStep step) =>
        new()
        {
            Name = Wrap(step.Name),
            Revision = step.SeenRevision,
            Content = step.Content is { } content ? ToWire(content) : null,
        };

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
