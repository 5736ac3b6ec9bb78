using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Rules.Requests;

/// <summary>Tests how the facade sends membership changes to the leader and tracks their outcome.</summary>
public sealed class ChangeTrackerTests
{
    private static readonly MemberId One = new(1);
    private static readonly Configuration First = new([One, new MemberId(2)]);

    private readonly ChangeTracker _changes = new(
        requestTimeout: Seconds(7),
        repeatAfter: Seconds(1),
        firstNumber: 1000
    );

    [Fact]
    public async Task A_change_is_sent_to_the_leader_and_completes_when_applied()
    {
        var change = Add(77);
        Assert.Empty(_changes.Outbox);
        _changes.OnLeaderChanged(One, Seconds(1));
        var sent = Assert.IsType<Reconfigure>(Assert.Single(_changes.Outbox).Message);
        Assert.Equal(77UL, sent.Next.Change);
        _changes.OnDecided(new ConfigurationDecided(change.Next, IsSuperseded: false));
        Assert.Equal(ChangeOutcome.Applied, await change.Completion.Task);
    }

    [Fact]
    public void A_change_is_resent_after_the_retry_interval_or_a_leader_change()
    {
        Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Tick(Seconds(1.5), First);
        Assert.Single(_changes.Outbox);
        _changes.Tick(Seconds(2), First);
        Assert.Equal(2, _changes.Outbox.Count);
        _changes.OnLeaderChanged(new MemberId(2), Seconds(2.1));
        Assert.Equal(new MemberId(2), _changes.Outbox[^1].To);
    }

    [Theory]
    [InlineData(Rejection.NotNext, ChangeOutcome.Superseded)]
    [InlineData(Rejection.NotCaughtUp, ChangeOutcome.NotCaughtUp)]
    [InlineData(Rejection.TooFewAlive, ChangeOutcome.TooFewAlive)]
    internal async Task A_rejection_completes_the_change(Rejection rejection, ChangeOutcome outcome)
    {
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Step(new ReconfigureRejected(change.Number, rejection));
        Assert.Equal(outcome, await change.Completion.Task);
    }

    [Fact]
    public void A_rejection_of_an_earlier_attempt_is_ignored()
    {
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        var first = change.Number;
        _changes.Tick(Seconds(2), First);
        _changes.Step(new ReconfigureRejected(first, Rejection.NotNext));
        _changes.Step(new ReconfigureRejected(change.Number, Rejection.NotLeader));
        Assert.False(change.Completion.Task.IsCompleted);
    }

    [Theory]
    [InlineData(Rejection.NotCaughtUp)]
    [InlineData(Rejection.TooFewAlive)]
    internal void A_rejection_of_a_retry_does_not_complete_the_change(Rejection rejection)
    {
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.OnLeaderChanged(new MemberId(2), Seconds(1.1));
        _changes.Step(new ReconfigureRejected(change.Number, rejection));
        Assert.False(change.Completion.Task.IsCompleted);
    }

    [Fact]
    public async Task A_rejection_from_the_leader_is_final_after_a_NotLeader_reply()
    {
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Step(new ReconfigureRejected(change.Number, Rejection.NotLeader));
        _changes.OnLeaderChanged(new MemberId(2), Seconds(1.1));
        _changes.Step(new ReconfigureRejected(change.Number, Rejection.NotCaughtUp));
        Assert.Equal(ChangeOutcome.NotCaughtUp, await change.Completion.Task);
    }

    /// <summary>
    /// If request numbers restarted at 1, a late rejection from before a restart could fail a new change.
    /// </summary>
    [Fact]
    public void A_rejection_from_before_a_restart_is_ignored()
    {
        var before = new ChangeTracker(Seconds(7), Seconds(1), firstNumber: 5);
        var lost = new PendingChange(First.With(First.Members, 76));
        before.Add(lost, TimeSpan.Zero);
        before.OnLeaderChanged(One, Seconds(1));
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Step(new ReconfigureRejected(lost.Number, Rejection.NotNext));
        Assert.False(change.Completion.Task.IsCompleted);
    }

    /// <summary>
    /// A slow leader can reject the retry of a change that succeeded. That rejection must not fail the change.
    /// </summary>
    [Fact]
    public async Task A_retried_change_is_not_superseded_by_itself()
    {
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Tick(Seconds(2), First);
        _changes.Step(new ReconfigureRejected(change.Number, Rejection.NotNext));
        Assert.False(change.Completion.Task.IsCompleted);
        _changes.OnDecided(new ConfigurationDecided(change.Next, IsSuperseded: false));
        Assert.Equal(ChangeOutcome.Applied, await change.Completion.Task);
    }

    [Fact]
    public async Task A_competing_change_supersedes_a_pending_change_unless_it_is_void()
    {
        var change = Add(77);
        _changes.OnDecided(new ConfigurationDecided(First.With(First.Members, change: 5), IsSuperseded: true));
        Assert.False(change.Completion.Task.IsCompleted);
        _changes.OnDecided(new ConfigurationDecided(First.With(First.Members, change: 5), IsSuperseded: false));
        Assert.Equal(ChangeOutcome.Superseded, await change.Completion.Task);

        var itself = Add(78);
        _changes.OnDecided(new ConfigurationDecided(itself.Next, IsSuperseded: true));
        Assert.Equal(ChangeOutcome.Superseded, await itself.Completion.Task);
    }

    /// <summary>
    /// Of two concurrent changes, the first can be applied before the second reaches the tracker. The second must then
    /// complete as superseded without waiting for its timeout.
    /// </summary>
    [Fact]
    public async Task A_change_based_on_a_stale_configuration_is_superseded()
    {
        var other = First.With(First.Members, change: 5);
        _changes.OnDecided(new ConfigurationDecided(other, IsSuperseded: false));
        var change = Add(77);
        _changes.OnLeaderChanged(One, Seconds(1));
        _changes.Tick(Seconds(2), other);
        Assert.Equal(ChangeOutcome.Superseded, await change.Completion.Task.WaitAsync(Seconds(5)));
    }

    [Fact]
    public async Task A_change_completes_when_a_snapshot_contains_its_outcome()
    {
        var done = Add(77);
        var superseded = Add(78);
        _changes.Tick(Seconds(1), done.Next);
        Assert.Equal(ChangeOutcome.Applied, await done.Completion.Task.WaitAsync(Seconds(5)));
        Assert.Equal(ChangeOutcome.Superseded, await superseded.Completion.Task.WaitAsync(Seconds(5)));
    }

    [Fact]
    public async Task The_outcome_is_unknown_after_a_timeout_or_shutdown()
    {
        var late = Add(77);
        _changes.Tick(Seconds(7), First);
        Assert.Equal(
            (KvErrorCode.Timeout, KvOutcome.Unknown),
            CodeAndOutcome(await Assert.ThrowsAsync<KvException>(() => late.Completion.Task))
        );
        var stopped = Add(78);
        _changes.Stop();
        Assert.Equal(
            (KvErrorCode.Stopped, KvOutcome.Unknown),
            CodeAndOutcome(await Assert.ThrowsAsync<KvException>(() => stopped.Completion.Task))
        );
    }

    private static (KvErrorCode, KvOutcome) CodeAndOutcome(KvException e) => (e.Code, e.Outcome);

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private PendingChange Add(ulong number)
    {
        var change = new PendingChange(First.With(First.Members, number));
        _changes.Add(change, TimeSpan.Zero);
        return change;
    }
}
