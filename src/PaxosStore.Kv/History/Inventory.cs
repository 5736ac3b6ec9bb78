using System.Text;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>Tells an administrator what a store holds. It checks no permission.</summary>
public static class Inventory
{
    private const int MaxNameBytes = 256;
    private const int MaxDepth = 4;

    /// <summary>
    /// Enumerates the names of the keys and znodes that end with a lease or a session, such as locks.
    /// </summary>
    public static IEnumerable<string> ListLeased(KvView view) => ListLeased(view, _ => true);

    /// <summary>
    /// Enumerates the entries with which Patroni announces a replica, on any API. A stopped Patroni leaves its entry
    /// for a while, but a paused one also runs beside a stopped PostgreSQL.
    /// </summary>
    public static IEnumerable<string> ListPatroniReplicas(KvView view) =>
        ListLeased(view, entry =>
            entry.Name.Span.IndexOf("members"u8) >= 0
            && entry.Value.Read().Span is var member
            && member.IndexOf("\"role\":\"replica\""u8) >= 0
            && (member.IndexOf("\"state\":\"stopped\""u8) < 0 || member.IndexOf("\"pause\":true"u8) >= 0)
        );

    /// <summary>Returns the parts of the live data that take the most space, largest first. Reads all keys.</summary>
    public static (string Name, long Bytes)[] FindLargest(KvView view, int count)
    {
        ArgumentNullException.ThrowIfNull(view);
        var keys = view.Under([(byte)KeySpace.User]);
        (string Name, long Bytes)[] parts =
        [
            .. Split(keys, new Part(0, keys.Count, PrefixLength: 0, Bytes: 0))
                .OrderByDescending(part => part.Bytes)
                .Take(count)
                .Select(part => Narrow(keys, part))
                .Select(part => (Show(keys[part.Start].Name.Span[..part.PrefixLength]), part.Bytes)),
            ("Consul's catalog", view.CatalogBytes),
            ("ZooKeeper's znodes", KeyTree.Measure(view.Root, KeyRange.Prefix(new[] { (byte)KeySpace.Znodes })).Bytes),
            ("leases", (long)view.LeaseCount * Costs.LeaseBytes),
            ("users and roles", view.Auth.Bytes),
        ];
        return [.. parts.Where(part => part.Bytes > 0).OrderByDescending(part => part.Bytes).Take(count)];
    }

    /// <summary>
    /// Counts the leases of the caller that has the most in etcd's API, and the number at which it would be refused.
    /// </summary>
    public static (long Held, long Max) CountLeasesOfLargestHolder(KvView view)
    {
        ArgumentNullException.ThrowIfNull(view);
        var counts = view.LeaseHoldings.Values.Select(holding => holding.ClientLeases).DefaultIfEmpty().ToList();
        var held = counts.Max();
        return (held, Math.Max(0, view.MaxClientLeases - counts.Sum() + held + 1) / 2);
    }

    /// <summary>Returns the user who has the most leases in etcd's API, or null if that caller is no user.</summary>
    public static string? FindLargestLeaseHolder(KvView view)
    {
        ArgumentNullException.ThrowIfNull(view);
        var owner = view.LeaseHoldings.DefaultIfEmpty().MaxBy(holding => holding.Value.ClientLeases).Key;
        return LeaseOwners.FindUser(view, owner);
    }

    private static IEnumerable<string> ListLeased(KvView view, Func<KeyVersion, bool> isWanted)
    {
        ArgumentNullException.ThrowIfNull(view);
        return from lease in view.Leases.Values
            from key in lease.Keys
            where key[0] != (byte)KeySpace.Catalog
            let entry = view.Find(key)!
            where isWanted(entry)
            let name = EntryNames.Of(entry)
            where name is not null
            select Show(name.Value.Span);
    }

    private static string Show(ReadOnlySpan<byte> name) =>
        Encoding.UTF8.GetString(name[..Math.Min(name.Length, MaxNameBytes)]);

    /// <summary>Descends while one longer prefix has most of the bytes.</summary>
    private static Part Narrow(List<KeyVersion> keys, Part part)
    {
        for (var depth = 1; depth < MaxDepth; depth++)
        {
            var largest = Split(keys, part).MaxBy(child => child.Bytes);
            part = largest.Bytes > part.Bytes / 2 ? largest : part;
        }

        return part;
    }

    /// <summary>Groups adjacent keys by their next level. A slash at the start of a level belongs to it.</summary>
    private static IEnumerable<Part> Split(List<KeyVersion> keys, Part parent)
    {
        for (var start = parent.Start; start < parent.End; )
        {
            var prefix = GetPrefix(keys[start].Name, parent.PrefixLength);
            var end = start;
            var bytes = 0L;
            for (
                ;
                end < parent.End && GetPrefix(keys[end].Name, parent.PrefixLength).Span.SequenceEqual(prefix.Span);
                end++
            )
            {
                bytes += keys[end].LiveSize.Bytes;
            }

            yield return new Part(start, end, prefix.Length, bytes);
            start = end;
        }
    }

    private static ReadOnlyMemory<byte> GetPrefix(ReadOnlyMemory<byte> name, int parentLength)
    {
        var from = Math.Min(parentLength + 1, name.Length);
        return name.Span[from..].IndexOf((byte)'/') is >= 0 and var slash ? name[..(from + slash + 1)] : name;
    }

    private readonly record struct Part(int Start, int End, int PrefixLength, long Bytes);
}
