using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using static PaxosStore.Testing.History.SessionStep;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that each rule rejects a forged history, and accepts the nearest legal one.</summary>
public class SessionCheckerTests
{
    private static readonly SessionReply Yes = new(Timeout: TimeSpan.FromSeconds(2));
    private static readonly SessionReply No = new(Succeeded: false);

    /// <summary>Session a holds the lock with token 5, and must last until 3,000 ms.</summary>
    private static readonly SessionOperation[] Held =
    [
        Step("a", Open, 0, Yes),
        Step("a", Acquire, 100, new(Token: 5)),
        Step("a", Renew, 1_000, Yes),
    ];

    [Theory]
    [InlineData(2_900, "exclusive")]
    [InlineData(2_995, "")]
    public void A_lock_passes_on_only_after_the_timeout(int call, string rules) =>
        Assert.Equal(rules, Check(Step("b", Acquire, call, new(Token: 6))));

    [Theory]
    [InlineData(Release, 1_400, "exclusive")]
    [InlineData(Release, 1_600, "")]
    [InlineData(Close, 1_400, "exclusive")]
    [InlineData(Close, 1_600, "")]
    public void An_unanswered_request_may_free_the_lock(SessionStep step, int call, string rules) =>
        Assert.Equal(rules, Check(Step("a", step, 1_500, reply: null), Step("b", Acquire, call, new(Token: 6))));

    [Theory]
    [InlineData(true, "exclusive")]
    [InlineData(false, "")]
    public void Only_an_acknowledged_renewal_extends_a_hold(bool isAcknowledged, string rules) =>
        Assert.Equal(
            rules,
            Check(Step("a", Renew, 2_000, isAcknowledged ? Yes : null), Step("b", Acquire, 3_500, new(Token: 6)))
        );

    [Theory]
    [InlineData(true, "final")]
    [InlineData(false, "")]
    public void A_former_owner_is_not_confirmed_beside_its_successor(bool isRenewed, string rules) =>
        Assert.Equal(
            rules,
            Check(
                Step("a", Close, 1_100, new()),
                Step("b", Acquire, 1_200, new(Token: 6)),
                Step("a", Renew, 1_300, isRenewed ? Yes : No)
            )
        );

    [Fact]
    public void Different_locks_are_independent() =>
        Assert.Equal("", Check(Step("b", Acquire, 500, new(Token: 5)) with { Lock = "other" }));

    [Theory]
    [InlineData(4, "token")]
    [InlineData(5, "token")]
    [InlineData(6, "")]
    public void Tokens_increase(long token, string rules) =>
        Assert.Equal(rules, Check(Step("b", Acquire, 4_000, new(Token: token))));

    [Fact]
    public void A_grant_may_arrive_after_that_of_the_next_holder() =>
        Assert.Equal("", Check(Step("b", Acquire, 50, new(Token: 4)) with { Return = 9_000_000_000 }));

    [Theory]
    [InlineData(2_900, "early")]
    [InlineData(2_995, "")]
    public void A_session_lasts_for_its_timeout(int call, string rules) =>
        Assert.Equal(rules, Check(Step("a", Renew, call, No)));

    [Theory]
    [InlineData(2_900, null, "early")]
    [InlineData(2_900, "b", "early")]
    [InlineData(2_900, "a", "")]
    [InlineData(2_995, null, "")]
    [InlineData(105, null, "")]
    public void A_session_keeps_its_lock(int call, string? holder, string rules) =>
        Assert.Equal(rules, Check(Step("b", Inspect, call, new(Holder: holder))));

    [Theory]
    [InlineData(Renew, 1_600, "final")]
    [InlineData(Renew, 1_505, "")]
    [InlineData(Acquire, 1_600, "final")]
    [InlineData(Inspect, 1_600, "final")]
    [InlineData(Inspect, 1_505, "")]
    public void A_closed_session_and_its_lock_are_gone(SessionStep step, int call, string rules) =>
        Assert.Equal(
            rules,
            Check(
                Step("a", Close, 1_500, Yes),
                Step("a", step, call, Yes with { Token = step == Inspect ? 5 : 6, Holder = "a" })
            )
        );

    [Fact]
    public void A_key_that_a_restore_has_written_again_is_not_held_by_the_session_that_it_names()
    {
        var returned = Step("b", Inspect, 1_600, new(Token: 9, Holder: "a"));

        Assert.Equal("", Check(Step("a", Close, 1_500, Yes), returned));
        Assert.Equal("early", Check(returned));
    }

    [Fact]
    public void An_expired_session_does_not_come_back() =>
        Assert.Equal("early, final", Check(Step("a", Renew, 4_000, No), Step("a", Renew, 5_000, Yes)));

    [Fact]
    public void An_abandoned_session_must_end()
    {
        Assert.Equal("expires", Rules(SessionChecker.Check(Held, allEnded: true)));
        Assert.Equal("", Rules(SessionChecker.Check([.. Held, Step("a", Renew, 4_000, No)], allEnded: true)));
    }

    [Fact]
    public void A_history_round_trips_through_a_file()
    {
        SessionOperation[] history = [.. Held, Step("a", Renew, 4_000, No), Step("a", Close, 5_000, reply: null)];
        var file = Path.GetTempFileName();

        SessionOperation.Save(file, history);

        Assert.Equal(history, SessionOperation.Load(file));
        File.Delete(file);
    }

    /// <summary>Creates an operation that begins at <paramref name="call"/> milliseconds and takes ten.</summary>
    private static SessionOperation Step(string session, SessionStep step, long call, SessionReply? reply) =>
        new(ClientKind.ZooKeeper, session, "lock", step, call * 1_000_000, (call + 10) * 1_000_000, reply);

    private static string Check(params SessionOperation[] more) =>
        Rules(SessionChecker.Check([.. Held, .. more], allEnded: false));

    private static string Rules(Verdict verdict) =>
        string.Join(", ", verdict.Violations.Select(v => v.Split(':')[0]).Distinct());
}
