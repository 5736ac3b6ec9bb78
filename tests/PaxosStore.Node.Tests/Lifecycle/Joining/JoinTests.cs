using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Tests.Lifecycle.Joining;

/// <summary>Lets a <see cref="JoinAttempt"/> ask members that answer with their <see cref="JoinPolicy"/>.</summary>
public sealed class JoinTests
{
    private const ulong ClusterId = 7;

    private static readonly PaxosOptions Options = new();
    private static readonly MemberId NewId = new(99);
    private static readonly TimeSpan MinSilence = TimeSpan.FromSeconds(3);

    private static readonly JoinRequest InitialMember = new("token", "c", "url-c", Directory: 0xC1, Run: 1)
    {
        BootstrapDigest = 5,
        AllowsChange = true,
    };

    // The initial member with the least peer URL.
    private static readonly JoinRequest First = InitialMember with { Name = "a", PeerUrl = "url-a", Directory = 0xA1 };

    // The running peers by name.
    private readonly Dictionary<string, Func<JoinRequest, JoinAnswer>> _peers = [];
    private readonly List<JoinChange> _changes = [];
    private TimeSpan _now;
    private TimeSpan _roundTrip;

    [Fact]
    public void The_first_initial_member_bootstraps_a_cluster_of_all_directories_after_it_has_listened()
    {
        RunEmpty("b", "c");

        var bootstrap = Assert.IsType<JoinStep.Bootstrap>(Run(Attempt(First, "b", "c")));

        Assert.Equal(
            [0xA1UL, 'b', 'c'],
            bootstrap.Directories.OrderBy(entry => entry.Key).Select(entry => entry.Value)
        );
        Assert.InRange(_now, MemberSettings.DefaultListenTime, 2 * MemberSettings.DefaultListenTime);
    }

    [Fact]
    public void Another_initial_member_bootstraps_nothing_and_enters_when_its_directory_is_named()
    {
        RunEmpty("a", "b");
        var attempt = Attempt(InitialMember);
        Assert.IsType<JoinStep.Ask>(Run(attempt));

        var two = Voters("a", "b");
        RunMembers(
            two.With([.. two.Members, new(Id("c"), MemberKind.Voter, "url-c", InitialMember.Directory)], 0),
            "a"
        );

        Assert.Equal(Id("c"), Assert.IsType<JoinStep.Enter>(Run(attempt)).Member);
        Assert.Empty(_changes);
    }

    [Fact]
    public void Initial_members_bootstrap_a_cluster_over_links_that_take_several_election_timeouts()
    {
        _roundTrip = 4 * Options.ElectionTimeout;
        RunEmpty("b", "c");

        Assert.IsType<JoinStep.Bootstrap>(Run(Attempt(First, "b", "c")));
    }

    [Fact]
    public void A_member_is_replaced_over_links_that_take_several_election_timeouts()
    {
        _roundTrip = 4 * Options.ElectionTimeout;
        RunMembers(Voters("a", "b", "c"), "ab");

        Run(Attempt(InitialMember));

        Assert.NotEmpty(_changes);
    }

    [Fact]
    public void Four_of_five_empty_initial_members_wait_for_the_fifth()
    {
        RunEmpty("b", "c", "d");
        var attempt = Attempt(First, "b", "c", "d", "e");

        Assert.IsType<JoinStep.Ask>(Run(attempt));
        Assert.Contains("no answer yet from url-e", attempt.Describe(_now), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(6UL)]
    public void An_empty_member_that_does_not_bootstrap_the_same_cluster_does_not_count(ulong? bootstrapDigest)
    {
        RunEmpty("c");
        var other = Attempt(InitialMember with { Name = "b", PeerUrl = "url-b", BootstrapDigest = bootstrapDigest });
        _peers["b"] = request => other.Answer(request, _now);

        Assert.IsType<JoinStep.Ask>(Run(Attempt(First, "b", "c")));
    }

    [Fact]
    public void A_survivor_prevents_a_new_cluster_even_after_it_has_failed()
    {
        RunMembers(Voters("a", "b", "c", "d", "e"), "e", policy => policy with { Leader = null });
        var attempt = Attempt(First, "b", "c", "d", "e");
        Run(attempt);
        Assert.Contains("paxosctl offline recover", attempt.Describe(_now), StringComparison.Ordinal);

        _peers.Clear();
        RunEmpty("b", "c", "d");

        Assert.IsType<JoinStep.Ask>(Run(attempt));
    }

    [Theory]
    [InlineData(MemberKind.Voter, MemberKind.Candidate)]
    [InlineData(MemberKind.NonVoting, MemberKind.NonVoting)]
    [InlineData(MemberKind.ReadReplica, MemberKind.ReadReplica)]
    public void One_change_replaces_a_silent_member_by_one_without_a_vote(MemberKind old, MemberKind expected)
    {
        RunMembers(Voters("a", "b", "c").With(Id("c"), old), "ab");
        var attempt = Attempt(InitialMember);
        Assert.IsType<JoinStep.Ask>(Run(attempt));
        var next = Assert.Single(_changes.Select(change => change.Next).Distinct());
        Assert.Equal([Id("a"), Id("b"), NewId], next.MemberIds.ToArray());
        var member = new Member(NewId, expected, "url-c", InitialMember.Directory);
        Assert.Equal(member with { Replaces = old == MemberKind.Voter ? Id("c") : null }, next.Find(NewId));

        RunMembers(next, "ab");

        Assert.Equal(NewId, Assert.IsType<JoinStep.Enter>(Run(attempt)).Member);
    }

    [Fact]
    public void The_leader_alone_replaces_nobody()
    {
        RunMembers(Voters("a", "b", "c"), "a");

        Run(Attempt(InitialMember));

        Assert.Empty(_changes);
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void A_member_that_any_other_has_heard_recently_stays(int silentSeconds, bool isReplaced)
    {
        var members = Voters("a", "b", "c", "d", "e");
        RunMembers(members, "abd");
        RunMembers(members, "e", policy => policy with { SilenceOf = _ => TimeSpan.FromSeconds(silentSeconds) });

        Run(Attempt(InitialMember));

        Assert.Equal(isReplaced, _changes.Count > 0);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_without_a_vote_cannot_prevent_a_replacement(bool autoJoins)
    {
        var voters = Voters("a", "b", "c");
        var members = voters.With([.. voters.Members, new Member(Id("d"), MemberKind.ReadReplica, "url-d", 1)], 1);
        RunMembers(members, "ab");
        RunMembers(members, "d", policy => policy with { SilenceOf = _ => TimeSpan.Zero, AllowsChange = autoJoins });
        Assert.Equal(autoJoins ? JoinVerdict.Occupied : JoinVerdict.Refused, _peers["d"](InitialMember).Verdict);

        Assert.IsType<JoinStep.Ask>(Run(Attempt(InitialMember)));

        Assert.Equal(Id("c"), _changes.FirstOrDefault()?.Previous?.Id);
    }

    [Fact]
    public void A_member_at_another_address_replaces_nobody()
    {
        RunMembers(Voters("a", "b", "c"), "abc");

        var step = Run(Attempt(InitialMember with { PeerUrl = "url-x" }));

        Assert.Contains(
            "has the peer URL url-c",
            Assert.IsType<JoinStep.GiveUp>(step).Reason,
            StringComparison.Ordinal
        );
        Assert.Empty(_changes);
    }

    [Fact]
    public void A_member_that_has_missed_the_leader_asks_it_again_after_a_majority_has_agreed()
    {
        var members = Voters("a", "b", "c", "d", "e");
        RunMembers(members, "bde");
        var attempt = Attempt(InitialMember);
        Run(attempt);
        Assert.Empty(_changes);

        RunMembers(members, "a");
        Run(attempt);

        Assert.NotEmpty(_changes);
    }

    [Fact]
    public void A_delayed_request_changes_nothing()
    {
        var leader = Policy(Voters("a", "b", "c").With(Id("c"), MemberKind.Voter), "a");

        Assert.NotNull(leader.GetChange(InitialMember with { AgreedVersion = 1 }, NewId));
        Assert.Null(leader.GetChange(InitialMember with { AgreedVersion = 0 }, NewId));
    }

    [Fact]
    public void Answers_to_an_earlier_process_do_not_count()
    {
        var attempt = Attempt(First, "b", "c");
        RunEmpty("b", "c");
        foreach (var (name, answer) in _peers.ToList())
        {
            _peers[name] = request => answer(request with { Run = 2 });
        }

        Assert.IsType<JoinStep.Ask>(Run(attempt));
    }

    [Fact]
    public void A_member_claims_the_entry_that_was_added_for_it()
    {
        var two = Voters("a", "b");
        var added = new Member(new MemberId(50), MemberKind.Candidate, "url-c");
        RunMembers(two.With([.. two.Members, added], 1), "ab");

        Run(Attempt(InitialMember));

        Assert.Equal(added with { Directory = InitialMember.Directory }, _changes[0].Next.Find(added.Id));
    }

    [Theory]
    [InlineData("token", "different initial-cluster-token")]
    [InlineData("name", "belongs to member 'c'")]
    [InlineData("stranger", "add it first (paxosctl member add url-x")]
    [InlineData("stranger with --join", "add it first (paxosctl member add url-x")]
    [InlineData("off here", "and 'paxosctl member add url-c'")]
    [InlineData("off there", "and 'paxosctl member add url-c'")]
    public void A_member_without_an_entry_stops_with_advice(string mistake, string advice)
    {
        var isOff = mistake.EndsWith("off there", StringComparison.Ordinal);
        RunMembers(Voters("a", "b", "c"), "ab", policy => policy with { AllowsChange = !isOff });
        var request = mistake switch
        {
            "token" => InitialMember with { Token = "other" },
            "name" => InitialMember with { Name = "x" },
            "stranger" => InitialMember with { Name = "x", PeerUrl = "url-x" },
            "stranger with --join" => InitialMember with { Name = "x", PeerUrl = "url-x", BootstrapDigest = null },
            "off here" => InitialMember with { AllowsChange = false },
            _ => InitialMember,
        };

        Assert.Contains(advice, Assert.IsType<JoinStep.GiveUp>(Run(Attempt(request))).Reason, StringComparison.Ordinal);
        Assert.Empty(_changes);
    }

    [Fact]
    public void A_sole_initial_member_that_is_called_bootstraps_only_if_the_caller_does_not_know_it()
    {
        var attempt = new JoinAttempt(InitialMember, [], Options);
        attempt.AddPeer("url-a", _now);
        Assert.IsType<JoinStep.Ask>(Run(attempt));

        RunMembers(Voters("a", "b"), "a");

        Assert.IsType<JoinStep.Bootstrap>(Run(attempt));
    }

    [Fact]
    public void A_sole_initial_member_ignores_an_entry_in_a_cluster_with_another_token()
    {
        var two = Voters("a", "b");
        RunMembers(two.With([.. two.Members, new Member(NewId, MemberKind.Candidate, "url-c")], 1), "ab");
        var attempt = new JoinAttempt(InitialMember with { Token = "other" }, [], Options);
        attempt.AddPeer("url-a", _now);

        Assert.IsType<JoinStep.Bootstrap>(Run(attempt));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(5UL, true)]
    public void A_member_that_knows_no_peer_claims_an_entry_that_a_caller_has_added_only_instead_of_bootstrapping(
        ulong? bootstrapDigest,
        bool claims
    )
    {
        var two = Voters("a", "b");
        RunMembers(two.With([.. two.Members, new Member(NewId, MemberKind.Candidate, "url-c")], 1), "ab");
        var attempt = new JoinAttempt(InitialMember with { BootstrapDigest = bootstrapDigest }, [], Options);
        attempt.AddPeer("url-a", _now);
        attempt.AddPeer("url-b", _now);

        Assert.IsNotType<JoinStep.Bootstrap>(Run(attempt));
        Assert.Equal(claims, _changes.Count > 0);
    }

    [Fact]
    public void A_sole_initial_member_that_is_removed_while_it_waits_bootstraps_no_cluster()
    {
        RunMembers(Voters("a", "b", "c"), "ab", policy => policy with { Leader = null });
        var attempt = new JoinAttempt(InitialMember, [], Options);
        attempt.AddPeer("url-a", _now);
        Assert.IsType<JoinStep.Ask>(Run(attempt));

        RunMembers(Voters("a", "b"), "ab");

        Assert.IsType<JoinStep.GiveUp>(Run(attempt));
    }

    [Fact]
    public void A_member_entry_that_another_cluster_has_added_by_mistake_keeps_no_initial_member_from_its_own()
    {
        var other = Voters("d", "e");
        other = other.With([.. other.Members, new Member(NewId, MemberKind.Candidate, "url-a")], 1);
        RunMembers(other, "de", policy => policy with { Generation = Generation.First(8, 0), Leader = Id("d") });
        RunEmpty("b", "c");
        var attempt = Attempt(First, "b", "c");
        attempt.AddPeer("url-d", _now);

        Assert.IsType<JoinStep.Bootstrap>(Run(attempt));
        Assert.Empty(_changes);
    }

    [Fact]
    public void A_survivor_of_a_former_cluster_does_not_delay_a_replacement()
    {
        var former = new Configuration(7, Configuration.DefaultAlpha, Voters("a", "b", "c", "d").Members);
        RunMembers(former, "d", policy => policy with { Generation = Generation.First(8, 0), Leader = null });
        RunMembers(Voters("a", "b", "c"), "ab");
        var attempt = Attempt(InitialMember);
        attempt.AddPeer("url-d", _now);

        Run(attempt);

        Assert.Equal(Id("c"), _changes[0].Previous?.Id);
    }

    [Fact]
    public void Another_cluster_at_a_stale_address_does_not_prevent_a_replacement()
    {
        RunMembers(Voters("d"), "d", policy => policy with { Generation = Generation.First(8, 0), Leader = Id("d") });
        RunMembers(Voters("a", "b", "c"), "ab");

        Assert.IsType<JoinStep.Ask>(Run(Attempt(InitialMember, "a", "b", "d")));

        Assert.Equal(Id("c"), _changes[0].Previous?.Id);
    }

    private static MemberId Id(string name) => new((ulong)(name[0] - 'a' + 1));

    private static Configuration Voters(params string[] names) =>
        new(
            0,
            Configuration.DefaultAlpha,
            names.Select(name => new Member(Id(name), MemberKind.Voter, $"url-{name}", Directory: 1))
        );

    private static JoinAttempt Attempt(JoinRequest request, params string[] peers) =>
        new(request, (peers.Length > 0 ? peers : ["a", "b"]).Select(name => $"url-{name}"), Options);

    /// <summary>Returns a member that follows 'a', knows 'a' to 'e', and has heard from nobody for an hour.</summary>
    private static JoinPolicy Policy(Configuration members, string name)
    {
        ImmutableArray<MemberId> known = [.. "abcde".Select(other => Id($"{other}"))];
        return new JoinPolicy
        {
            Generation = Generation.First(ClusterId, 0),
            Self = Id(name),
            Name = name,
            PeerUrl = $"url-{name}",
            Token = "token",
            AllowsChange = true,
            ActiveConfigurations = LogBase.Initial(members).Configurations,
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
            var attempt = Attempt(InitialMember with { Name = name, PeerUrl = $"url-{name}", Directory = name[0] });
            _peers[name] = request => attempt.Answer(request, _now);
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
        var inTransit = new Queue<JoinAnswer>();
        for (var end = _now + TimeSpan.FromSeconds(10); ; _now += Options.HeartbeatInterval)
        {
            var step = attempt.Tick(_now);
            if (step is not JoinStep.Ask ask || _now >= end)
            {
                return step;
            }

            foreach (var (_, answer) in _peers.Where(peer => ask.Peers.Contains($"url-{peer.Key}")))
            {
                inTransit.Enqueue(answer(ask.Request));
            }

            while (inTransit.TryPeek(out var next) && next.SentAt + _roundTrip <= _now)
            {
                attempt.OnAnswer(inTransit.Dequeue(), _now);
            }
        }
    }
}
