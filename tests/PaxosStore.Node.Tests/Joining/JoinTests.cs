using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node.Joining;

namespace PaxosStore.Node.Tests.Joining;

/// <summary>Lets a <see cref="JoinAttempt"/> ask members that answer with their <see cref="JoinPolicy"/>.</summary>
public sealed class JoinTests
{
    private const ulong ClusterId = 7;

    private static readonly PaxosOptions Options = new();
    private static readonly NodeId NewId = new(99);
    private static readonly TimeSpan MinSilence = TimeSpan.FromSeconds(3);

    private static readonly JoinRequest Founder = new("token", "c", "url-c", Run: 1)
    {
        Founds = ClusterId,
        AllowsChange = true,
    };

    // The running peers by name.
    private readonly Dictionary<string, Func<JoinRequest, JoinAnswer>> _peers = [];
    private readonly List<JoinChange> _changes = [];
    private TimeSpan _now;

    [Fact]
    public void Empty_founders_found_a_cluster_after_they_have_listened()
    {
        RunEmpty("a", "b");

        Assert.IsType<JoinStep.Found>(Run(Attempt(Founder)));
        Assert.InRange(_now, Options.BootstrapListenTime, 2 * Options.BootstrapListenTime);
    }

    [Fact]
    public void Two_of_three_empty_founders_wait_for_the_third()
    {
        RunEmpty("b");
        var attempt = Attempt(Founder);

        Assert.IsType<JoinStep.Ask>(Run(attempt));
        Assert.Contains("no answer yet from url-a", attempt.Describe(_now), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(ClusterId + 1)]
    public void An_empty_node_that_does_not_found_the_same_cluster_does_not_count(ulong? founds)
    {
        RunEmpty("a");
        _peers["b"] = Attempt(Founder with { Name = "b", PeerUrl = "url-b", Founds = founds }).Answer;

        Assert.IsType<JoinStep.Ask>(Run(Attempt(Founder)));
    }

    [Fact]
    public void A_survivor_prevents_a_new_cluster_even_after_it_has_failed()
    {
        RunMembers(Voters("a", "b", "c", "d", "e"), "e", policy => policy with { Leader = null });
        var attempt = Attempt(Founder, "a", "b", "d", "e");
        Run(attempt);
        Assert.Contains("paxosctl recover", attempt.Describe(_now), StringComparison.Ordinal);

        _peers.Clear();
        RunEmpty("a", "b", "d");

        Assert.IsType<JoinStep.Ask>(Run(attempt));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_late_founder_keeps_its_identity_if_the_members_can_vouch_for_it(bool canVouch)
    {
        RunMembers(Voters("a", "b", "c", "d", "e"), "abde", policy =>
            policy with
            {
                Journal = policy.Journal with { Met = [], VouchesForFounders = canVouch },
            }
        );

        Assert.Equal(canVouch, Run(Attempt(Founder, "a", "b", "d", "e")) is JoinStep.Found);
        Assert.Equal(canVouch, _changes.Count == 0);
    }

    [Theory]
    [InlineData(MemberKind.Voter, MemberKind.Candidate)]
    [InlineData(MemberKind.NonVoting, MemberKind.NonVoting)]
    [InlineData(MemberKind.ReadReplica, MemberKind.ReadReplica)]
    public void One_change_replaces_a_silent_member_by_one_without_a_vote(MemberKind old, MemberKind expected)
    {
        RunMembers(Voters("a", "b", "c").With(Id("c"), old), "ab");
        var attempt = Attempt(Founder);
        Assert.IsType<JoinStep.Ask>(Run(attempt));
        var next = Assert.Single(_changes.Select(change => change.Next).Distinct());
        Assert.Equal([Id("a"), Id("b"), NewId], next.Nodes.ToArray());
        Assert.Equal(new Member(NewId, expected, "url-c"), next.Find(NewId));

        RunMembers(next, "ab");

        Assert.Equal(NewId, Assert.IsType<JoinStep.Enter>(Run(attempt)).Member);
    }

    [Fact]
    public void A_later_member_that_still_replays_the_first_configuration_vouches_for_no_founder()
    {
        RunEmpty("b");
        RunMembers(Voters("a", "b", "c"), "a", policy =>
            policy with
            {
                Self = NewId,
                Journal = policy.Journal with { Met = [] },
            }
        );

        Assert.IsType<JoinStep.Ask>(Run(Attempt(Founder)));
    }

    [Fact]
    public void A_late_founder_that_has_asked_to_be_replaced_no_longer_founds()
    {
        RunMembers(Voters("a", "b", "c"), "ab", policy => policy with { Journal = policy.Journal with { Met = [] } });
        var attempt = Attempt(Founder);
        attempt.AddPeer("url-x", _now);
        Run(attempt);
        Assert.NotEmpty(_changes);

        RunEmpty("x");

        Assert.IsType<JoinStep.Ask>(Run(attempt));
    }

    [Fact]
    public void The_leader_alone_replaces_nobody()
    {
        RunMembers(Voters("a", "b", "c"), "a");

        Run(Attempt(Founder));

        Assert.Empty(_changes);
    }

    [Theory]
    [InlineData("url-c", 2, false)]
    [InlineData("url-c", 3, true)]
    [InlineData("url-x", 29, false)]
    [InlineData("url-x", 30, true)]
    public void A_member_that_any_other_has_heard_recently_stays(string url, int silentSeconds, bool isReplaced)
    {
        var members = Voters("a", "b", "c", "d", "e");
        RunMembers(members, "abd");
        RunMembers(members, "e", policy => policy with { SilenceOf = _ => TimeSpan.FromSeconds(silentSeconds) });

        Run(Attempt(Founder with { PeerUrl = url }));

        Assert.Equal(isReplaced, _changes.Count > 0);
    }

    [Fact]
    public void A_member_that_only_its_twin_can_reach_refuses_the_twin()
    {
        RunMembers(Voters("a", "b", "c"), "abc");

        var step = Run(Attempt(Founder with { PeerUrl = "url-x" }));

        Assert.Contains("is running at url-c", Assert.IsType<JoinStep.GiveUp>(step).Reason, StringComparison.Ordinal);
        Assert.Empty(_changes);
    }

    [Fact]
    public void A_delayed_request_changes_nothing()
    {
        var leader = Policy(Voters("a", "b", "c").With(Id("c"), MemberKind.Voter), "a");

        Assert.NotNull(leader.GetChange(Founder with { AgreedVersion = 1 }, NewId));
        Assert.Null(leader.GetChange(Founder with { AgreedVersion = 0 }, NewId));
    }

    [Fact]
    public void Answers_to_an_earlier_process_do_not_count()
    {
        var attempt = Attempt(Founder);
        RunEmpty("a", "b");
        foreach (var answer in _peers.Values)
        {
            attempt.OnAnswer(answer(Founder with { Run = 2 }), _now);
        }

        _peers.Clear();

        Assert.IsType<JoinStep.Ask>(Run(attempt));
    }

    [Fact]
    public void A_new_member_that_one_voter_has_met_is_replaced_and_not_taken_over()
    {
        var two = Voters("a", "b");
        var members = two.With([.. two.Members, new Member(new NodeId(50), MemberKind.Candidate, "url-c")], 1);
        RunMembers(members, "a");
        RunMembers(members, "b", policy => policy with { Journal = policy.Journal with { Met = [new NodeId(50)] } });

        Assert.IsType<JoinStep.Ask>(Run(Attempt(Founder)));
        Assert.Equal(new NodeId(50), _changes[0].Replaced?.Id);
    }

    [Fact]
    public void A_new_node_adds_itself_through_one_member()
    {
        RunMembers(Voters("a", "b", "d"), "abd");

        Run(Attempt(Founder with { Founds = null, WantsToBeAdded = true }, "d"));

        Assert.Null(_changes[0].Replaced);
        Assert.Equal(new Member(NewId, MemberKind.Candidate, "url-c"), _changes[0].Next.Find(NewId));
    }

    [Theory]
    [InlineData("token", "different --initial-cluster-token")]
    [InlineData("name", "belongs to member 'c'")]
    [InlineData("stranger", "start this member with --join url-a")]
    [InlineData("off here", "paxosctl member replace c url-c")]
    [InlineData("off there", "paxosctl member replace c url-c")]
    [InlineData("new, off there", "--auto-join is off, so add it first")]
    public void A_node_without_a_place_stops_with_advice(string mistake, string advice)
    {
        var isOff = mistake.EndsWith("off there", StringComparison.Ordinal);
        RunMembers(Voters("a", "b", "c"), "ab", policy => policy with { AllowsChange = !isOff });
        var request = mistake switch
        {
            "token" => Founder with { Token = "other" },
            "name" => Founder with { Name = "x" },
            "stranger" => Founder with { Name = "x", PeerUrl = "url-x" },
            "new, off there" => Founder with { Name = "x", PeerUrl = "url-x", WantsToBeAdded = true },
            "off here" => Founder with { AllowsChange = false },
            _ => Founder,
        };

        Assert.Contains(advice, Assert.IsType<JoinStep.GiveUp>(Run(Attempt(request))).Reason, StringComparison.Ordinal);
        Assert.Empty(_changes);
    }

    [Fact]
    public void A_sole_founder_that_is_called_founds_only_if_the_caller_does_not_know_it()
    {
        var attempt = new JoinAttempt(Founder, [], Options);
        attempt.AddPeer("url-a", _now);
        Assert.IsType<JoinStep.Ask>(Run(attempt));

        RunMembers(Voters("a", "b"), "a");

        Assert.IsType<JoinStep.Found>(Run(attempt));
    }

    [Fact]
    public void A_sole_founder_that_is_removed_while_it_waits_founds_no_cluster()
    {
        RunMembers(Voters("a", "b", "c"), "ab", policy => policy with { Leader = null });
        var attempt = new JoinAttempt(Founder, [], Options);
        attempt.AddPeer("url-a", _now);
        Assert.IsType<JoinStep.Ask>(Run(attempt));

        RunMembers(Voters("a", "b"), "ab");

        Assert.IsType<JoinStep.GiveUp>(Run(attempt));
    }

    private static NodeId Id(string name) => new((ulong)(name[0] - 'a' + 1));

    private static Configuration Voters(params string[] names) =>
        new(0, Configuration.DefaultAlpha, names.Select(name => new Member(Id(name), MemberKind.Voter, $"url-{name}")));

    private static JoinAttempt Attempt(JoinRequest request, params string[] peers) =>
        new(request, (peers.Length > 0 ? peers : ["a", "b"]).Select(name => $"url-{name}"), Options);

    /// <summary>Returns a member that follows 'a', knows 'a' to 'e', and has heard from nobody for an hour.</summary>
    private static JoinPolicy Policy(Configuration members, string name)
    {
        ImmutableArray<NodeId> known = [.. "abcde".Select(other => Id($"{other}"))];
        return new JoinPolicy
        {
            ClusterId = ClusterId,
            Self = Id(name),
            Name = name,
            PeerUrl = $"url-{name}",
            Token = "token",
            AllowsChange = true,
            Journal = new JournalFacts(LogBase.Initial(members).Configurations, known, VouchesForFounders: true),
            Leader = Id("a"),
            NameOf = id => known.Contains(id) ? $"{(char)('a' + id.Value - 1)}" : null,
            SilenceOf = _ => TimeSpan.FromHours(1),
            MinSilence = MinSilence,
        };
    }

    private void RunEmpty(params string[] names)
    {
        foreach (var name in names)
        {
            _peers[name] = Attempt(Founder with { Name = name, PeerUrl = $"url-{name}" }).Answer;
        }
    }

    /// <param name="names">One letter for each member.</param>
    private void RunMembers(Configuration members, string names, Func<JoinPolicy, JoinPolicy>? adjust = null)
    {
        foreach (var name in names.Select(letter => $"{letter}"))
        {
            var policy = Policy(members, name);
            policy = adjust?.Invoke(policy) ?? policy;
            _peers[name] = request =>
            {
                if (policy.GetChange(request, NewId) is { } change)
                {
                    _changes.Add(change);
                }

                return policy.Answer(request);
            };
        }
    }

    /// <summary>Runs the attempt until it ends, or for ten seconds. Returns the last step.</summary>
    private JoinStep Run(JoinAttempt attempt)
    {
        for (var end = _now + TimeSpan.FromSeconds(10); ; _now += Options.HeartbeatInterval)
        {
            var step = attempt.Tick(_now);
            if (step is not JoinStep.Ask ask || _now >= end)
            {
                return step;
            }

            foreach (var (_, answer) in _peers.Where(peer => ask.Peers.Contains($"url-{peer.Key}")))
            {
                attempt.OnAnswer(answer(ask.Request), _now);
            }
        }
    }
}
