using System.Buffers.Binary;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// 128-bit hashes of single parts of the state, made to be added up. The sum over a set does not depend on its order,
/// and a change of one member costs one subtraction and one addition. Snapshots hold the sum, so the hashed fields and
/// the hash can never change. It consists of two lanes of multiply-and-fold, and finds accidental differences, not
/// deliberate ones.
/// </summary>
internal struct StateHash
{
    private const ulong K0 = 0xA0761D6478BD642F;
    private const ulong K1 = 0xE7037ED1A0B428DB;
    private const ulong K2 = 0x8EBC6AF09C88C6E3;
    private const ulong K3 = 0x589965CC75374CC3;

    private ulong _a;
    private ulong _b;

    public StateHash(ulong kind)
    {
        _a = kind ^ K1;
        _b = kind ^ K3;
    }

    /// <summary>Covers everything that a live version holds.</summary>
    public static UInt128 Of(KeyVersion version)
    {
        var hash = new StateHash(1);
        hash.Add((uint)version.Name.Length | ((ulong)version.Space << 56), (ulong)version.Value.Length);
        hash.Add((ulong)version.CreateRevision, (ulong)version.ModRevision);
        hash.Add((ulong)version.Version, (ulong)version.Lease);
        hash.Add((ulong)version.CreatedAtUnixMs, (ulong)version.ModifiedAtUnixMs);
        if (version.Attributes is { } attributes)
        {
            hash.Add(attributes.Flags, (ulong)attributes.LockIndex);
        }

        hash.Add(version.Name.Span);
        hash.Add(version.Value.Span);
        return hash.End();
    }

    /// <summary>Covers a key lease without its keys, which name the lease themselves.</summary>
    public static UInt128 Of(KeyLease lease)
    {
        var hash = new StateHash(2);
        hash.Add((ulong)lease.Id, (ulong)lease.TtlSeconds);
        hash.Add((ulong)lease.Deadline.Ticks, (ulong)lease.Ending);
        return hash.End();
    }

    /// <summary>Covers a sum of the above and the counters beside it.</summary>
    public static UInt128 Of(UInt128 sum, long revision, long compactRevision, long logTimeTicks, long dataBytes)
    {
        var hash = new StateHash(3);
        hash.Add((ulong)sum, (ulong)(sum >> 64));
        hash.Add((ulong)revision, (ulong)compactRevision);
        hash.Add((ulong)logTimeTicks, (ulong)dataBytes);
        return hash.End();
    }

    public void Add(ReadOnlySpan<byte> bytes)
    {
        for (; bytes.Length >= 16; bytes = bytes[16..])
        {
            Add(BinaryPrimitives.ReadUInt64LittleEndian(bytes), BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]));
        }

        if (bytes.IsEmpty)
        {
            return;
        }

        // The lengths come first, so zeros at the end make a difference.
        Span<byte> rest = stackalloc byte[16];
        rest.Clear();
        bytes.CopyTo(rest);
        Add(BinaryPrimitives.ReadUInt64LittleEndian(rest), BinaryPrimitives.ReadUInt64LittleEndian(rest[8..]));
    }

    public void Add(ulong x, ulong y)
    {
        _a = Fold(x ^ _a, y ^ K0);
        _b = Fold(y ^ _b, x ^ K2);
    }

    public readonly UInt128 End() => new(Fold(_a ^ K1, _b ^ K2), Fold(_b ^ K3, _a ^ K0));

    private static ulong Fold(ulong x, ulong y) => Math.BigMul(x, y, out var low) ^ low;
}
