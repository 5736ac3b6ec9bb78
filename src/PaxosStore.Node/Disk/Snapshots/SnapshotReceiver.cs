using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Values;

namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>A complete snapshot from a peer.</summary>
/// <param name="Manifest">Its manifest on this member's disk.</param>
/// <param name="State">Its state.</param>
/// <param name="Values">Its value files, which no collection considers until they are closed.</param>
internal sealed record CompletedSnapshot(SnapshotManifest Manifest, KvStateMachine State, ValueAppender Values);

/// <summary>
/// Receives the pieces of one snapshot. Those of the content go to its file and into the state that is being built.
/// Those of the large values follow, and go to new value files.
/// </summary>
/// <param name="first">The first piece.</param>
/// <param name="files">The value files.</param>
/// <param name="create">Creates the file.</param>
internal sealed class SnapshotReceiver(SnapshotPiece first, ValueFiles files, Func<SnapshotWriter> create) : IDisposable
{
    private readonly KvSnapshotReader _reader = new() { Detached = [] };
    private SnapshotWriter? _writer;
    private KvStateMachine? _state;
    private ValueAppender? _appender;
    private IncomingValues? _values;

    /// <summary>The last slot of the snapshot.</summary>
    public long Slot => first.Base.Through.Number;

    /// <summary>The memory of the state that the pieces so far have built.</summary>
    public long StateBytes => _state?.View.Used.MemoryBytes ?? _reader.Size.MemoryBytes;

    /// <summary>Stores a piece, while another thread decodes it.</summary>
    /// <exception cref="FormatException">The pieces are not a snapshot.</exception>
    /// <exception cref="IOException">The disk is full, or has failed.</exception>
    public void Add(SnapshotPiece piece)
    {
        if (_values is { } values)
        {
            values.Add(piece.Data.Span);
            return;
        }

        var decoded = Task.Run(() => _reader.Add(piece.Data.Span));
        try
        {
            (_writer ??= create()).Add(piece.Data.Span);
        }
        finally
        {
            // Wait for the decoding even if the write has failed, because the caller then disposes the reader. WaitAny
            // does not throw the task's exception, so the original error is kept.
            Task.WaitAny(decoded);
        }

        decoded.GetAwaiter().GetResult();
        if (_reader.IsComplete)
        {
            _state = _reader.Complete();
            _writer!.ReleaseSpace(_reader.Detached!.Count);
            _appender = files.CreateAppender(_state.View.Cluster.ErasedAtSlot);
            _values = new IncomingValues(files, _appender, _reader.Detached);
        }
    }

    /// <summary>Verifies the snapshot after its last piece, and makes its values and then its file durable.</summary>
    /// <exception cref="FormatException">The pieces are not the whole snapshot.</exception>
    public CompletedSnapshot Complete()
    {
        using (this)
        {
            if (_state is not { } state || _appender is not { } appender || !_values!.IsComplete)
            {
                throw new FormatException("the snapshot ends too early");
            }

            if (state.View.AppliedSlot != first.Base.Through.Number)
            {
                throw new FormatException(
                    $"the snapshot is for slot {state.View.AppliedSlot}, not {first.Base.Through}"
                );
            }

            state.Files = appender;
            state.ResumeRestore();
            appender.Flush();

            // Keep Dispose from discarding the value files. Complete can fail after it has renamed the snapshot file,
            // and a restart would then load a snapshot whose values are gone.
            _appender = null;
            try
            {
                return new CompletedSnapshot(
                    _writer!.Complete(first.Base, first.Digest, _reader.Detached!),
                    state,
                    appender
                );
            }
            catch
            {
                appender.Close();
                throw;
            }
        }
    }

    public void Dispose()
    {
        _reader.Dispose();
        _writer?.Dispose();
        _appender?.Discard();
    }
}
