using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Cli.History;

/// <summary>Converts the client's side of the messages of <c>history.proto</c>.</summary>
internal static class HistoryWire
{
    internal static Selection ToWire(this EntryFilter filter) =>
        new()
        {
            Name = EntryWire.Wrap(filter.Name),
            IsPrefix = filter.IsPrefix,
            Znodes = filter.Space == KeySpace.Znodes,
        };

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
        new(wire.Name.Memory, wire.Revision, wire.Content.ToContent())
        {
            IsTemporary = wire.IsTemporary,
            Children = wire.Children,
            Expiry = wire.Expiry?.ToExpiry(),
            Obstacle = (LeftOutReason)wire.Obstacle,
        };

    internal static WireEntry ToWire(this RevertStep step) =>
        new()
        {
            Name = EntryWire.Wrap(step.Name),
            Revision = step.SeenRevision,
            Content = step.Content?.ToWire(),
            Expiry = step.Expiry?.ToWire(),
        };
}
