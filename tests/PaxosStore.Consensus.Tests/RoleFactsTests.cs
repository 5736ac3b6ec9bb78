namespace PaxosStore.Consensus.Tests;

/// <summary>Tests what a role does before and after the facts of another role have reached it.</summary>
public class RoleFactsTests
{
    private static readonly MemberId Self = new(1);
    private static readonly MemberId Peer = new(2);
    private static readonly Ballot Ballot = new(5, Peer);

    private readonly Published _facts = new();
    private readonly RecoveredRoles _roles;

    public RoleFactsTests()
    {
        var start = new RolesStart(Self, LogBase.Initial(new Configuration([Self, Peer, new MemberId(3)])))
        {
            Journal = JournalSummary.From([new JournalWrite(1, [])]),
        };
        _roles = new RecoveredRoles(start, new PaxosOptions(), _facts);
    }

    [Fact]
    public void A_role_heeds_a_peer_only_when_it_knows_of_the_confirmation()
    {
        Receive(position: 1);
        Assert.IsType<JournalReport>(AnswerProbe());

        _facts.Journal = _roles.AcceptorDriver.Status;
        Assert.IsType<ProbeAnswer>(AnswerProbe());
    }

    /// <summary>A virtual machine that is reverted with its memory gets such a receipt.</summary>
    [Fact]
    public void No_role_heeds_a_peer_whose_receipt_proves_the_journal_outdated()
    {
        Assert.Equal(StopReason.Outdated, Receive(position: 9).Stop);
        Assert.IsType<JournalReport>(AnswerProbe());

        _facts.Journal = _roles.AcceptorDriver.Status;
        Assert.Null(AnswerProbe());
    }

    [Fact]
    public void An_outdated_acceptor_releases_no_vote_although_no_other_role_knows()
    {
        Receive(position: 1);
        Assert.NotEmpty(Accept().RecordsToWrite);

        Receive(position: 9);

        Assert.Empty(_roles.AcceptorDriver.OnWritten().MessagesToSend);
    }

    [Fact]
    public void The_other_roles_stop_when_they_know_of_the_removal()
    {
        Receive(position: 1);
        _facts.Journal = _roles.AcceptorDriver.Status;

        _facts.IsRemoved = true;

        Assert.Null(AnswerProbe());
        Assert.Empty(Accept().RecordsToWrite);
    }

    private RoleOutput Receive(long position) =>
        _roles.AcceptorDriver.Step(Peer, new JournalReceipt(Self, Run: 0, position), default);

    private RoleOutput Accept() =>
        _roles.AcceptorDriver.Step(
            Peer,
            new Accept(Ballot, new Slot(1), [new Value(Ballot, TimeSpan.Zero, 0, [])], Slot.Zero),
            default
        );

    private Message? AnswerProbe() =>
        _roles.ProposerDriver.Step(Peer, new Probe(1), default).MessagesToSend.Select(o => o.Message).SingleOrDefault();

    private sealed class Published : IRoleFacts
    {
        public JournalStatus Journal { get; set; } = JournalStatus.Initial;

        public bool IsRemoved { get; set; }
    }
}
