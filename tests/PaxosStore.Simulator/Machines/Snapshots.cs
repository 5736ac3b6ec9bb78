using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>A snapshot on a node's disk.</summary>
internal sealed class Snapshot(LogBase logBase, byte[] data, ulong digest)
{
    public LogBase Base { get; } = logBase;

    public byte[] Data { get; private set; } = data;

    /// <summary>
    /// Gets the digest of the data as written. It no longer matches if <see cref="Data"/> is damaged.
    /// </summary>
    public ulong Digest { get; } = digest;

    public Slot Slot => Base.Through;

    public bool Intact => Of(Data) == Digest;

    public static Snapshot Make(LogBase logBase, byte[] data) => new(logBase, data, Of(data));

    public static ulong Of(ReadOnlySpan<byte> data)
    {
        var hash = 14695981039346656037;
        foreach (var b in data)
        {
            hash = (hash ^ b) * 1099511628211;
        }

        return hash;
    }

    /// <summary>Flips a bit.</summary>
    public void Damage()
    {
        Data = [.. Data];
        Data[Data.Length / 2] ^= 0x10;
    }
}

/// <summary>
/// The snapshots on a node's disk. It keeps one, and has more only between writing a new one and deleting the others.
/// </summary>
internal sealed class SnapshotStore(bool keepsOldest)
{
    private readonly List<Snapshot> _snapshots = [];
    private readonly List<Snapshot> _written = [];

    /// <summary>Gets the newest first.</summary>
    public IReadOnlyList<Snapshot> All => _snapshots;

    public Snapshot? Newest => _snapshots.Count > 0 ? _snapshots[0] : null;

    /// <summary>
    /// Gets the snapshot before the newest, up to which the node truncates the log; or null. A mutant takes the second
    /// newest that it wrote, kept or not.
    /// </summary>
    public Snapshot? Older => keepsOldest && _written.Count > 1 ? _written[^2] : _snapshots.ElementAtOrDefault(1);

    /// <summary>Adds a durable snapshot.</summary>
    public void Add(Snapshot snapshot)
    {
        if (keepsOldest)
        {
            _written.Add(snapshot);
        }

        _snapshots.RemoveAll(s => s.Slot == snapshot.Slot);
        _snapshots.Add(snapshot);
        _snapshots.Sort((a, b) => b.Slot.CompareTo(a.Slot));
    }

    /// <summary>
    /// Returns the newest undamaged snapshot. Deletes damaged ones, unless a mutant does not check them.
    /// </summary>
    public Snapshot? Load(bool skipDigestCheck)
    {
        if (!skipDigestCheck)
        {
            _snapshots.RemoveAll(s => !s.Intact);
        }

        return Newest;
    }

    public void KeepOne() => _snapshots.RemoveRange(keepsOldest ? 0 : 1, _snapshots.Count - 1);

    public void Clear()
    {
        _snapshots.Clear();
        _written.Clear();
    }
}

/// <summary>The pieces of a snapshot that a node is receiving. They are lost with the process.</summary>
internal sealed class IncomingSnapshot(SnapshotPiece first)
{
    private readonly List<byte> _data = [];

    public SnapshotPiece First { get; } = first;

    public int Pieces { get; private set; }

    public void Add(SnapshotPiece piece)
    {
        _data.AddRange(piece.Data.Span);
        Pieces++;
    }

    public Snapshot Whole => new(First.Base, [.. _data], BitConverter.ToUInt64(First.Digest.Span));
}
