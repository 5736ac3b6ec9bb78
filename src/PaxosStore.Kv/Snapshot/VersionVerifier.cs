using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;

namespace PaxosStore.Kv.Snapshot;

/// <summary>The totals over the live keys of a snapshot, which must match its counters.</summary>
internal readonly record struct LiveTotals(long Keys, long Bytes, UInt128 Sum);

/// <summary>
/// Replaces the key tree during snapshot verification. It compares each decoded version with the original, and keeps
/// only totals.
/// </summary>
internal sealed class VersionVerifier(KvView source)
{
    private readonly IEnumerator<KeyVersion> _written = SnapshotVersions.All(source).GetEnumerator();

    public LiveTotals Totals { get; private set; }

    /// <exception cref="FormatException">The version differs, or its lease is missing.</exception>
    public void Take(KeyVersion version, KeyLeases leases)
    {
        var hash = StateHash.Of(version);
        if (!_written.MoveNext() || hash != HashOf(_written.Current))
        {
            throw new FormatException($"a version of revision {version.ModRevision} differs from the original");
        }

        if (version.IsTombstone || !KeyTree.IsHead(source.Root, _written.Current))
        {
            return;
        }

        if (version.Lease != 0 && !leases.Contains(version.Lease))
        {
            throw new FormatException($"a key has lease {version.Lease}, which does not exist");
        }

        Totals = new LiveTotals(Totals.Keys + 1, Totals.Bytes + version.LiveSize.Bytes, Totals.Sum + hash);
    }

    private static UInt128 HashOf(KeyVersion original) => original.IsTombstone ? StateHash.Of(original) : original.Hash;
}
