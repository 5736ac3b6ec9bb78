using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using System.Runtime.InteropServices;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Runtime;

/// <summary>Holds the state shared by a member's actors: its identity, clock, membership and facts.</summary>
internal sealed class MemberContext
{
    private readonly TimeProvider _time;
    private readonly long _start;
    private MemberIdentity _identity;
    private volatile EffectiveConfiguration[] _configurations;

    /// <summary>
    /// Creates a context with a provisional identity from the settings. Startup replaces the identity.
    /// </summary>
    public MemberContext(MemberSettings settings, TimeProvider time, IMeterFactory? meters = null)
    {
        Metrics = new MemberMetrics(meters);
        Settings = settings;
        _time = time;
        _start = time.GetTimestamp();
        _identity = new MemberIdentity(
            ClusterId: 0,
            new MemberId(settings.InitialMemberId),
            MemberIdentity.CreateRandomId()
        );
        _configurations = [new EffectiveConfiguration(Slot.Zero.Next, MemberIdentity.FirstConfiguration(settings))];
        Routes = new Routes(this);
        Facts = new Published<MemberFacts>(new MemberFacts(), time);
        Applied = new Published<AppliedState>(new AppliedState(new KvStateMachine().View, TimeSpan.Zero, 0), time);
    }

    public MemberSettings Settings { get; }

    public MemberMetrics Metrics { get; }

    public Routes Routes { get; }

    public Published<MemberFacts> Facts { get; }

    public Published<AppliedState> Applied { get; }

    /// <summary>The applied state, even if it is incomplete. It must not reach a client.</summary>
    public KvView View => Applied.Value.View;

    public bool IsLeader => Facts.Value.Leader == Self.Value;

    public ApplyWatchdog Watchdog { get; } = new();

    public MemberChanges MemberChanges { get; } = new();

    public MemberIdentity Identity => Volatile.Read(ref _identity);

    public MemberId Self => Identity.Self;

    public ulong ClusterId => Identity.ClusterId;

    /// <summary>The cluster, or null until the identity file names it. Startup sets it before any role runs.</summary>
    public Generation? Generation => Facts.Value.Generation;

    /// <summary>The changes of snapshot files that were in progress when the learner stopped.</summary>
    public Task SnapshotWork { get; set; } = Task.CompletedTask;

    /// <summary>The configurations that govern the slots after the applied ones.</summary>
    public ImmutableArray<EffectiveConfiguration> ActiveConfigurations =>
        ImmutableCollectionsMarshal.AsImmutableArray(_configurations);

    /// <summary>The newest applied configuration.</summary>
    public Configuration Newest => ActiveConfigurations[^1].Configuration;

    /// <summary>
    /// Gets the monotonic time since startup, including any time for which the process was suspended.
    /// </summary>
    public TimeSpan Elapsed => _time.GetElapsedTime(_start);

    public Instant Now => new(Elapsed, _time.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>Sets the identity determined at startup.</summary>
    public void SetIdentity(MemberIdentity identity) => Volatile.Write(ref _identity, identity);

    /// <summary>Sets the active configurations, after their members have become reachable.</summary>
    public void SetConfigurations(ImmutableArray<EffectiveConfiguration> configurations)
    {
        Routes.Add(configurations);
        _configurations = [.. configurations];
    }

    /// <summary>Publishes the state after a slot or a snapshot.</summary>
    public void RecordApplied(KvView view, TimeSpan at) =>
        Applied.Update((view, at), static (state, applied) => state with { View = applied.view, At = applied.at });

    /// <summary>Raises <see cref="AppliedState.ChosenSlot"/>.</summary>
    public void RecordChosen(long slot)
    {
        if (slot > Applied.Value.ChosenSlot)
        {
            Applied.Update(slot, static (state, slot) => state with { ChosenSlot = Math.Max(slot, state.ChosenSlot) });
        }
    }

    /// <summary>Raises <see cref="MemberFacts.DoneVersion"/>.</summary>
    public void RecordDone(long version)
    {
        if (version > Facts.Value.DoneVersion)
        {
            Facts.Update(facts => facts with { DoneVersion = Math.Max(version, facts.DoneVersion) });
        }
    }

    /// <summary>Ticks all roles at once, so that an idle member wakes only once per heartbeat interval.</summary>
    public ITimer StartTicks()
    {
        var interval = Settings.HeartbeatInterval;
        return _time.CreateTimer(_ => Routes.TickRoles(), null, interval, interval);
    }

    /// <summary>Creates a timer for a periodic check. In a server, it runs on the <see cref="SharedTick"/>.</summary>
    public PeriodicTimer CreatePeriodicTimer(TimeSpan period) => new(period, _time);

    /// <summary>Creates a stopped timer that sends a <see cref="Tick"/> to an actor.</summary>
    public ITimer CreateTickTimer(IActorRef actor)
    {
        var never = Timeout.InfiniteTimeSpan;
        return _time.CreateTimer(_ => actor.Tell(Tick.Instance, ActorRefs.NoSender), null, never, never);
    }

    /// <summary>Returns what a backup of a view records about this cluster.</summary>
    public BackupOrigin? GetOrigin(KvView view) => Generation is { } own ? Origins.Of(own, Newest.Members, view) : null;

    /// <summary>Returns whether an active configuration lists a member.</summary>
    public bool IsMember(MemberId member) => ActiveConfigurations.MemberIds().Contains(member);
}
