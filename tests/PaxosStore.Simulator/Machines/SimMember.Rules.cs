using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator;

/// <summary>Gives a process the rules that the server's actors run, and the facts that those rules read.</summary>
internal sealed partial class SimMember : IProposerInputs, IAcceptorInputs, IChecksumInputs, IFacadeInputs
{
    private static readonly KvView EmptyView = new KvStateMachine().View;

    public ProposerRules ProposerRules { get; private set; } = null!;

    public AcceptorRules AcceptorRules { get; private set; } = null!;

    /// <summary>Gets or sets the elapsed time at which the process applied its last slot.</summary>
    public TimeSpan AppliedAt { get; set; }

    public AppliedState Applied =>
        new((State as KvMemberState)?.Machine.View ?? EmptyView, Learner.ActiveConfigurations) { At = AppliedAt };

    public Configuration Newest => Learner.ActiveConfigurations[^1].Configuration;

    MemberId IRuleInputs.Self => Id;

    MemberId? IChecksumInputs.Leader => ProposerRules.Facts.Leader;

    bool IProposerInputs.AwaitsStandby => false;

    bool IProposerInputs.IsStopping => false;

    bool IAcceptorInputs.IsDatabaseDown => false;

    // The workload refuses such writes before they reach the facade.
    bool IFacadeInputs.RefusesData => false;

    /// <summary>Measures a disk that never fills.</summary>
    public static DiskUsage MeasureEndlessDisk(long journalBytes, long pinnedBytes) =>
        new(0, 1L << 50)
        {
            QuotaBytes = 1L << 40,
            JournalBytes = journalBytes,
            PinnedBytes = pinnedBytes,
        };

    private void CreateRules(MeasureDisk measureDisk)
    {
        AppliedAt = TimeSpan.Zero;
        ProposerRules = new ProposerRules(Roles, this, NullLogger.Instance);

        // These members publish no settings, so none could be promoted. The members of a StoryRun keep the rule.
        Proposer.MayPromote = static _ => true;
        AcceptorRules = new AcceptorRules(Roles, this, measureDisk, NullLogger.Instance);
        if (_defects is { Disk: DiskDefect.WritesWithoutFreeSpace } or { Files: FileDefect.VotesOnFullDisk })
        {
            AcceptorRules.MayWrite = static (_, _, _) => true;
        }
        else if (_defects.Disk == DiskDefect.TruncationWaits)
        {
            AcceptorRules.MayWrite = static (disk, bytes, _) =>
                StoragePolicy.MayWrite(disk, bytes, isTruncating: false);
        }
    }
}
