using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Simulator;

/// <summary>
/// Wires the roles of one process to the rules that the server's actors run, and injects the mutants of those rules.
/// Every world gets its rules here.
/// </summary>
/// <typeparam name="TFacts">The source of the facts that the rules read.</typeparam>
internal sealed class MemberRules<TFacts>
    where TFacts : IProposerInputs, IAcceptorInputs, IChecksumInputs, IFacadeInputs
{
    private readonly Plan _plan;
    private readonly Defects _defects;
    private readonly DelayedFacts _roleFacts;

    /// <param name="start">What the process has found on its disk.</param>
    /// <param name="plan">The plan.</param>
    /// <param name="defects">The injected bugs.</param>
    /// <param name="roleFacts">Carries the facts between the roles.</param>
    /// <param name="createFacts">Returns the facts, which may depend on what the roles have recovered.</param>
    /// <param name="measureDisk">Measures the disk, or is null for one that never fills.</param>
    public MemberRules(
        RolesStart start,
        Plan plan,
        Defects defects,
        DelayedFacts roleFacts,
        Func<RecoveredRoles, TFacts> createFacts,
        MeasureDisk? measureDisk = null
    )
    {
        _plan = plan;
        _defects = defects;
        _roleFacts = roleFacts;
        var options = defects.Flow switch
        {
            FlowDefect.NoWindow => plan.Options with { PipelineBytes = int.MaxValue },
            FlowDefect.LeavesStalledSource => plan.Options with { SilenceLimit = plan.Options.ElectionTimeout },
            FlowDefect.WaitsForSilentSource => plan.Options with { SilenceLimit = TimeSpan.FromDays(1) },
            _ => plan.Options,
        };
        Roles = new RecoveredRoles(start, options, roleFacts.For, defects.Rules);
        Facts = createFacts(Roles);
        Proposer = new ProposerRules(Roles.ProposerDriver, Facts, NullLogger.Instance);
        Acceptor = new AcceptorRules(
            Roles.AcceptorDriver,
            Facts,
            measureDisk ?? MeasureEndlessDisk,
            NullLogger.Instance
        );

        // Without a store there are no leases, but the log time is checked all the same.
        Roles.ProposerDriver.Proposer.ReportsIdleTime = true;
        InjectDefects();
    }

    public RecoveredRoles Roles { get; }

    public TFacts Facts { get; }

    public ProposerRules Proposer { get; }

    public AcceptorRules Acceptor { get; }

    public LearnerDriver Learner => Roles.LearnerDriver;

    /// <summary>Gets the rules for checksums. They exist after <see cref="AddStore"/>.</summary>
    public ChecksumRules Checksums { get; private set; } = null!;

    /// <summary>Gets the rules of the facade. They exist after <see cref="AddStore"/>.</summary>
    public FacadeRules Facade { get; private set; } = null!;

    /// <summary>Adds the rules that need the real state machine, once the process has loaded it.</summary>
    /// <param name="state">The state machine.</param>
    /// <param name="newClientId">Generates the IDs of client sessions.</param>
    public void AddStore(KvStateMachine state, Func<ulong> newClientId)
    {
        var requestTimeout = TimeSpan.FromMicroseconds(_plan.RequestTimeout);
        var electionTimeout = _plan.Options.ElectionTimeout;
        Checksums = new ChecksumRules(Learner, state, Facts, _plan.Options.HeartbeatInterval, NullLogger.Instance);
        Facade = new FacadeRules(
            Facts,
            new RequestTracker(state.View, requestTimeout, electionTimeout, newClientId),
            new ChangeTracker(requestTimeout, electionTimeout, 0)
        );
        if (_defects.OldImage == OldImageDefect.ComparesWithStrangers)
        {
            Checksums.IsJournalConfirmedBy = static _ => true;
        }

        // Only a story has an operator, who starts the sound member of a dispute again.
        if (_plan.Story == Story.None || _defects.OldImage == OldImageDefect.DisputesForever)
        {
            Checksums.MaxDispute = TimeSpan.MaxValue;
        }
    }

    /// <summary>Publishes what the last step of the acceptor or the learner has changed, as their actors do.</summary>
    public void PublishRoleFacts()
    {
        _roleFacts.PublishJournal(Acceptor.Facts.Journal);
        _roleFacts.PublishRemoval(Learner.IsRemoved);
    }

    private static DiskUsage MeasureEndlessDisk(long journalBytes, long pinnedBytes) =>
        new(0, 1L << 50)
        {
            QuotaBytes = 1L << 40,
            JournalBytes = journalBytes,
            PinnedBytes = pinnedBytes,
        };

    private void InjectDefects()
    {
        // Only the members of a story publish their settings. In any other run, no member could be promoted.
        if (_plan.Story == Story.None || _defects.PromotesAnybody)
        {
            Roles.ProposerDriver.Proposer.MayPromote = static _ => true;
        }
        else if (_defects.PromotionIgnoresQuota)
        {
            Roles.ProposerDriver.Proposer.MayPromote = id =>
                Promotion.FindObstacle(((IProposerInputs)Facts).Applied.View, Facts.Newest, id) is not { } obstacle
                || obstacle.Advice.Contains("quota-backend-bytes", StringComparison.Ordinal);
        }

        if (_defects is { Disk: DiskDefect.WritesWithoutFreeSpace } or { Files: FileDefect.VotesOnFullDisk })
        {
            Acceptor.MayWrite = static (_, _, _) => true;
        }
        else if (_defects.Disk == DiskDefect.TruncationWaits)
        {
            Acceptor.MayWrite = static (disk, bytes, _) => DiskLimits.MayWrite(disk, bytes, isTruncating: false);
        }
    }
}
