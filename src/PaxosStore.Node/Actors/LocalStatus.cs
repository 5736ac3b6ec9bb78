using PaxosStore.Consensus;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>The facts about this member that one actor sets and others read. Thread-safe.</summary>
internal sealed class LocalStatus
{
    private readonly Lock _gate = new();
    private long _doneVersion;

    /// <summary>Whether the identity is final. Until then the process must not use its member ID.</summary>
    public bool HasStarted
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether this member is a voter, and the change that made it one is done.</summary>
    public bool MayVote
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The highest configuration version that is known to be done; see <see cref="Confirm"/>.</summary>
    public long DoneVersion => Volatile.Read(ref _doneVersion);

    /// <summary>The sequence number of the last durable journal write, or 0 if none is known yet.</summary>
    public long LastWrite
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether a planned stop has begun. Losing the leader is then no reason for a warning.</summary>
    public bool IsStopping
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether the directory is marked as outdated, so that the next start replaces the member.</summary>
    public bool IsOutdated
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="MemberReport.RequestsAuthOff"/>
    public bool RequestsAuthOff
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="Kv.StoreStatus.SnapshotError"/>
    public string? SnapshotError
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="Kv.StoreStatus.MissingDiskBytes"/>
    public long MissingDiskBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="History.ErasureTracker.AwaitsSlot"/>
    public bool AwaitsSlot
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Raises <see cref="DoneVersion"/>.</summary>
    public void RecordDone(long version)
    {
        lock (_gate)
        {
            Volatile.Write(ref _doneVersion, Math.Max(_doneVersion, version));
        }
    }
}
