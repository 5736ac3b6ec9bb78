namespace PaxosStore.Consensus.Tests;

/// <summary>The three roles of a member on one thread. Each sees the facts of the others at once.</summary>
internal sealed class MemberRoles : IRoleFacts
{
    private readonly RecoveredRoles _roles;

    public MemberRoles(RolesStart start, PaxosOptions options) => _roles = new RecoveredRoles(start, options, this);

    public AcceptorDriver AcceptorDriver => _roles.AcceptorDriver;

    public LearnerDriver LearnerDriver => _roles.LearnerDriver;

    public Proposer Proposer => _roles.ProposerDriver.Proposer;

    public Acceptor Acceptor => AcceptorDriver.Acceptor;

    public Learner Learner => LearnerDriver.Learner;

    JournalStatus IRoleFacts.Journal => AcceptorDriver.Status;

    bool IRoleFacts.IsRemoved => LearnerDriver.IsRemoved;

    public IEnumerable<RoleOutput> Replay(JournalSource source) => _roles.Replay(source);

    public RoleOutput Step(Role role, MemberId from, Message message, Instant now) =>
        GetDriver(role).Step(from, message, now);

    public RoleOutput Tick(Role role, Instant now) => GetDriver(role).Tick(now);

    private RoleDriver GetDriver(Role role) =>
        role switch
        {
            Role.Proposer => _roles.ProposerDriver,
            Role.Acceptor => AcceptorDriver,
            Role.Learner => LearnerDriver,
            _ => throw new ArgumentOutOfRangeException(nameof(role)),
        };
}
