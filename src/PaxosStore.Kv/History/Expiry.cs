using System.Globalization;
using System.Text;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>The time to live with which a restore or a revert brings an entry back.</summary>
/// <param name="Lease">The entry's former lease. Keys that shared one return on one new lease.</param>
/// <param name="Ttl">The whole time to live.</param>
/// <param name="Deadline">The log time at which it ends.</param>
public readonly record struct Expiry(long Lease, TimeSpan Ttl, TimeSpan Deadline)
{
    /// <summary>
    /// Returns whether a key is named after its lease, as the entries of etcd's locks and elections are.
    /// </summary>
    /// <remarks>
    /// Each contender has a key of its own there, so no present key would keep an old entry out. Its former owner could
    /// find it first in the queue, and act as a second holder. A generated ID is long enough to be recognized anywhere
    /// in a name. A small one, which a client has chosen, counts only as the last segment.
    /// </remarks>
    internal static bool IsQueueEntry(ReadOnlySpan<byte> name, long lease)
    {
        var number = (ulong)Int128.Abs(lease);
        var text = Encoding.Latin1.GetString(name);
        var hex = number.ToString("x", CultureInfo.InvariantCulture);
        return number > uint.MaxValue
            ? text.Contains(hex, StringComparison.OrdinalIgnoreCase)
                || text.Contains(number.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
            : text.EndsWith((lease < 0 ? "/-" : "/") + hex, StringComparison.Ordinal);
    }

    internal static Expiry Of(KeyLease lease) =>
        new(lease.Id, KeyLeases.After(default, lease.TtlSeconds), lease.Deadline);

    internal static Expiry Read(ref ByteReader reader) =>
        new(reader.Signed(), new TimeSpan(reader.Signed()), new TimeSpan(reader.Signed()));

    internal void Write(ByteWriter writer) => writer.Signed(Lease).Signed(Ttl.Ticks).Signed(Deadline.Ticks);

    /// <summary>Returns the lease of the returning keys.</summary>
    /// <remarks>
    /// It is a new one even if the former lease still runs. Suppose that a client has released a lock, and goes on
    /// renewing its lease for other keys. On that lease, the lock would be taken for as long as the client lives.
    /// </remarks>
    /// <param name="id">An unused ID.</param>
    /// <param name="keys">The number of its keys.</param>
    /// <param name="owner">The <see cref="KeyLease.Owner"/>.</param>
    /// <param name="now">The log time.</param>
    internal KeyLease ToLease(long id, int keys, ulong owner, TimeSpan now)
    {
        var seconds = Math.Max(1, Ttl.Ticks / TimeSpan.TicksPerSecond);
        var deadline = new TimeSpan(Math.Min(Deadline.Ticks, KeyLeases.After(now, seconds).Ticks));
        return new KeyLease(id, seconds, deadline, LeaseEnding.Delete, KeyLeases.NoKeys)
        {
            Owner = owner,
            EndsWithKeys = keys == 1,
        };
    }
}
