using System.Runtime.InteropServices;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// One version of one key. Immutable once its transaction is over, except that compaction cuts <see cref="Previous"/>.
/// </summary>
internal sealed class KeyVersion
{
    /// <summary>Bytes of bookkeeping counted for each version, beside the key with its space.</summary>
    private const int Overhead = 63;

    private KeyVersion? _previous;

    public KeyVersion(byte[] key, ReadOnlyMemory<byte> value, long modRevision, bool isTombstone)
    {
        Key = key;
        Value = value;
        ModRevision = modRevision;
        IsTombstone = isTombstone;
    }

    /// <summary>The number of the space, then the key as clients know it.</summary>
    public byte[] Key { get; set; }

    public KeySpace Space => (KeySpace)Key[0];

    public ReadOnlyMemory<byte> Name => Key.AsMemory(1);

    /// <summary>The value. It may be a slice of the command that brought it; see <see cref="Own"/>.</summary>
    public ReadOnlyMemory<byte> Value { get; set; }

    /// <summary>Revision that created the key, since it was last deleted; 0 for a tombstone.</summary>
    public long CreateRevision { get; set; }

    public long ModRevision { get; }

    /// <summary>Number of changes since creation, from 1; 0 for a tombstone.</summary>
    public long Version { get; set; }

    /// <summary>The attached key lease, or 0.</summary>
    public long Lease { get; set; }

    public bool IsTombstone { get; }

    /// <summary>Wall clock of the batch that created the key.</summary>
    public long CreatedAtUnixMs { get; set; }

    /// <summary>Wall clock of the batch that made this version.</summary>
    public long ModifiedAtUnixMs { get; set; }

    /// <summary>Null when all are zero.</summary>
    public KeyAttributes? Attributes { get; set; }

    /// <summary>
    /// The next older version, even from before a delete; null at the first version and where compaction has cut the
    /// chain. Read with acquire and written with release, so that a reader that meets a cut also sees the trim mark
    /// raised before it.
    /// </summary>
    public KeyVersion? Previous
    {
        get => Volatile.Read(ref _previous);
        set => Volatile.Write(ref _previous, value);
    }

    /// <summary>The <see cref="StateHash"/> of the finished version; 0 for a tombstone.</summary>
    public UInt128 Hash { get; set; }

    /// <summary>Its share of <see cref="KvView.DataBytes"/> while it is the newest of its key.</summary>
    public long LiveBytes => IsTombstone ? 0 : HeldBytes;

    /// <summary>Its share of <see cref="KvView.HistoryBytes"/>.</summary>
    public long HeldBytes => Key.Length + Value.Length + Overhead;

    /// <summary>
    /// The value that a version keeps from a command. If the value is most of the command's array, the version keeps
    /// the slice, since the log holds that array for a while anyway. Else it copies, so that a small value does not
    /// hold the memory of a large transaction.
    /// </summary>
    public static ReadOnlyMemory<byte> Own(ReadOnlyMemory<byte> part) =>
        MemoryMarshal.TryGetArray(part, out var within) && within.Array!.Length - part.Length <= part.Length / 2
            ? part
            : part.ToArray();

    /// <summary>
    /// The version that a reader at <paramref name="revision"/> sees; null when the key does not exist there.
    /// </summary>
    public KeyVersion? LiveAt(long revision)
    {
        var version = this;
        while (version is not null && version.ModRevision > revision)
        {
            version = version.Previous;
        }

        return version is null || version.IsTombstone ? null : version;
    }

    public KeyValue ToKeyValue(bool dropValue = false) =>
        new(Name, dropValue ? default : Value, CreateRevision, ModRevision, Version, Lease);
}

/// <summary>What Consul's API keeps beside the value. The etcd API carries it over from the version before.</summary>
/// <param name="Flags">An opaque number of the client.</param>
/// <param name="LockIndex">How often a lock was taken on the key.</param>
internal sealed record KeyAttributes(ulong Flags, long LockIndex)
{
    public static KeyAttributes? Of(ulong flags, long lockIndex) =>
        flags == 0 && lockIndex == 0 ? null : new KeyAttributes(flags, lockIndex);
}

/// <summary>
/// The revision below which history may be gone from memory. All views of one state machine share it.
/// </summary>
internal sealed class TrimMark
{
    private long _through = -1;

    /// <summary>
    /// The applier raises it before the first cut of a trim. A reader checks it after its last look at the history: a
    /// read at a revision below it may have met a cut.
    /// </summary>
    public long Through
    {
        get => Volatile.Read(ref _through);
        set => Volatile.Write(ref _through, value);
    }

    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> when a read at <paramref name="revision"/> may be incomplete.
    /// </exception>
    public void ThrowIfTrimmed(long revision)
    {
        var through = Through;
        if (revision < through)
        {
            throw new KvException(KvErrorCode.Compacted, compactRevision: through);
        }
    }
}
