using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Facts;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator;

/// <summary>The facts that the rules of a process read.</summary>
internal sealed partial class SimMember : IProposerInputs, IAcceptorInputs, IChecksumInputs, IFacadeInputs
{
    private static readonly KvView EmptyView = new KvStateMachine().View;

    /// <summary>Gets or sets the elapsed time at which the process applied its last slot.</summary>
    public TimeSpan AppliedAt { get; set; }

    public AppliedState Applied =>
        new((State as KvMemberState)?.Machine.View ?? EmptyView, Learner.ActiveConfigurations) { At = AppliedAt };

    public Configuration Newest => Learner.ActiveConfigurations[^1].Configuration;

    MemberId IRuleInputs.Self => Id;

    MemberId? IChecksumInputs.Leader => Rules.Proposer.Facts.Leader;

    bool IProposerInputs.AwaitsStandby => false;

    bool IProposerInputs.IsStopping => false;

    bool IAcceptorInputs.IsDatabaseDown => false;

    // The workload refuses such writes before they reach the facade.
    bool IFacadeInputs.RefusesData => false;
}
