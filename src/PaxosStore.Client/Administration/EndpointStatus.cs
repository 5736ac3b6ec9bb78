namespace PaxosStore.Client.Administration;

/// <summary>The status of one member.</summary>
public sealed record EndpointStatus
{
    /// <summary>The cluster's ID.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The member's ID.</summary>
    public ulong MemberId { get; init; }

    /// <summary>The leader's ID; 0 if the member knows none.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>The version of etcd's API that the member serves.</summary>
    public string Version { get; init; } = "";

    /// <summary>The member's current revision.</summary>
    public long Revision { get; init; }

    /// <summary>The number of the leader's ballot, which etcd calls the term.</summary>
    public ulong Term { get; init; }

    /// <summary>The last log position that the member knows to be chosen.</summary>
    public ulong ChosenSlot { get; init; }

    /// <summary>The last log position that the member has applied.</summary>
    public ulong AppliedSlot { get; init; }

    /// <summary>The size of the store.</summary>
    public long SizeBytes { get; init; }

    /// <summary>The quota; 0 if the member does not report it.</summary>
    public long QuotaBytes { get; init; }

    /// <summary>Whether the member votes.</summary>
    public bool IsVoting { get; init; }

    /// <summary>Whether the member is a read replica, which serves all requests and has no vote.</summary>
    public bool IsReplica { get; init; }

    /// <summary>Alarms and other problems.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];
}

/// <summary>A checksum of one member's keys. Checksums are comparable if their compact revisions are equal.</summary>
/// <param name="Hash">The checksum.</param>
/// <param name="CompactRevision">The revision at which the member's history starts.</param>
public sealed record KeyHash(uint Hash, long CompactRevision);

/// <summary>The progress of a backup's transfer.</summary>
/// <param name="ReceivedBytes">The bytes written so far.</param>
/// <param name="RemainingBytes">The member's estimate of the bytes that follow.</param>
public readonly record struct SnapshotProgress(long ReceivedBytes, long RemainingBytes);

/// <summary>An active alarm.</summary>
/// <param name="MemberId">The member that it concerns.</param>
/// <param name="Kind">The problem.</param>
public sealed record Alarm(ulong MemberId, AlarmKind Kind);

/// <summary>The problem that an <see cref="Alarm"/> reports.</summary>
public enum AlarmKind
{
    /// <summary>The store has reached its quota.</summary>
    NoSpace = 1,

    /// <summary>The members' states differ.</summary>
    Corrupt = 2,
}
