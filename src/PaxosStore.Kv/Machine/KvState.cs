using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Machine;

/// <summary>The mutable replicated state, which only the apply thread accesses.</summary>
/// <param name="endLease">Ends a lease according to its <see cref="LeaseEnding"/>.</param>
internal sealed class KvState(Action<KvState, KeyLease> endLease)
{
    /// <summary>The value of <see cref="CommandInBatch"/> during lease expiry.</summary>
    public const int NoCommand = -1;

    public MvccStore Store { get; private set; } = new();

    public ClientSessions Sessions { get; } = new();

    public RetryClients RetryClients { get; } = new();

    public ImmutableSortedDictionary<ulong, MemberAttributes> Members { get; set; } =
        ImmutableSortedDictionary<ulong, MemberAttributes>.Empty;

    /// <summary>The alarms that commands have raised, by member and kind.</summary>
    public ImmutableSortedSet<AlarmInfo> Alarms { get; set; } = Alarm.Empty;

    /// <summary>The raised alarms, and <see cref="QuotaAlarm"/> while the store is full.</summary>
    public ImmutableSortedSet<AlarmInfo> ActiveAlarms => Cluster.IsFull ? Alarms.Add(QuotaAlarm) : Alarms;

    public AlarmInfo QuotaAlarm =>
        new(Cluster.LacksMemory ? Cluster.Settings.MemoryMember : Cluster.Settings.QuotaMember, AlarmKind.NoSpace);

    public ClusterMetadata Cluster { get; set; } = ClusterMetadata.Initial;

    /// <inheritdoc cref="ClusterMetadata.Rules"/>
    public LevelRules Rules => Cluster.Rules;

    /// <summary>The work budget of the current command. Lease expiry ignores it.</summary>
    public WorkBudget Budget { get; } = new();

    /// <summary>The budget of the current batch.</summary>
    public BatchBudget BatchBudget => field ??= new BatchBudget(this);

    /// <summary>
    /// Counts visited records and written bytes. The total depends on when this member loaded the state, so a command
    /// may only use the difference between two readings.
    /// </summary>
    public long Work => Budget.Total + Store.Work + Auth.Work;

    public Quota Quota => new(this);

    /// <summary>Users, roles and tokens.</summary>
    public AuthState Auth { get; set; } = AuthState.Initial;

    /// <summary>The compacted history, or null. It is local, and no command uses it.</summary>
    public IHistorySource? HistorySource { get; set; }

    /// <summary>The restore that is being received, or null.</summary>
    public StagedRestore? Restore { get; set; }

    /// <summary>
    /// Has read all pieces of <see cref="Restore"/>, from which it is derived. It is null after a snapshot was loaded.
    /// </summary>
    public IRestoreLoader? RestoreLoader { get; set; }

    /// <summary>Whether expiry and compaction are suspended, because the data must stay as it is.</summary>
    public bool IsFrozen => Cluster.IsSuspended || Alarms.IsActive(AlarmKind.Corrupt);

    public ulong Term { get; set; }

    public long Slot { get; set; }

    public TimeSpan LogTime { get; set; }

    /// <summary>
    /// The index of the current command in its batch. Generated IDs depend on it and snapshots omit it, so each batch
    /// must set it before generating an ID.
    /// </summary>
    public int CommandInBatch { get; set; }

    /// <summary>The permissions of a caller in this state.</summary>
    public Authorizer AuthorizerFor(Caller? caller) => new(Auth, Store.Leases.Table, caller);

    /// <summary>Validates a command, and applies it if it is allowed.</summary>
    public KvResult Run(KvCommand command)
    {
        Budget.Record(Costs.UnitsPerCommand);
        var revision = Store.Revision;
        var error = command.Validate(this);
        var result = error == KvErrorCode.None ? Apply(command) : new RefusedResult(error);
        Quota.Reevaluate();
        if (Store.Revision - revision >= RevisionClock.MinSkip)
        {
            RecordClockLead();
        }

        // A result that already has a revision keeps it. For example, a retried write gets its cached result, which
        // must report the revision of the original write.
        return result.Revision > 0 ? result : result with { Revision = Store.Revision, Term = Term };
    }

    /// <summary>Generates an unused positive lease ID from the incarnation and the position in the log.</summary>
    /// <param name="attempt">A value that differs for each ID that one command generates.</param>
    public long GenerateLeaseId(int attempt = 0)
    {
        var seed =
            Cluster.Incarnation ^ ((ulong)Slot << 20) ^ (uint)CommandInBatch ^ ulong.RotateLeft((uint)attempt, 50);
        for (; ; seed += BitMixer.GoldenRatio)
        {
            var id = (long)(BitMixer.Mix(seed) & long.MaxValue);
            if (id != 0 && !Store.Leases.Contains(id))
            {
                return id;
            }
        }
    }

    /// <summary>Expires a lease, and applies all resulting changes in one revision.</summary>
    public void EndLease(long id) => endLease(this, Store.Leases.Table[id]);

    public KvView TakeView() => new(this);

    /// <summary>
    /// Starts the incarnation with the first client session, which precedes the first write. A restored store moves to
    /// the leader's clock: two restores of one backup would otherwise issue the same revisions and fencing tokens.
    /// </summary>
    public void BeginIncarnation(ulong clientId)
    {
        if (Cluster.Incarnation != 0)
        {
            return;
        }

        if (Cluster.AwaitsRevisionJump)
        {
            JumpToClock();
        }

        // The incarnation must be random, so that two clusters do not generate the same lease IDs. The state machine is
        // deterministic, so it borrows the randomness of the session ID, which a member has drawn.
        Cluster = Cluster with { Incarnation = BitMixer.Mix(clientId) | 1, AwaitsRevisionJump = false };
        RecordClockLead();
    }

    /// <summary>Drops the unfinished restore, if there is one.</summary>
    public void DropRestore()
    {
        RestoreLoader?.Dispose();
        RestoreLoader = null;
        Restore = null;
    }

    /// <summary>
    /// Takes the keys, leases, users and roles of a restored state. The members, their settings and alarms, and the
    /// results that clients may ask for again belong to the cluster, and stay. This is the effect of a migration, and
    /// of a restore in a log of feature level 1.
    /// </summary>
    public void ReplaceData(KvState restored, RestoreOffer offer)
    {
        var replaced = Store;
        Store = restored.Store;
        Store.Succeed(replaced);
        Store.Leases.Restart(LogTime);
        Budget.Record(Store.Leases.Table.Count);
        Cluster = Cluster.AfterRestore(offer, restored.Cluster.MigratedFrom) with
        {
            HistoryStart = Math.Max(0, Store.CompactRevision),
            ClockLead = Math.Max(Cluster.ClockLead, restored.Cluster.ClockLead),
        };
        if (offer.IsMigration)
        {
            Auth = restored.Auth with { Work = Auth.Work };
            return;
        }

        // A backup whose revision is ahead of this cluster's comes from another cluster. That cluster may have issued
        // more revisions after the backup, so jump to a clock-based revision to avoid reusing them.
        var isForeign = Store.CompactRevision - RestoreOptions.ForRunningCluster.RevisionBump > replaced.Revision;

        // Skip two revisions past the replaced data. A watcher that has seen revision R resumes at R + 1, and a watch
        // may start at the compact revision. With a skip of one, it would resume and never notice the restore. With
        // two, it gets "compacted" and reads again.
        Auth = restored.Auth.Succeed(Auth);
        Skip(Math.Max(0, replaced.Revision - Store.Revision) + 2);
        if (isForeign)
        {
            JumpToClock();
        }
    }

    /// <summary>
    /// Moves a restored state to the time and the cluster of the state that it will replace, and past its revisions. A
    /// state from another cluster also jumps to the clock, because that cluster has counted on after its backup.
    /// </summary>
    public void BeginToSucceed(KvState present, RestoreOffer offer)
    {
        var isForeign = Cluster.AwaitsRevisionJump;
        (Term, Slot, LogTime, CommandInBatch) = (present.Term, present.Slot, present.LogTime, present.CommandInBatch);
        Store.Succeed(present.Store);
        Store.Leases.Restart(LogTime);
        Budget.Record(Store.Leases.Table.Count);
        Cluster = present.Cluster.AfterRestore(offer, migratedFrom: 0) with
        {
            ClockLead = Math.Max(present.Cluster.ClockLead, Cluster.ClockLead),
        };
        Skip(Math.Max(0, present.Store.Revision - Store.Revision) + 1);
        if (isForeign)
        {
            JumpToClock();
        }
    }

    /// <summary>Takes the data of a state that <see cref="BeginToSucceed"/> has prepared.</summary>
    public void TakeData(KvState next) => (Store, Auth, Cluster) = (next.Store, next.Auth, next.Cluster);

    /// <summary>Skips revisions and drops the history, so that all clients read again.</summary>
    public void Skip(long revisions)
    {
        Store.CompactAll(revisions);
        Cluster = Cluster with { IndexFloor = Store.Revision, HistoryStart = Store.CompactRevision };
    }

    /// <summary>
    /// Converts this state to the initial state of a new cluster. Keeps users and roles, but drops tokens.
    /// </summary>
    public KvState Renew(RestoreOptions options)
    {
        var bump = options.GetBump(Store.Revision);
        if (bump > 0)
        {
            Store.CompactAll(bump);
        }

        if (options.Source != RestoreSource.OwnBackup)
        {
            Store.Leases.Restart(LogTime);
        }

        var keepsSignedTokens = bump == 0 && Auth.Enabled;
        return new KvState(endLease)
        {
            Store = Store,
            Cluster = Cluster.ForNewCluster() with
            {
                MigratedFrom = keepsSignedTokens ? Cluster.LastIncarnation : 0,
                AwaitsRevisionJump = options.RevisionBump is null,
                FormerMembers = options.FormerMembers,
                IndexFloor = bump > 0 ? Store.Revision : 0,
                HistoryStart = Math.Max(0, Store.CompactRevision),
            },
            Auth = Auth.WithoutTokens(),
            Term = Term,
            Slot = options.Slot ?? Slot,
            LogTime = LogTime,
        };
    }

    private void JumpToClock() => Skip(RevisionClock.GetJump(Store.Revision, Cluster.ClockLead, Store.WallClockUnixMs));

    private void RecordClockLead()
    {
        var lead = RevisionClock.GetLead(Store.Revision, Store.WallClockUnixMs);
        Cluster = Cluster with { ClockLead = Math.Max(Cluster.ClockLead, lead) };
    }

    private KvResult Apply(KvCommand command)
    {
        if (command.QuotaRule == QuotaRule.Exempt)
        {
            Budget.Reset(maxWrittenBytes: long.MaxValue);
            return command.Apply(this);
        }

        try
        {
            return ApplyWithinQuota(command);
        }
        finally
        {
            Budget.EndCommand();
            Store.EndCommand();
        }
    }

    /// <summary>Applies a command, measures what it has written, and rolls it back if that is too much.</summary>
    private KvResult ApplyWithinQuota(KvCommand command)
    {
        var limitBytes = Quota.WriteLimitBytes;
        var before = new Savepoint(Store.Save(limitBytes), Auth, Cluster, Members, Alarms);
        var usage = Quota.Usage;
        var usesLeaseSpace = command.UsesLeaseSpace(this);
        Budget.Reset(limitBytes);
        KvResult result;
        try
        {
            result = command.Apply(this);
        }
        catch (WriteLimitException)
        {
            RollBack(before);
            return new RefusedResult(KvErrorCode.TooCostly);
        }

        var addedLeases = Math.Max(0, Store.Leases.Table.Count - before.Store.Leases.Table.Count);
        var writtenBytes =
            Store.PutBytes + ((long)addedLeases * Costs.LeaseBytes) + Math.Max(0, Auth.Bytes - before.Auth.Bytes);
        if (writtenBytes > limitBytes)
        {
            RollBack(before);
            return new RefusedResult(KvErrorCode.TooCostly);
        }

        var growth = Quota.Usage.Since(usage, Store.Added);
        var error = writtenBytes == 0 ? KvErrorCode.None : Quota.Check(command, growth, usesLeaseSpace);
        if (error == KvErrorCode.None)
        {
            return result;
        }

        RollBack(before);
        if (error is KvErrorCode.NoSpace or KvErrorCode.NoMemory)
        {
            Quota.OnRefused(growth);
        }

        return new RefusedResult(error);
    }

    private void RollBack(in Savepoint saved)
    {
        Store.RollBack(saved.Store);
        Budget.Record(Auth.Work - saved.Auth.Work);
        Auth = saved.Auth;
        Cluster = saved.Cluster;
        Members = saved.Members;
        Alarms = saved.Alarms;
    }

    private readonly record struct Savepoint(
        MvccStore.Savepoint Store,
        AuthState Auth,
        ClusterMetadata Cluster,
        ImmutableSortedDictionary<ulong, MemberAttributes> Members,
        ImmutableSortedSet<AlarmInfo> Alarms
    );
}
