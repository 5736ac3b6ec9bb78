using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Space;

/// <summary>The space of the live keys under a prefix, or of a znode with its descendants.</summary>
/// <param name="Space"><see cref="KeySpace.User"/>, which also holds Consul's keys, or the znodes.</param>
/// <param name="Prefix">The prefix of the keys, or the path of the znode.</param>
/// <param name="Application">
/// The name that warnings show, and that of the user who always gets some leases. It may be empty.
/// </param>
/// <param name="Limit">The most that the keys may take of the store's bytes and of its memory.</param>
public sealed record PrefixQuota(KeySpace Space, string Prefix, string Application, Footprint Limit)
{
    /// <summary>The most quotas in one store.</summary>
    public const int MaxCount = Costs.MaxQuotas;

    /// <summary>The most bytes of a prefix, and of the name of an application, in UTF-8.</summary>
    public const int MaxTextBytes = Costs.MaxQuotaTextBytes;

    internal bool HasValidSizes =>
        Limit is { Bytes: >= 0, MemoryBytes: >= 0 }
        && Encoding.UTF8.GetByteCount(Prefix) is > 0 and <= MaxTextBytes
        && Encoding.UTF8.GetByteCount(Application) <= MaxTextBytes;

    // The znode /a contains /a/b, but not /ab.
    private string Stem => Space == KeySpace.Znodes ? Prefix.TrimEnd('/') + '/' : Prefix;

    /// <summary>Returns whether this is the quota of exactly that prefix.</summary>
    public bool IsFor(KeySpace space, string prefix) => Space == space && Prefix == prefix;

    /// <summary>Returns whether a key could count against both quotas.</summary>
    public bool Overlaps(PrefixQuota other)
    {
        ArgumentNullException.ThrowIfNull(other);
        return Space == other.Space
            && (
                Stem.StartsWith(other.Stem, StringComparison.Ordinal)
                || other.Stem.StartsWith(Stem, StringComparison.Ordinal)
            );
    }

    internal static PrefixQuota Read(ref ByteReader reader) =>
        new(reader.Enum<KeySpace>(), reader.Text(), reader.Text(), new Footprint(reader.Signed(), reader.Signed()));

    internal void Write(ByteWriter writer) =>
        writer.Byte((byte)Space).Text(Prefix).Text(Application).Signed(Limit.Bytes).Signed(Limit.MemoryBytes);
}

/// <summary>A quota and the size of its keys.</summary>
/// <param name="Quota">The quota.</param>
/// <param name="Used">The size of the live keys. It exceeds the limit if the quota was set below it.</param>
/// <param name="HasRefused">
/// Whether the quota has refused a write that would still not fit. A member forgets that when it loads a state, and
/// when a quota changes.
/// </param>
public sealed record PrefixUsage(PrefixQuota Quota, Footprint Used, bool HasRefused);
