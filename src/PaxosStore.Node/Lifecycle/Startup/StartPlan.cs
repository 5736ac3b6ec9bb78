using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>The flags that the startup decision uses.</summary>
/// <param name="Directory">The data directory, for messages.</param>
/// <param name="InitialMember">
/// The identity that follows from the flags, with a new directory ID and no cluster ID.
/// </param>
internal sealed record StartFlags(string Directory, DirectoryIdentity InitialMember)
{
    /// <inheritdoc cref="MemberSettings.Names"/>
    public OptionNames Names { get; init; }

    /// <summary>The wall clock at the start.</summary>
    public DateTimeOffset Now { get; init; }

    /// <summary>A digest of the flags that all initial members must agree on.</summary>
    public ulong BootstrapDigest { get; init; }

    /// <summary>Whether a member without data must not bootstrap a cluster.</summary>
    public bool Joins { get; init; }

    /// <inheritdoc cref="MemberSettings.AutoBootstrap"/>
    public bool AutoBootstrap { get; init; } = true;

    /// <summary>Whether <c>--join</c> names another member.</summary>
    public bool JoinsByUrl { get; init; }

    /// <summary>Whether the cluster state is <c>existing</c>, which etcd's procedure for a moved member sets.</summary>
    public bool IsMarkedExisting { get; init; }

    /// <summary>Whether the flags name another member.</summary>
    public bool HasPeers { get; init; }

    /// <summary>Whether the addresses in the flags override those in the member list.</summary>
    public bool MembersMoved { get; init; }

    /// <summary>The highest feature level that the program understands.</summary>
    public int MaxFeatureLevel { get; init; } = 1;

    /// <summary>The peer URL that follows from the flags.</summary>
    public string PeerUrl { get; init; } = "";

    /// <summary>Whether <see cref="PeerUrl"/> was set explicitly.</summary>
    public bool PeerUrlIsGiven { get; init; }
}

/// <summary>The ways in which a member starts.</summary>
internal enum StartAction
{
    /// <summary>Asks the peers to admit it to their cluster, or bootstraps one with them.</summary>
    Join,

    /// <summary>Continues from the journal and the newest usable snapshot.</summary>
    Resume,
}

/// <summary>The result of <see cref="StartDecision.Decide"/>.</summary>
internal abstract record StartOutcome;

/// <summary>The member must not start or modify any file.</summary>
/// <param name="Reason">The cause and the remedy.</param>
internal sealed record StartRefusal(string Reason) : StartOutcome;

/// <summary>Describes how the member starts.</summary>
/// <param name="Action">The kind of start.</param>
/// <param name="Identity">The content to write to the identity file before the first journal write.</param>
/// <param name="PeerUrl">The address at which peers reach the member.</param>
internal sealed record StartPlan(StartAction Action, DirectoryIdentity Identity, string PeerUrl) : StartOutcome
{
    /// <summary>The journal to resume from, or null if the member starts a new one.</summary>
    public JournalSummary? Journal { get; init; }

    /// <summary>The directory ID and related facts that a joining member stores before it asks its peers.</summary>
    public JoiningDirectory? Joining { get; init; }

    /// <summary>The backup from which the member bootstraps a cluster, or null.</summary>
    public PendingRestore? Backup { get; init; }

    /// <summary>Whether the member may bootstrap an empty cluster because of its flags alone.</summary>
    public bool MayBootstrapByFlags { get; init; }

    /// <summary>
    /// Whether the member would bootstrap a cluster, had <c>paxosctl offline bootstrap</c> asked for one.
    /// </summary>
    public bool LacksBootstrapRequest { get; init; }

    /// <summary>Tells the operator why an empty directory seems to have lost its data; or null.</summary>
    public string? LostDirectory { get; init; }

    /// <summary>Why the member sets its data aside once it has rejoined under a new ID, or null.</summary>
    public string? Damage { get; init; }

    /// <summary>The peer URLs that the damaged data lists.</summary>
    public IReadOnlyList<string> FormerPeers { get; init; } = [];

    /// <summary>Whether the directory's data names another member.</summary>
    public bool ListsPeers { get; init; }

    /// <summary>A warning about a conflict between the flags and the directory.</summary>
    public string? Warning { get; init; }

    /// <summary>Returns the initial state of the roles.</summary>
    public RolesStart ToRolesStart(LogBase? snapshot) =>
        new(Identity.Owner.Self, Identity.Start)
        {
            Journal = Journal,
            Snapshot = snapshot,
            JoinedAt = Identity.JoinedAt,
        };
}
