using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Converts the server's side of the messages of <c>history.proto</c>.</summary>
internal static class HistoryWire
{
    internal static EntryFilter ToFilter(this Selection wire) =>
        new(EntryWire.SpaceOf(wire.Znodes), wire.Name.Memory, wire.IsPrefix);

    internal static WireAuthor ToWire(this Author author) =>
        new()
        {
            Source = (int)author.Source,
            User = author.User,
            Address = author.Address,
        };

    internal static WireStamp ToWire(this Stamp stamp) =>
        new() { UnixMs = stamp.UnixMs, Author = stamp.Author?.ToWire() };

    internal static WireChange ToWire(this RevisionChange change)
    {
        var wire = new WireChange
        {
            Revision = change.Revision,
            Stamp = change.Stamp.ToWire(),
            Prefix = EntryWire.Wrap(change.Prefix),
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
            Name = EntryWire.Wrap(entry.Name),
            Revision = entry.Revision,
            Content = entry.Content.ToWire(),
            IsTemporary = entry.IsTemporary,
            Children = entry.Children,
            Expiry = entry.Expiry?.ToWire(),
            Obstacle = (int)entry.Obstacle,
        };

    internal static RevertStep ToStep(this WireEntry wire) =>
        new(wire.Name.Memory, wire.Revision, wire.Content?.ToContent()) { Expiry = wire.Expiry?.ToExpiry() };
}
