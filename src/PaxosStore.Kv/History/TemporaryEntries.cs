using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>Tells a revert which entries are temporary, and with what time they can return.</summary>
/// <remarks>The history holds no deadlines, so the time is known only while the view has the entry's lease.</remarks>
internal static class TemporaryEntries
{
    public static EntryState MarkKey(EntryState entry, KeyVersion version, KvView view)
    {
        if (entry.Content.Flags == ChangeReader.SemaphoreFlags)
        {
            return Refuse(entry, LeftOutReason.Session);
        }

        if (version.Lease == 0)
        {
            return entry;
        }

        if (Expiry.IsQueueEntry(entry.Name.Span, version.Lease))
        {
            return Refuse(entry, LeftOutReason.QueueEntry);
        }

        if (FindLease(view, version) is not { } lease)
        {
            return Refuse(entry, LeftOutReason.UnknownTime);
        }

        // A lease that is renewed always has time left. By that alone, last week's lock of ten seconds would return.
        var expiry = Expiry.Of(lease);
        var ageMs = version.ModifiedAtUnixMs > 0 ? view.WallClockUnixMs - version.ModifiedAtUnixMs : 0;
        return lease.Ending != LeaseEnding.Delete ? Refuse(entry, LeftOutReason.Session)
            : ageMs > expiry.Ttl.TotalMilliseconds ? Refuse(entry, LeftOutReason.Expired)
            : Allow(entry, expiry);
    }

    public static EntryState MarkZnode(EntryState entry, Znode znode, KeyVersion? timer, KvView view) =>
        znode.Owner != 0 ? Refuse(entry, LeftOutReason.Session)
        : znode.TtlMs == 0 ? entry
        : FindLease(view, timer) is { } lease
            ? Allow(entry, new Expiry(lease.Id, TimeSpan.FromMilliseconds(znode.TtlMs), lease.Deadline))
        : Refuse(entry, LeftOutReason.UnknownTime);

    private static KeyLease? FindLease(KvView view, KeyVersion? version) =>
        view.Leases.GetValueOrDefault(version?.Lease ?? 0) is { } lease && lease.Deadline != KeyLease.UnknownDeadline
            ? lease
            : null;

    private static EntryState Allow(EntryState entry, Expiry expiry) =>
        entry with
        {
            IsTemporary = true,
            Expiry = expiry,
        };

    private static EntryState Refuse(EntryState entry, LeftOutReason reason) =>
        entry with
        {
            IsTemporary = true,
            Obstacle = reason,
        };
}
