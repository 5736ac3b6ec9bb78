using System.Runtime.CompilerServices;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// Computes additive 128-bit hashes of state records. Their sum is order-independent, and updating a record takes one
/// subtraction and one addition. Snapshots store the sum, so the algorithm and the hashed fields must never change. The
/// hash mixes numbers in two multiply-and-fold lanes, takes bytes by their XXH3, and is not cryptographic.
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

    /// <summary>Hashes all fields of a live version.</summary>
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

        hash.Add(LargeValue.ComputeHash(version.Name.Span), version.Value.Hash);
        return hash.End();
    }

    /// <summary>Hashes a lease. Its keys are omitted, because their hashes include the lease ID.</summary>
    public static UInt128 Of(KeyLease lease)
    {
        var hash = new StateHash(2);
        hash.Add((ulong)lease.Id, (ulong)lease.TtlSeconds);
        hash.Add((ulong)lease.Deadline.Ticks, (ulong)lease.Ending ^ (lease.EndsWithKeys ? 0x100UL : 0) ^ lease.Owner);
        return hash.End();
    }

    /// <summary>Combines a sum of record hashes with the state's counters.</summary>
    public static UInt128 Of(UInt128 sum, long revision, long compactRevision, long logTimeTicks, long dataBytes)
    {
        var hash = new StateHash(3);
        hash.Add((ulong)sum, (ulong)(sum >> 64));
        hash.Add((ulong)revision, (ulong)compactRevision);
        hash.Add((ulong)logTimeTicks, (ulong)dataBytes);
        return hash.End();
    }

    public void Add(ReadOnlySpan<byte> bytes) => Add(LargeValue.ComputeHash(bytes), (ulong)bytes.Length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ulong x, ulong y)
    {
        _a = Fold(x ^ _a, y ^ K0);
        _b = Fold(y ^ _b, x ^ K2);
    }

    public readonly UInt128 End() => new(Fold(_a ^ K1, _b ^ K2), Fold(_b ^ K3, _a ^ K0));

    // XORs the two halves of the 128-bit product. The product is written out, because a Native AOT build for a generic
    // processor does not inline Math.BigMul.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Fold(ulong x, ulong y)
    {
        var first = ((x >> 32) * (uint)y) + (((ulong)(uint)x * (uint)y) >> 32);
        var second = ((uint)x * (y >> 32)) + (uint)first;
        var high = ((x >> 32) * (y >> 32)) + (first >> 32) + (second >> 32);
        return high ^ (x * y);
    }
}
