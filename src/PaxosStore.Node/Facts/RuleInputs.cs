using PaxosStore.Consensus;

namespace PaxosStore.Node.Facts;

/// <summary>The facts that the rules of every role read.</summary>
internal interface IRuleInputs
{
    /// <summary>Gets this member's ID. A member that joins learns it after its facade has started.</summary>
    MemberId Self { get; }

    /// <summary>Gets the newest applied configuration.</summary>
    Configuration Newest { get; }
}

/// <summary>The facts that the proposer's rules read.</summary>
internal interface IProposerInputs : IRuleInputs
{
    /// <inheritdoc cref="AppliedState"/>
    AppliedState Applied { get; }

    /// <summary>Gets whether a standby has yet to confirm that it has not taken over.</summary>
    bool AwaitsStandby { get; }

    /// <summary>Gets whether a planned stop has begun. Losing the leader is then no reason for a warning.</summary>
    bool IsStopping { get; }
}

/// <summary>The facts that the acceptor's rules read.</summary>
internal interface IAcceptorInputs : IRuleInputs
{
    /// <inheritdoc cref="StorageStatus.IsDatabaseDown"/>
    bool IsDatabaseDown { get; }
}

/// <summary>The facts that the rules for checksums read.</summary>
internal interface IChecksumInputs : IRuleInputs
{
    /// <inheritdoc cref="AppliedState"/>
    AppliedState Applied { get; }

    /// <summary>Gets the leader, or null.</summary>
    MemberId? Leader { get; }
}

/// <summary>The facts that the facade's rules read.</summary>
internal interface IFacadeInputs : IRuleInputs
{
    /// <summary>Gets whether no quorum has the disk space for new data.</summary>
    bool RefusesData { get; }
}
