using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.Snapshot;

/// <summary>Loads a restore with the reader that also loads a member's own snapshots.</summary>
internal sealed class RestoreLoader(RestoreOffer offer) : IRestoreLoader
{
    private readonly KvSnapshotReader _reader = new() { Offer = offer };

    /// <inheritdoc/>
    public KvState? State => _reader.IsComplete ? _reader.PartialState : null;

    /// <inheritdoc/>
    public long StateBytes => _reader.StateBytes;

    /// <summary>The sender and the receiver of a restore measure its state with this function.</summary>
    public static long SizeOf(long versionBytes, long leases, long authBytes) =>
        versionBytes + (leases * Quota.LeaseBytes) + authBytes;

    /// <inheritdoc/>
    public void Add(ReadOnlySpan<byte> piece) => _reader.Add(piece);

    /// <inheritdoc/>
    public void Dispose() => _reader.Dispose();
}
