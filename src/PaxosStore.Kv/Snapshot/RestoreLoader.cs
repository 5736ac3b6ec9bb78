using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>Loads a restore with the reader that also loads a member's own snapshots.</summary>
internal sealed class RestoreLoader(RestoreOffer offer) : IRestoreLoader, IValueWriter
{
    private readonly KvSnapshotReader _reader = new() { Offer = offer };
    private List<LargeValue> _values = [];
    private IValueWriter? _files;

    /// <inheritdoc/>
    public KvState? State => _reader.IsComplete ? _reader.PartialState : null;

    /// <inheritdoc/>
    public Footprint Size => _reader.Size;

    /// <summary>The sender and the receiver of a restore measure its state with this function.</summary>
    public static Footprint SizeOf(Footprint versions, long authorBytes, long leases, long authBytes) =>
        versions + Footprint.InMemory(authorBytes + (leases * Costs.LeaseBytes) + authBytes);

    /// <summary>Returns the loader of a state's restore. After a snapshot, it reads all pieces again.</summary>
    /// <exception cref="FormatException">The pieces are damaged.</exception>
    public static IRestoreLoader Resume(KvState state)
    {
        if (state.RestoreLoader is { } running)
        {
            return running;
        }

        var loader = state.RestoreLoader = new RestoreLoader(state.Restore!.Offer);
        foreach (var piece in state.Restore.Pieces)
        {
            loader.Add(piece.Read().Span, state.Store.Files);
        }

        state.Restore = state.Restore.TakeValues(loader);
        return loader;
    }

    /// <inheritdoc/>
    public void Add(ReadOnlySpan<byte> piece, IValueWriter? files)
    {
        _files = files;
        _reader.Files = files is null ? null : this;
        _reader.Add(piece);
    }

    /// <inheritdoc/>
    public IReadOnlyList<LargeValue> TakeValues()
    {
        var values = _values;
        _values = [];
        return values;
    }

    /// <inheritdoc/>
    public void Dispose() => _reader.Dispose();

    LargeValue IValueWriter.Add(ReadOnlySpan<byte> bytes)
    {
        _values.Add(_files!.Add(bytes));
        return _values[^1];
    }
}
