using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Decides how a member starts. The decision is a pure function without I/O or randomness.</summary>
/// <remarks>
/// A member must never vote under its old ID after it has lost a promise or a vote, and a lost disk must never lead to
/// a second, empty cluster. So there are four outcomes:
/// <list type="number">
/// <item>An intact directory resumes from its journal.</item>
/// <item>An empty directory, or one with only a backup, joins a cluster or bootstraps one. It has a random directory
/// ID, and votes only after a chosen configuration names that ID.</item>
/// <item>A damaged directory joins like an empty one, as a new member that replaces its former self. It never
/// bootstraps, and its old files are set aside.</item>
/// <item>In any other case the start is refused, and changes no file.</item>
/// </list>
/// </remarks>
internal static class StartDecision
{
    private const string SnapshotsLost = "its snapshots are damaged or missing";

    /// <summary>Returns a plan or a refusal for the given disk state and flags.</summary>
    public static StartOutcome Decide(DiskFacts disk, StartFlags flags)
    {
        var identity = disk.Identity;
        if (identity?.FeatureLevel > flags.MaxFeatureLevel)
        {
            return Refusals.FeatureLevel(flags, identity);
        }

        if (disk.UnsupportedFormat is { } what)
        {
            return Refusals.UnsupportedFormat(flags, what);
        }

        if (disk.FenceReason is { } reason)
        {
            return Refusals.Fenced(flags, reason);
        }

        if (identity is null)
        {
            return WithoutIdentity(disk, flags);
        }

        if (identity.Storage != flags.InitialMember.Storage)
        {
            return Refusals.OtherStorage(flags, identity);
        }

        var journal = disk.Journal;
        var isUnfinished = !identity.HasJournal && !journal.Owners.Contains(identity.Owner);
        if (isUnfinished)
        {
            return Finish(identity, disk, flags);
        }

        if (disk.Backup is not null || disk.BackupError is not null)
        {
            return Refusals.BackupInUsedDirectory(flags);
        }

        // If the database lacks this member's journal, a wrong --storage-connection is more likely than a loss, so
        // refuse instead of replacing the member. The exception is a database with another journal of this cluster and
        // address. It is the right one: the member once started while this directory was not mounted, replaced itself,
        // and deleted the old journal.
        var isRightDatabase = journal.Exists || disk.Rows.Any(row => row.Owner?.ClusterId == identity.Owner.ClusterId);
        if (!isRightDatabase && identity.Storage == JournalKind.Sql)
        {
            return Refusals.JournalMissing(flags, identity);
        }

        if (journal.Owners.FirstOrDefault(owner => owner != identity.Owner) is { } otherOwner)
        {
            return Refusals.ForeignJournal(flags, identity, otherOwner);
        }

        var log = new LogOutline(identity.Start, journal.Summary, disk.Snapshot);
        var damage = FindDamage(journal, log) ?? FindLoss(journal, identity);

        // The files can look intact although the previous process found them unusable, for example as an old disk
        // image. It then left a file "joining" with a new directory ID. If the identity already has that ID, the
        // replacement has happened, and the file is only a leftover.
        if (disk.Joining is { IsOutdated: true } joining && joining.DirectoryId != identity.Owner.DirectoryId)
        {
            damage ??= "it is older than another member remembers";
        }

        if (damage is not null)
        {
            return Replace(identity, log, damage, disk, flags) ?? Refusals.Damaged(flags, damage, log);
        }

        var plan = new StartPlan(StartAction.Resume, identity, flags.PeerUrl) { Journal = journal.Summary };
        return Reconcile(plan, log, flags);
    }

    /// <summary>
    /// Builds the first configuration of a new cluster, and returns how the bootstrapping member enters it.
    /// </summary>
    public static JoinStep.Enter Bootstrap(StartPlan plan, JoinStep.Bootstrap bootstrap, Generation generation)
    {
        var listed = plan.Identity.Start.Configurations[^1].Configuration;
        var members = listed.Members.Select(member =>
            member with
            {
                Directory = bootstrap.Directories[member.Address],
            }
        );
        var first = new EffectiveConfiguration(
            (plan.Backup?.Slot ?? Slot.Zero).Next,
            new Configuration(listed.Version, listed.Alpha, members)
        );
        var self = plan.Identity.Owner.Self;
        return new JoinStep.Enter(new ClusterOutline(generation, self, new LogBase(Slot.Zero, default, [first])), self);
    }

    /// <summary>
    /// Completes the plan with the IDs and the configuration that the member has got from its cluster.
    /// </summary>
    public static StartPlan Enter(StartPlan plan, JoinStep.Enter enter)
    {
        var start = enter.Cluster.Start;
        return plan with
        {
            Identity = plan.Identity with
            {
                Owner = plan.Identity.Owner with { ClusterId = enter.Cluster.Id, Self = enter.Member },
                Start = plan.Backup is { } backup
                    ? start with
                    {
                        Through = backup.Slot,
                        Clock = new LogClock(backup.LogTime),
                    }
                    : start,
                Generation = enter.Cluster.Generation,
                IsBootstrappedByFlags = plan.MayBootstrapByFlags && enter.Member == plan.Identity.Owner.Self,
                JoinedAt = enter.Cluster.Newest.Version,
            },
        };
    }

    private static StartOutcome WithoutIdentity(DiskFacts disk, StartFlags flags)
    {
        var initialMember = flags.InitialMember;
        var log = new LogOutline(initialMember.Start, disk.Journal.Summary, disk.Snapshot);

        // Data without an identity file means that the file was lost, so the directory must not count as empty. A
        // snapshot beside a backup is the exception: a restore writes it before the identity file, and may have been
        // interrupted in between.
        var hasBackup = disk.Backup is not null || disk.BackupError is not null;
        if (disk.WasUsed || disk.Journal.Segments.Count > 0 || (disk.HasSnapshotFiles && !hasBackup))
        {
            var former = disk.Journal.Owners is [var owner] ? initialMember with { Owner = owner } : initialMember;
            return hasBackup
                ? Refusals.BackupInUsedDirectory(flags)
                : Replace(former, log, "its file 'identity' is missing or damaged", disk, flags)
                    ?? Refusals.IdentityLost(flags);
        }

        if (disk.Foreign != ForeignStore.None)
        {
            return Refusals.ForeignData(flags, disk.Foreign);
        }

        if (disk.BackupError is { } error)
        {
            return Refusals.BackupUnusable(flags, error);
        }

        if (disk.Backup is { } backup)
        {
            return Restore(backup, disk, flags);
        }

        if (disk.NestedStore is { } nested)
        {
            return Refusals.NestedStore(flags, nested);
        }

        if (flags.Joins && disk.BootstrapRequested)
        {
            return Refusals.BootstrapWhileJoining(flags);
        }

        // The flags allow a bootstrap only on an operator's request, and there is none, so this member may have lost
        // its disk. It waits even if the flags name no peer: members that were added to its cluster later still call
        // its address, and it can rejoin through them.
        var lacksRequest = !flags.Joins && !flags.AutoBootstrap && !disk.BootstrapRequested;

        // The directory is empty, but the database has a journal for this address. So the cluster exists, and the
        // directory is lost or not mounted. A bootstrap would create a second, empty cluster, so only join or refuse.
        if (disk.Rows is [var journal, ..])
        {
            var lost = Refusals.DirectoryLost(flags, journal);
            return flags.HasPeers || lacksRequest
                ? Join(bootstrapDigest: null, disk, flags) with
                {
                    LostDirectory = lost.Reason,
                }
                : lost;
        }

        if (lacksRequest)
        {
            return Join(bootstrapDigest: null, disk, flags) with { LacksBootstrapRequest = true };
        }

        // The member waits instead of refusing, because its cluster may have grown, and call it.
        if (disk.NearbyData is { } nearby)
        {
            return Join(bootstrapDigest: null, disk, flags) with { LostDirectory = Refusals.DataNearby(flags, nearby) };
        }

        if (!flags.Joins)
        {
            return Join(flags.BootstrapDigest, disk, flags) with { MayBootstrapByFlags = !disk.BootstrapRequested };
        }

        return flags.HasPeers ? Join(bootstrapDigest: null, disk, flags) : Refusals.NoPeerToJoin(flags);
    }

    /// <summary>Plans the bootstrap of a cluster from a backup.</summary>
    private static StartOutcome Restore(PendingRestore backup, DiskFacts disk, StartFlags flags)
    {
        var request = backup.Request;
        if (request.Refusal is { } reason)
        {
            return new StartRefusal(reason);
        }

        if (flags.Now > request.ExpiresAt)
        {
            return Refusals.Expired(flags, request);
        }

        var initialMember = flags.InitialMember;
        var listed = initialMember.Start.Configurations[^1].Configuration;
        if (request.RecoveredFrom is not null)
        {
            var peerUrl = flags.PeerUrlIsGiven ? flags.PeerUrl : request.PeerUrl ?? flags.PeerUrl;
            var self = new Member(initialMember.Owner.Self, MemberKind.Voter, peerUrl);
            var alone = LogBase.Initial(new Configuration(listed.Version, listed.Alpha, [self]));
            initialMember = initialMember with { Start = alone, Token = request.Token ?? initialMember.Token };
            flags = flags with { InitialMember = initialMember, PeerUrl = peerUrl };
        }
        else if (flags.JoinsByUrl || (flags.Joins && listed.Members.Length == 1))
        {
            return Refusals.RestoreWhileJoining(flags);
        }

        // Members bootstrap together only if this digest is equal. Include the backup's position and the options of the
        // restore, or members with different backups would form one cluster with different data.
        var revision = $"{backup.Revision}{(request.RevisionBump is null ? "+clock" : "")}";
        var replaced = string.Join(',', backup.Replaced?.Members ?? []);
        var bootstrapDigest = DeriveId(
            $"{flags.BootstrapDigest} {backup.Slot.Number} {revision} {backup.Term} {replaced}"
        );
        var plan = Join(bootstrapDigest, disk, flags) with { Backup = backup };
        return plan;
    }

    /// <summary>
    /// Resumes a start that was interrupted after writing the identity file but before the first journal write.
    /// </summary>
    private static StartOutcome Finish(DirectoryIdentity identity, DiskFacts disk, StartFlags flags)
    {
        if (disk.Journal.Owners is [var otherOwner, ..])
        {
            return Refusals.ForeignJournal(flags, identity, otherOwner);
        }

        var log = new LogOutline(identity.Start, null, disk.Snapshot);
        return log.LacksState
            ? Replace(identity, log, SnapshotsLost, disk, flags) ?? Refusals.Damaged(flags, SnapshotsLost, log)
            : Reconcile(new StartPlan(StartAction.Resume, identity, flags.PeerUrl), log, flags);
    }

    private static string? FindDamage(JournalContents journal, LogOutline log)
    {
        if (journal.Damage is not null)
        {
            return $"in its journal, {journal.Damage}";
        }

        if (journal.Owners.Count == 0)
        {
            return journal.Exists ? "the beginning of its journal is missing" : "its journal is missing";
        }

        if (log.LacksState)
        {
            return SnapshotsLost;
        }

        return log.MissingSlot is { } slot ? $"its journal lacks the chosen slot {slot.Number}" : null;
    }

    /// <summary>
    /// Checks an apparently intact journal against its recorded extent. Returns a description of any loss.
    /// </summary>
    /// <remarks>
    /// A journal that has lost its first or last file has no gap and no bad checksum. Only the extent in the identity
    /// file shows that votes are missing.
    /// </remarks>
    public static string? FindLoss(JournalContents journal, DirectoryIdentity identity)
    {
        var extent = identity.Extent;
        var first = journal.Summary.FirstWrite;
        var last = journal.Summary.LastWrite;
        if (last < extent.LastWrite)
        {
            return $"its journal lacks the records after {last}";
        }

        // Format 1 does not record which rows it has deleted from a database.
        if (first - 1 > extent.DeletedThrough && identity is not { IsFormat1: true, Storage: JournalKind.Sql })
        {
            return $"its journal lacks the records before {first}";
        }

        var isTruncated = journal.Segments.TryGetValue(extent.Segment, out var bytes) && bytes < extent.SegmentBytes;
        return isTruncated ? $"the last file of its journal has {bytes} of {extent.SegmentBytes} bytes" : null;
    }

    /// <summary>Plans the start of a directory that must join or bootstrap a cluster before it may vote.</summary>
    private static StartPlan Join(ulong? bootstrapDigest, DiskFacts disk, StartFlags flags)
    {
        var initialMember = flags.InitialMember;
        var stored = disk.Joining;

        // Reuse the directory ID of an interrupted join, because the cluster may have admitted that ID already. Take a
        // new one if the bootstrap flags have changed, or if the ID has an identity file or a journal in the database.
        // It may have voted then, and a disk image from the time of the join would return as that voter without its
        // votes.
        var isCurrent =
            stored?.BootstrapDigest == bootstrapDigest
            && stored?.DirectoryId != disk.Identity?.Owner.DirectoryId
            && disk.Rows.All(row => row.Owner?.DirectoryId != stored?.DirectoryId);
        var joining =
            isCurrent && stored is not null
                ? stored
                : new JoiningDirectory(initialMember.Owner.DirectoryId, bootstrapDigest);
        var member = initialMember.Owner with { DirectoryId = joining.DirectoryId };
        return new StartPlan(StartAction.Join, initialMember with { Owner = member }, flags.PeerUrl)
        {
            Joining = joining,
        };
    }

    /// <summary>
    /// Plans the start of a damaged directory as an empty one that bootstraps no cluster. Returns null if nothing names
    /// another member.
    /// </summary>
    private static StartOutcome? Replace(
        DirectoryIdentity former,
        LogOutline log,
        string damage,
        DiskFacts disk,
        StartFlags flags
    )
    {
        var members = log.LatestSeen;
        var self = members.Find(former.Owner.Self);
        var peers = members.Members.Where(member => member != self).ToList();

        // A crash may have interrupted an earlier replacement after it set the old files aside, and the member list
        // with them. The file "joining" shows that there are peers, so wait for their calls instead of refusing.
        var hasBegun = disk.Joining is { BootstrapDigest: null };
        if (peers.Count == 0 && !flags.HasPeers && !hasBegun)
        {
            return null;
        }

        var plan = Join(bootstrapDigest: null, disk, flags);
        return plan with
        {
            Identity = plan.Identity with { Token = former.Token, InitialCluster = former.InitialCluster },
            PeerUrl = flags.PeerUrlIsGiven ? flags.PeerUrl : self?.Address ?? flags.PeerUrl,
            Damage = damage,
            ListsPeers = true,
            FormerPeers = [.. peers.Select(peer => peer.Address)],
        };
    }

    /// <summary>
    /// Checks that an existing member can run, and resolves conflicts between the flags and the directory.
    /// </summary>
    private static StartOutcome Reconcile(StartPlan plan, LogOutline log, StartFlags flags)
    {
        var identity = plan.Identity;
        var isAlone = log.Members.MemberIds.All(id => id == identity.Owner.Self);
        var address = log.Members.Find(identity.Owner.Self)?.Address ?? flags.PeerUrl;
        plan = plan with { ListsPeers = !isAlone || log.LatestSeen.Members.Length > 1 };
        if (address == flags.PeerUrl)
        {
            var initialMember = flags.InitialMember;
            var flagsDiffer =
                initialMember.Token != identity.Token
                || (
                    !log.MembersMayHaveChanged
                    && !flags.MembersMoved
                    && !initialMember.InitialCluster.Values.SequenceEqual(identity.InitialCluster.Values)
                );
            return plan with
            {
                Identity = identity with { Name = initialMember.Name },
                Warning = flagsDiffer
                    ? $"{flags.Names.Of("initial-cluster")} and {flags.Names.Of("initial-cluster-token")} apply only "
                        + "at the first start"
                    : null,
            };
        }

        if (identity.Name != flags.InitialMember.Name)
        {
            return Refusals.OtherMember(flags, identity, address);
        }

        if (!isAlone && !flags.PeerUrlIsGiven)
        {
            return plan with { PeerUrl = address, Warning = $"the peer URL stays {address}" };
        }

        if (flags.MembersMoved)
        {
            return plan;
        }

        // The flags give another address than the member list. Either the member has moved, or somebody has started a
        // copy of a running member's directory, and two processes would vote under one ID. So start only if there is no
        // other member, if the operator has set --initial-cluster-state existing as in etcd's procedure for a move, or
        // if the journal holds a change to the new address.
        var mayHaveMoved = isAlone || flags.IsMarkedExisting || log.MayList(identity.Owner.Self, flags.PeerUrl);
        var moved = plan with
        {
            Warning = $"the member list here has {address}, not {flags.PeerUrl}; 'paxosctl member update' changes it",
        };
        if (mayHaveMoved)
        {
            return moved;
        }

        return Refusals.OtherMember(flags, identity, address);
    }

    private static ulong DeriveId(FormattableString source)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(FormattableString.Invariant(source)));
        return (BinaryPrimitives.ReadUInt64BigEndian(hash) & long.MaxValue) | 1;
    }
}
