using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;

namespace PaxosStore.Node.Facts;

/// <summary>
/// The writers of all <see cref="MemberFacts"/>. Only the code that puts a member together has this object, and it
/// hands each writer to the one owner that is named here.
/// </summary>
/// <param name="identity">The provisional identity.</param>
/// <param name="members">The provisional members.</param>
/// <param name="changes">Hears of each change.</param>
internal sealed class FactWriters(MemberIdentity identity, Configuration members, FactChanges changes)
{
    public FactChanges Changes { get; } = changes;

    /// <summary>For <c>ProposerActor</c>.</summary>
    public FactWriter<LeaderFacts> Leadership { get; } = new(new(), changes);

    /// <summary>For <c>AcceptorActor</c>.</summary>
    public FactWriter<AcceptorFacts> Acceptor { get; } = new(new(), changes);

    /// <summary>For <c>LearnerActor</c>.</summary>
    public FactWriter<LearnerFacts> Learner { get; } = new(new(default, Task.CompletedTask), changes);

    /// <summary>For <c>LogApplier</c>.</summary>
    public FactWriter<AppliedState> Applied { get; } =
        new(new(new KvStateMachine().View, [new(Slot.Zero.Next, members)]), changes);

    /// <summary>For <c>LogApplier</c>.</summary>
    public ApplyWatchdog Watchdog { get; } = new();

    /// <summary>For <c>KvFacadeActor</c>.</summary>
    public FactWriter<ImmutableDictionary<MemberId, TimeSpan>> RejectedHandOvers { get; } = new([], changes);

    /// <summary>For <c>KvFacadeActor</c>.</summary>
    public FactWriter<ServiceFacts> Service { get; } = new(new(), changes);

    /// <summary>For <c>RepairWorker</c>.</summary>
    public FactWriter<int> PendingRepairs { get; } = new(0, changes);

    /// <summary>For <c>MemberMonitor</c>.</summary>
    public FactWriter<LifeFacts> Life { get; } = new(new(), changes);

    /// <summary>For <c>MemberStart</c>.</summary>
    public FactWriter<IdentityFacts> Identity { get; } = new(new(identity), changes);

    /// <summary>For <c>JoinActor</c>.</summary>
    public FactWriter<string?> JoinProgress { get; } = new(null, changes);

    /// <summary>For <c>StatusActor</c>.</summary>
    public FactWriter<ImmutableDictionary<MemberId, PeerFacts>> Peers { get; } = new([], changes);

    /// <summary>For <c>SplitBrainGuard</c>.</summary>
    public FactWriter<FencingFacts> Fencing { get; } = new(new([], []), changes);

    /// <summary>For <c>PaxosKvStore</c>.</summary>
    public FactWriter<bool> HasCaughtUp { get; } = new(false, changes);

    /// <summary>For <c>LostFileMonitor</c>.</summary>
    public FactWriter<LostFiles?> LostFiles { get; } = new(null, changes);

    /// <summary>For <c>DatabaseMonitor</c>.</summary>
    public FactWriter<DatabaseStatus> Database { get; } = new(new(), changes);

    /// <summary>For <c>AuthOffRequest</c>.</summary>
    public FactWriter<bool> RequestsAuthOff { get; } = new(false, changes);

    /// <summary>For <c>PaxosMember</c>.</summary>
    public FactWriter<bool> HasStarted { get; } = new(false, changes);

    /// <summary>For <c>PaxosMember</c>.</summary>
    public FactWriter<bool> IsStopping { get; } = new(false, changes);
}
