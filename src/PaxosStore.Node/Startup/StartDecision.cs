using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Node.Joining;
using PaxosStore.Node.Journal;

namespace PaxosStore.Node.Startup;

/// <summary>Decides how a node starts. The decision is a pure function without I/O or randomness.</summary>
internal static class StartDecision
{
    // Large enough that no membership change from the old cluster can pass as the next version.
    private const int RecoveredVersionJump = 1_000;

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

        if (identity is null)
        {
            return WithoutIdentity(disk, flags);
        }

        if (identity.Storage != flags.Founder.Storage)
        {
            return Refusals.OtherStorage(flags, identity);
        }

        var journal = disk.Journal;
        var isUnfinished = !identity.HasJournal && !journal.Owners.Contains(identity.Node);
        if (isUnfinished)
        {
            return Finish(identity, disk, flags);
        }

        if (disk.Backup is not null || disk.BackupError is not null)
        {
            return Refusals.BackupInUsedDirectory(flags);
        }

        if (!journal.Exists)
        {
            return Refusals.JournalMissing(flags, identity);
        }

        if (journal.Owners.FirstOrDefault(owner => owner != identity.Node) is { } otherOwner)
        {
            return Refusals.ForeignJournal(flags, identity, otherOwner);
        }

        var log = new LogOutline(identity.Start, journal.Records, disk.Snapshot);
        var damage = FindDamage(journal, log) ?? FindLoss(journal, identity);
        if (disk.RecoverRequested)
        {
            return Recover(identity.Node, log, damage, disk, flags);
        }

        if (damage is not null)
        {
            return Repair(identity, log, damage, disk, flags);
        }

        var plan = new StartPlan(StartAction.Resume, identity, flags.PeerUrl)
        {
            Journal = journal.Writes,
            HasUnreadableTail = journal.HasUnreadableTail,
        };
        return Reconcile(plan, log, flags);
    }

    /// <summary>Completes the plan of a node without data that has got a place in a running cluster.</summary>
    public static StartPlan Join(StartPlan plan, JoinStep.Enter place, ulong journalId) =>
        plan with
        {
            Action = StartAction.Join,
            Identity = plan.Identity with
            {
                Node = plan.Identity.Node with
                {
                    ClusterId = place.Cluster.Id,
                    Self = place.Member,
                    JournalId = journalId,
                },
                Start = place.Cluster.Start,
                JoinedAt = place.Cluster.Newest.Version,
            },
        };

    private static StartOutcome WithoutIdentity(DiskFacts disk, StartFlags flags)
    {
        var founder = flags.Founder;
        if (disk.RecoverRequested)
        {
            if (disk.Journal.Owners is not [var owner])
            {
                return Refusals.CannotRecover(flags, "it holds no journal that belongs to exactly one member");
            }

            var log = new LogOutline(founder.Start, disk.Journal.Records, disk.Snapshot);
            return Recover(owner, log, FindDamage(disk.Journal, log), disk, flags);
        }

        if (disk.WasUsed || disk.Journal.Segments.Count > 0)
        {
            return Refusals.IdentityLost(flags);
        }

        if (disk.Foreign != ForeignStore.None)
        {
            return Refusals.ForeignData(flags, disk.Foreign);
        }

        if (disk.BackupError is { } error)
        {
            return Refusals.BackupUnusable(flags, error);
        }

        // An interrupted import may have left its snapshot.
        if (disk.Backup is { } backup)
        {
            var isAlone = founder.Start.Configurations[^1].Configuration.Members.Length == 1;
            return flags.Joins && isAlone ? Refusals.RestoreWhileJoining(flags) : Import(backup, disk, flags);
        }

        if (disk.HasSnapshotFiles)
        {
            return Refusals.IdentityLost(flags);
        }

        if (disk.NestedStore is { } nested)
        {
            return Refusals.NestedStore(flags, nested);
        }

        // A journal in the database proves that this node's cluster has been founded.
        if (!flags.Joins && !disk.Journal.Exists)
        {
            return new StartPlan(StartAction.Found, founder, flags.PeerUrl);
        }

        if (flags.HasPeers)
        {
            return new StartPlan(StartAction.Join, founder, flags.PeerUrl);
        }

        return flags.Joins ? Refusals.NoPeerToJoin : Refusals.DatabaseInUse(flags);
    }

    /// <summary>
    /// Resumes a start that was interrupted after writing the identity file but before the first journal write.
    /// </summary>
    private static StartOutcome Finish(DirectoryIdentity identity, DiskFacts disk, StartFlags flags)
    {
        var replacesJournal = identity.Node.HasLostRecords || identity.Recovered;
        if (!replacesJournal && disk.Journal.Owners is [var otherOwner, ..])
        {
            return Refusals.ForeignJournal(flags, identity, otherOwner);
        }

        if (disk.RecoverRequested && !identity.Recovered)
        {
            return Refusals.CannotRecover(flags, "it holds no journal");
        }

        var action = identity.Node.HasLostRecords ? StartAction.Repair : StartAction.Resume;
        var log = new LogOutline(identity.Start, [], disk.Snapshot);
        return Reconcile(new StartPlan(action, identity, flags.PeerUrl), log, flags);
    }

    private static string? FindDamage(JournalContents journal, LogOutline log)
    {
        if (journal.Damage is not null)
        {
            return journal.Damage;
        }

        if (journal.Owners.Count == 0)
        {
            return "its beginning is missing";
        }

        return log.FindMissingSlot() is { } slot ? $"the chosen slot {slot.Number} is missing" : null;
    }

    /// <summary>
    /// Checks an apparently intact journal against its recorded extent. Returns a description of any loss.
    /// </summary>
    public static string? FindLoss(JournalContents journal, DirectoryIdentity identity)
    {
        var extent = identity.Extent;
        var first = journal.Writes[0].Number;
        var last = journal.Writes[^1].Number;
        if (last < extent.LastWrite)
        {
            return $"the records after {last} are missing";
        }

        if (identity.Storage == JournalKind.Sql)
        {
            return null;
        }

        if (first - 1 > extent.DeletedThrough)
        {
            return $"the records before {first} are missing";
        }

        var isTruncated = journal.Segments.TryGetValue(extent.Segment, out var bytes) && bytes < extent.SegmentBytes;
        return isTruncated ? $"its last file has {bytes} of {extent.SegmentBytes} bytes" : null;
    }

    private static StartOutcome Repair(
        DirectoryIdentity identity,
        LogOutline log,
        string damage,
        DiskFacts disk,
        StartFlags flags
    )
    {
        if (identity.Storage == JournalKind.Sql)
        {
            return Refusals.DatabaseDamaged(flags, damage);
        }

        // The new journal starts with the configuration at its base, so that configuration also needs another voter.
        var firstMembers = (disk.Snapshot ?? log.Base).Configurations[^1].Configuration;
        if (!HasOtherVoter(log.Members) || !HasOtherVoter(firstMembers))
        {
            return Refusals.JournalDamaged(flags, damage);
        }

        var repairing = identity with
        {
            Node = identity.Node with { HasLostRecords = true, JournalId = flags.RandomId },
            Start = new LogBase(Slot.Zero, default, log.Base.Configurations),
            Extent = default,
            Recovered = false,
        };
        var plan = new StartPlan(StartAction.Repair, repairing, flags.PeerUrl)
        {
            Damage = damage,
            SalvagedMembers = log.Members,
        };
        return Reconcile(plan, log, flags);

        bool HasOtherVoter(Configuration members) => members.Voters.Any(voter => voter != identity.Node.Self);
    }

    /// <summary>
    /// Checks that an existing member can run, and resolves conflicts between the flags and the directory.
    /// </summary>
    private static StartOutcome Reconcile(StartPlan plan, LogOutline log, StartFlags flags)
    {
        var identity = plan.Identity;
        var isAlone = log.Members.Nodes.All(node => node == identity.Node.Self);
        if (log.LacksState && isAlone)
        {
            return Refusals.SnapshotsLost(flags);
        }

        var address = log.Members.Find(identity.Node.Self)?.Address ?? flags.PeerUrl;
        if (address == flags.PeerUrl)
        {
            var founder = flags.Founder;
            var flagsDiffer =
                founder.Token != identity.Token
                || (
                    !log.MembersMayHaveChanged
                    && !flags.MembersMoved
                    && !founder.InitialCluster.Values.SequenceEqual(identity.InitialCluster.Values)
                );
            return plan with
            {
                Identity = identity with { Name = founder.Name },
                Warning = flagsDiffer
                    ? "--initial-cluster and --initial-cluster-token apply only at the first start"
                    : null,
            };
        }

        if (identity.Name != flags.Founder.Name)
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

        // A member that was moved while it was down knows its new address only from the flags. Without a sign of that,
        // the directory may be a copy of one that is in use.
        var mayHaveMoved = isAlone || flags.IsMarkedExisting || log.MayList(identity.Node.Self, flags.PeerUrl);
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

    private static StartPlan Import(BackupPosition backup, DiskFacts disk, StartFlags flags)
    {
        // Members that restore the same backup with the same flags must derive the same cluster ID independently.
        var founder = flags.Founder;
        var clusterId = DeriveId($"{founder.Node.ClusterId} {backup.Slot.Number} {backup.Revision} {backup.Term}");
        var members = founder.Start.Configurations[^1].Configuration;

        // A node that loses its directory can find its old SQL journal only if that journal has the founder's journal
        // ID.
        var journalId = disk.Journal.Exists ? flags.RandomId : founder.Node.JournalId;
        var identity = founder with
        {
            Node = founder.Node with { ClusterId = clusterId, JournalId = journalId },
            Start = new LogBase(
                backup.Slot,
                new LogClock(backup.LogTime),
                [new EffectiveConfiguration(backup.Slot.Next, members)]
            ),
        };
        return new StartPlan(StartAction.Import, identity, flags.PeerUrl);
    }

    private static StartOutcome Recover(
        NodeIdentity old,
        LogOutline log,
        string? damage,
        DiskFacts disk,
        StartFlags flags
    )
    {
        if (damage is not null)
        {
            return Refusals.CannotRecover(flags, $"its journal is damaged ({damage})");
        }

        if (log.LacksState)
        {
            return Refusals.CannotRecover(flags, "its snapshots are damaged or missing");
        }

        if (old.HasLostRecords && !log.IsAdmitted)
        {
            return Refusals.CannotRecover(flags, "its repair is not complete");
        }

        var through = disk.Snapshot?.Through ?? Slot.Zero;
        var logTime = disk.Snapshot?.Clock.Time ?? TimeSpan.Zero;
        foreach (var batch in log.Batches())
        {
            through = new Slot(batch.Slot);
            logTime = batch.LogTime;
        }

        if (through == Slot.Zero)
        {
            return Refusals.CannotRecover(flags, "it has never received the cluster's data");
        }

        // Use a new slot, so that the new snapshot does not overwrite an old one.
        through = through.Next;
        var self = new Member(new NodeId(DeriveId($"member {flags.RandomId}")), MemberKind.Voter, flags.PeerUrl);
        var alone = new Configuration(log.Members.Version + RecoveredVersionJump, Configuration.DefaultAlpha, [self]);
        var founder = flags.Founder;
        var clusterId = DeriveId($"cluster {flags.RandomId}");
        var identity = founder with
        {
            Node = founder.Node with { ClusterId = clusterId, Self = self.Id, JournalId = flags.RandomId },
            Start = new LogBase(through, new LogClock(logTime), [new EffectiveConfiguration(through.Next, alone)]),
            FeatureLevel = (disk.Identity ?? founder).FeatureLevel,
            Recovered = true,
        };
        return new StartPlan(StartAction.Recover, identity, flags.PeerUrl);
    }

    private static ulong DeriveId(FormattableString source)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(FormattableString.Invariant(source)));
        return (BinaryPrimitives.ReadUInt64BigEndian(hash) & long.MaxValue) | 1;
    }
}
