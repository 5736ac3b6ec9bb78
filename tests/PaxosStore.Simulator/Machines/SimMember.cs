using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Rules;
using PaxosStore.Simulator.Files;

namespace PaxosStore.Simulator;

/// <summary>A node's identity, on disk beside the journal.</summary>
/// <param name="Directory">The ID of its directory.</param>
/// <param name="Start">The base of the log, unless the journal records a different base.</param>
internal sealed record Identity(ulong Directory, LogBase Start)
{
    /// <summary>Gets the version of the configuration with which the node entered.</summary>
    public long JoinedAt => Start.Configurations[^1].Configuration.Version;
}

/// <summary>
/// One node: its roles, disks, clock and state machine. <see cref="Simulation"/> executes the work that its replica
/// returns.
/// </summary>
internal sealed partial class SimMember
{
    private readonly Plan _plan;
    private readonly Defects _defects;
    private readonly SplitMix _seeds;

    private long _clockAt;
    private double _clock;
    private double _rate;

    public SimMember(int index, Plan plan, Defects defects)
    {
        Index = index;
        _plan = plan;
        _defects = defects;
        _rate = plan.ClockRates?[index] ?? 1;
        Id = new MemberId((ulong)index + 1);
        _seeds = new SplitMix(Plan.Mix(plan.Seed, 20 + (ulong)index));
        State = plan.Steps is null
            ? new StateMachine(plan, defects)
            : new FullSystem.KvMemberState(this, plan, defects);
        Journal = plan.FileDisks is null
            ? new SimulatedJournal(defects.Journal)
            : new SimulatedJournal(defects.Journal, FilePlans.FileBytes);
        Snapshots = new SnapshotStore(defects.OldSnapshotWins);
        if (plan.FileDisks is { } disks)
        {
            Disk = new MemberDisk(this, disks[index], new SplitMix(Plan.Mix(plan.Seed, 140 + (ulong)index)));
        }
    }

    public int Index { get; }

    public MemberId Id { get; }

    /// <summary>Gets or sets the node's identity, or null before its first start.</summary>
    public Identity? Identity { get; set; }

    public bool Up { get; private set; }

    public bool Paused { get; set; }

    /// <summary>Gets or sets the reason why the node stopped permanently.</summary>
    public StopReason Gone { get; set; }

    /// <summary>Gets or sets whether the node never starts again.</summary>
    public bool Retired { get; set; }

    /// <summary>Gets or sets whether the journal went back in time.</summary>
    public bool HasOldImage { get; set; }

    /// <summary>Gets or sets the mask of the peers that could tell the old image when this process started.</summary>
    public ulong Witnesses { get; set; }

    /// <summary>Gets the number of times that the node has started.</summary>
    public int Incarnation { get; private set; }

    /// <summary>Gets a number that no other process of any node has.</summary>
    public ulong Run => ((ulong)Index << 16) + (ulong)Incarnation;

    /// <summary>
    /// Gets or sets the number of effects that the node executes before it crashes. Negative if no crash is scheduled.
    /// </summary>
    public int DiesAfter { get; set; } = -1;

    public long DownFor { get; set; }

    /// <summary>
    /// Gets or sets the number of effects between sending a membership change and crashing. Negative if no such crash
    /// is scheduled.
    /// </summary>
    public int DiesAfterChange { get; set; } = -1;

    public SimulatedJournal Journal { get; }

    /// <summary>Gets or sets the records of the write in progress.</summary>
    public ImmutableArray<JournalRecord> WriteInProgress { get; set; } = [];

    public SnapshotStore Snapshots { get; }

    /// <summary>Gets the disk in a run of <see cref="FilePlans"/>, and null in any other.</summary>
    public MemberDisk? Disk { get; }

    /// <summary>Gets or sets what the last process has made of its <see cref="Disk"/>.</summary>
    public MemberFiles? Files { get; set; }

    /// <summary>Gets or sets whether the learner is in the middle of a step, so that the pause must not end.</summary>
    public bool IsBlocked { get; set; }

    /// <summary>Gets the roles and rules of the last process.</summary>
    public MemberRules<SimMember> Rules { get; private set; } = null!;

    public RecoveredRoles Roles => Rules.Roles;

    public Proposer Proposer => Roles.ProposerDriver.Proposer;

    public Acceptor Acceptor => Roles.AcceptorDriver.Acceptor;

    public Learner Learner => Roles.LearnerDriver.Learner;

    public IMemberState State { get; }

    /// <summary>
    /// Gets or sets the version of the newest configuration that the learner received outside the log.
    /// </summary>
    public long ExternalConfigurationVersion { get; set; }

    /// <summary>Gets or sets the snapshot being written, if any.</summary>
    public (LogBase Base, Func<byte[]> Data)? Writing { get; set; }

    /// <summary>Gets or sets the snapshot being received, if any.</summary>
    public IncomingSnapshot? IncomingSnapshot { get; set; }

    /// <summary>Slots applied since the last snapshot.</summary>
    public int SinceSnapshot { get; set; }

    /// <summary>Events that arrived while the node was paused.</summary>
    public Queue<Event> Held { get; } = new();

    /// <summary>Gets or sets the sequence number of the node's current leadership, used by the checker.</summary>
    public long Tenure { get; set; }

    public bool WasLeading { get; set; }

    /// <summary>Gets the latency of the node's disk, as a multiple of the plan's.</summary>
    public double DiskFactor => _plan.DiskFactors?[Index] ?? 1;

    /// <summary>Gets or sets the time until which the node's disk is slow.</summary>
    public long DiskSlowUntil { get; set; }

    /// <summary>Gets or sets the time that each flush takes at least, in microseconds.</summary>
    public long SlowFlush { get; set; }

    /// <summary>Gets the true time at which each role of this process begins to receive input.</summary>
    public long[] RoleStartsAt { get; } = new long[3];

    /// <summary>Gets or sets whether the acceptor of this process has missed slots that its learner reported.</summary>
    public bool MissedSlots { get; set; }

    /// <summary>Gets or sets whether the proposer of this process has missed its learner's configurations.</summary>
    public bool MissedConfigurations { get; set; }

    /// <summary>Gets or sets the mask of the nodes whose address this process knows.</summary>
    public ulong Routes { get; set; }

    /// <summary>Wall clock minus true time, ms.</summary>
    public long WallOffset { get; set; }

    /// <summary>Gets the latest arrival for each pair of roles, because messages within a node stay in order.</summary>
    public long[] LocalArrival { get; } = new long[16];

    /// <summary>Starts a new process from the node's disk.</summary>
    public void Start(long now, DelayedFacts roleFacts, MeasureDisk? measureDisk)
    {
        Incarnation++;
        Up = true;
        Paused = false;
        DiesAfter = -1;
        WasLeading = false;
        Writing = null;
        IncomingSnapshot = null;
        SinceSnapshot = 0;
        WriteInProgress = [];
        _clock = _seeds.Below(1_000_000_000);
        _clockAt = now;
        Array.Clear(LocalArrival);
        State.Reset();
        var snapshot = Snapshots.Load(_defects.TakesDamagedSnapshot);
        var covered = Files is null ? snapshot?.Base : Files.Load();
        var plan = Decide(ReadJournal(), covered) switch
        {
            StartPlan { Damage: null } sound => sound,
            StartPlan damaged => throw new ViolationException("start finds damage", $"n{Index + 1}: {damaged.Damage}"),
            var refusal => throw new ViolationException("start refused", $"n{Index + 1}: {refusal}"),
        };
        var start = plan.ToRolesStart(covered) with { Run = Run, Seed = _seeds.Next() };
        AppliedAt = TimeSpan.Zero;
        Rules = new MemberRules<SimMember>(start, _plan, _defects, roleFacts, _ => this, measureDisk);
        if (snapshot is not null)
        {
            State.Load(snapshot.Data);
        }

        ExternalConfigurationVersion = Learner.ActiveConfigurations[^1].Configuration.Version;
        Routes = 0;
        AddRoutes(Acceptor.Configurations);
        AddRoutes(Learner.ActiveConfigurations);
    }

    /// <summary>Returns what a start reads of the journal.</summary>
    public JournalContents ReadJournal() => new() { Summary = JournalSummary.From(Journal.Writes, _plan.Options) };

    public void AddRoutes(ImmutableArray<EffectiveConfiguration> governing)
    {
        foreach (var member in governing.MemberIds())
        {
            Routes |= 1UL << ((int)member.Value - 1);
        }
    }

    /// <summary>Runs the production startup decision. The simulated journal always belongs to this node.</summary>
    /// <param name="journal">What the start reads of the journal.</param>
    /// <param name="snapshot">The newest intact snapshot.</param>
    /// <param name="joining">The file in which the node has noted that it is outdated.</param>
    public StartOutcome Decide(JournalContents journal, LogBase? snapshot, JoiningDirectory? joining = null)
    {
        var identity = Identity!;
        var owner = new MemberIdentity(ClusterId: 1, Id, identity.Directory);
        var file = new DirectoryIdentity(owner, $"n{Index + 1}", identity.Start) { JoinedAt = identity.JoinedAt };
        var disk = new DiskFacts
        {
            Identity = file with { Extent = Journal.Extent },
            Joining = joining,
            WasUsed = true,
            Journal = journal.Exists ? journal with { Owners = [owner] } : journal,
            HasSnapshotFiles = Snapshots.Newest is not null || snapshot is not null,
            Snapshot = snapshot,
        };
        var address = identity.Start.Configurations[^1].Configuration.Find(Id)!.Address;
        return StartDecision.Decide(disk, new StartFlags(file.Name, file) { PeerUrl = address });
    }

    public void Stop()
    {
        Up = false;
        Paused = false;
        IsBlocked = false;
        Files?.Dispose();
        DiesAfter = -1;
        Writing = null;
        IncomingSnapshot = null;
        Held.Clear();
    }

    public TimeSpan Elapsed(long now) => TimeSpan.FromTicks((long)((_clock + ((now - _clockAt) * _rate)) * 10));

    public Instant Instant(long now) => new(Elapsed(now), (now / 1000) + WallOffset);

    public void SetRate(double rate, long now)
    {
        _clock = _clock + ((now - _clockAt) * _rate);
        _clockAt = now;
        _rate = rate;
    }
}
