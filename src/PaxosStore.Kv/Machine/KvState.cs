using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>Everything that the log has decided, as the applier changes it.</summary>
/// <param name="endLease">Ends a lease according to its <see cref="LeaseEnding"/>.</param>
internal sealed class KvState(Action<KvState, KeyLease> endLease)
{
    /// <summary>Value of <see cref="CommandInBatch"/> while leases end.</summary>
    public const int NoCommand = -1;

    public MvccStore Store { get; private init; } = new();

    public ClientSessions Sessions { get; } = new();

    public ImmutableSortedDictionary<ulong, MemberAttributes> Members { get; set; } =
        ImmutableSortedDictionary<ulong, MemberAttributes>.Empty;

    /// <summary>The alarms that commands have raised, by member and kind.</summary>
    public ImmutableSortedSet<AlarmInfo> Alarms { get; set; } = Alarm.NoneUp;

    /// <summary>The raised alarms, and <see cref="QuotaAlarm"/> while the store is full.</summary>
    public ImmutableSortedSet<AlarmInfo> ActiveAlarms => Cluster.IsFull ? Alarms.Add(QuotaAlarm) : Alarms;

    public AlarmInfo QuotaAlarm => new(Cluster.Settings.QuotaMember, AlarmKind.NoSpace);

    public ClusterMetadata Cluster { get; set; } = ClusterMetadata.Initial;

    /// <summary>The work of the command being applied. Ending a lease never checks it.</summary>
    public WorkBudget Budget { get; } = new();

    public Quota Quota => new(this);

    /// <summary>Users, roles and tokens.</summary>
    public AuthState Auth { get; set; } = AuthState.Initial;

    public ulong Term { get; set; }

    public long Slot { get; set; }

    public TimeSpan LogTime { get; set; }

    /// <summary>
    /// Index in its batch of the command being applied. Drawn ids depend on it and snapshots do not hold it, so each
    /// batch sets it before it draws an id.
    /// </summary>
    public int CommandInBatch { get; set; }

    /// <summary>The permissions of a caller in this state.</summary>
    public Authorisation Authorise(Caller? caller) => new(Auth, Store.Leases.Table, caller);

    /// <summary>Runs a command, or refuses it.</summary>
    public KvResult Run(KvCommand command)
    {
        Budget.Reset();
        var refusal = command.Refusal(this);
        var result = refusal == KvErrorCode.None ? command.Apply(this) : new RefusedResult(refusal);
        Quota.Reevaluate();
        return result with { Revision = Store.Revision, Term = Term };
    }

    /// <summary>A free positive id for a lease, spread over the whole space but decided by the log alone.</summary>
    /// <param name="attempt">Different for each that the same command asks for.</param>
    public long DrawLeaseId(int attempt = 0)
    {
        var seed = ((ulong)Slot << 20) ^ (uint)CommandInBatch ^ ulong.RotateLeft((uint)attempt, 50);
        for (; ; seed += BitMixer.GoldenRatio)
        {
            var id = (long)(BitMixer.Mix(seed) & long.MaxValue);
            if (id != 0 && !Store.Leases.Contains(id))
            {
                return id;
            }
        }
    }

    /// <summary>Ends a lease. All that follows from it happens in one revision.</summary>
    public void EndLease(long id) => endLease(this, Store.Leases.Table[id]);

    public KvView TakeView() => new(this);

    /// <summary>Makes this state the first one of a new cluster. Users and roles stay, tokens do not.</summary>
    public KvState Renew(RestoreOptions options)
    {
        if (options.RevisionJump > 0)
        {
            Store.CompactAll(options.RevisionJump);
        }

        Store.Leases.Restart(LogTime);
        return new KvState(endLease)
        {
            Store = Store,
            Cluster = Cluster.ForNewCluster(),
            Auth = Auth.With(AuthTokens.None),
            Term = Term,
            Slot = options.Slot ?? Slot,
            LogTime = LogTime,
        };
    }
}
