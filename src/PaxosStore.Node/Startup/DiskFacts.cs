using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Formats;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Startup;

/// <summary>Another product whose files were found in the data directory.</summary>
internal enum ForeignStore
{
    None,
    Etcd,
    Consul,
    ZooKeeper,
}

/// <summary>The position of the state in a backup. It is equal on all members that restore that backup.</summary>
internal sealed record BackupPosition(Slot Slot, TimeSpan LogTime, long Revision, ulong Term)
{
    /// <summary>Whether the revision has yet to jump to the clock. A member that disagrees would diverge.</summary>
    public bool FollowsClock { get; init; }

    /// <summary>The lineage of the cluster that wrote the backup, or null for the data of etcd.</summary>
    public Lineage? Lineage { get; init; }

    /// <summary>The peer URLs of that cluster.</summary>
    public ImmutableArray<string> PeerUrls { get; init; } = [];
}

/// <summary>The state of the data directory and the journal at startup.</summary>
internal sealed record DiskFacts
{
    /// <summary>The content of the identity file; null if the file is missing or damaged.</summary>
    public DirectoryIdentity? Identity { get; init; }

    /// <summary>The content of the file <c>joining</c>; null if the file is missing or damaged.</summary>
    public JoiningDirectory? Joining { get; init; }

    /// <summary>
    /// Whether there is an identity file, even a damaged one, or files that an earlier start set aside.
    /// </summary>
    public bool WasUsed { get; init; }

    /// <summary>Describes a file that has a valid checksum but an unsupported format.</summary>
    public string? UnsupportedFormat { get; init; }

    /// <summary>The other product, if any, whose files are in the directory.</summary>
    public ForeignStore Foreign { get; init; }

    /// <summary>Gets a subdirectory that holds a store's data, which suggests a wrong <c>--data-dir</c>.</summary>
    public string? NestedStore { get; init; }

    /// <summary>The journal. For a directory without an identity, it is the first of <see cref="Rows"/>.</summary>
    public JournalContents Journal { get; init; } = new();

    /// <summary>
    /// The journals in the database with the <see cref="MemberIdentity.AddressId"/> of this directory or of the flags.
    /// The one with the newest row comes first.
    /// </summary>
    public IReadOnlyList<StoredJournal> Rows { get; init; } = [];

    /// <summary>Whether there are snapshot files, usable or not.</summary>
    public bool HasSnapshotFiles { get; init; }

    /// <summary>The part of the log that the newest usable snapshot replaces.</summary>
    public LogBase? Snapshot { get; init; }

    /// <summary>The backup that <c>paxosctl offline restore</c> left, if it is usable.</summary>
    public BackupPosition? Backup { get; init; }

    /// <summary>Why the files that <c>paxosctl offline restore</c> left are unusable.</summary>
    public string? BackupError { get; init; }

    /// <summary>Why the member stopped for good when it met another cluster, or null.</summary>
    public string? Displacement { get; init; }

    /// <summary>Whether <c>paxosctl offline found</c> asks for a new, empty cluster.</summary>
    public bool FoundingRequested { get; init; }

    /// <summary>Whether <c>paxosctl offline recover</c> asks for a new cluster.</summary>
    public bool RecoverRequested { get; init; }
}
