namespace PaxosStore.Consensus.Tests;

/// <summary>
/// The acceptors of a cluster whose members have changed one at a time. Change i is in slot 2i, governs from the next
/// slot on, and was accepted by a quorum of configuration i − 1. Each acceptor knows that some changes were chosen. It
/// has accepted others but does not know whether they were chosen. The last change might not have reached a quorum.
/// </summary>
internal sealed class ChangingCluster
{
    private static readonly Ballot LeaderBallot = new(1, new NodeId(2));
    private readonly List<Configuration> _configurations;
    private readonly Dictionary<NodeId, Acceptor> _acceptors = [];
    private readonly NodeId _nodeUnderTest;
    private readonly SafetyRules _rules;

    public ChangingCluster(Random random, NodeId nodeUnderTest, SafetyRules rules)
    {
        _nodeUnderTest = nodeUnderTest;
        _rules = rules;
        _configurations =
        [
            new Configuration(
                0,
                1,
                Enumerable.Range(2, random.Next(2, 6)).Select(i => new Member(new NodeId((ulong)i), MemberKind.Voter))
            ),
        ];
        var length = random.Next(1, 6);
        JoinChangeIndex = random.Next(1, length + 1);
        for (var i = 1; i <= length; i++)
        {
            _configurations.Add(_configurations[^1].With(Change(random, i == JoinChangeIndex), change: 0));
        }

        // The last change may or may not be chosen.
        ChosenChangeCount = length - random.Next(2);
        if (ChosenChangeCount < JoinChangeIndex)
        {
            ChosenChangeCount = length;
        }

        Build(random, length);
    }

    /// <summary>Gets the index of the change that added the node under test as a candidate.</summary>
    public int JoinChangeIndex { get; }

    /// <summary>Gets the number of changes that a quorum has accepted.</summary>
    public int ChosenChangeCount { get; }

    /// <summary>Gets whether the node under test has ever been a voter.</summary>
    public bool HadVote => _configurations.Take(ChosenChangeCount + 1).Any(c => c.IsVoter(_nodeUnderTest));

    /// <summary>
    /// Starts the node under test at <paramref name="joinedVersion"/> with an empty journal, and returns whether it is
    /// admitted. All members answer.
    /// </summary>
    public bool Admits(int joinedVersion)
    {
        var self = new Acceptor(
            _nodeUnderTest,
            BaseAt(joinedVersion),
            new PaxosOptions(),
            incarnation: 99,
            hasLostRecords: false,
            joinedAt: joinedVersion,
            nonce: 0,
            _rules
        );
        var effects = self.Tick(TimeSpan.Zero);
        if (effects.Stop != StopReason.None)
        {
            return false;
        }

        Outgoing[] hellos = [.. effects.ImmediateMessages];
        foreach (var hello in hellos)
        {
            Outgoing[] answers =
            [
                .. _acceptors[hello.To].Step(_nodeUnderTest, hello.Message, TimeSpan.Zero).AfterDurable,
            ];
            foreach (var answer in answers)
            {
                var welcomeEffects = self.Step(hello.To, answer.Message, TimeSpan.Zero);
                if (welcomeEffects.Stop != StopReason.None)
                {
                    return false;
                }

                if (welcomeEffects.Records.OfType<AdmittedRecord>().Any())
                {
                    return true;
                }
            }
        }

        return false;
    }

    private IEnumerable<Member> Change(Random random, bool joins)
    {
        var members = _configurations[^1].Members;
        if (joins)
        {
            return [.. members, new Member(_nodeUnderTest, MemberKind.Candidate)];
        }

        var others = members.Where(m => m.Id != _nodeUnderTest).ToList();
        var candidate = members.FirstOrDefault(m => m.Id == _nodeUnderTest && m.Kind == MemberKind.Candidate);
        var nodeToRemove = others.Count == 0 ? default : others[random.Next(others.Count)].Id;
        return random.Next(4) switch
        {
            0 when candidate is not null => [.. others, candidate with { Kind = MemberKind.Voter }],
            1 or 0 => [.. members, new Member(new NodeId((ulong)(10 + _configurations.Count)), MemberKind.Voter)],
            _ when others.Count > 1 || members.Any(m => m.Id == _nodeUnderTest && m.Kind == MemberKind.Voter) =>
            [
                .. members.Where(m => m.Id != nodeToRemove),
            ],
            _ => members.Select(m => m with { Address = "moved" }),
        };
    }

    private void Build(Random random, int length)
    {
        var nodes = _configurations.SelectMany(c => c.Nodes).Where(n => n != _nodeUnderTest).Distinct().ToArray();
        var accepted = nodes.ToDictionary(n => n, _ => new HashSet<int>());
        for (var i = 1; i <= length; i++)
        {
            var voters = _configurations[i - 1].Voters;
            var quorum = voters
                .OrderBy(_ => random.Next())
                .Take(i <= ChosenChangeCount ? voters.Length / 2 + 1 : random.Next(voters.Length / 2 + 1));
            foreach (var voter in quorum.Where(v => v != _nodeUnderTest))
            {
                accepted[voter].Add(i);
            }
        }

        foreach (var node in nodes)
        {
            // A node that was added later knows the configuration that added it.
            var first = _configurations.FindIndex(c => c.Nodes.Contains(node));
            var lastKnownChange =
                first >= ChosenChangeCount ? ChosenChangeCount : random.Next(first, ChosenChangeCount + 1);
            var acceptor = new Acceptor(
                node,
                BaseAt(lastKnownChange),
                new PaxosOptions(),
                incarnation: node.Value,
                hasLostRecords: false,
                joinedAt: null,
                nonce: 0,
                _rules
            );
            acceptor.Recover([
                new AdmittedRecord(),
                .. accepted[node]
                    .Where(i => i > lastKnownChange)
                    .Select(i => new AcceptRecord(SlotOf(i), LeaderBallot, ValueOf(i))),
            ]);
            _acceptors[node] = acceptor;
        }
    }

    private LogBase BaseAt(int change) =>
        new(SlotOf(change), default, [new EffectiveConfiguration(SlotOf(change).Next, _configurations[change])]);

    private Value ValueOf(int change) => new(new Ballot(1, default), TimeSpan.Zero, 0, [], _configurations[change]);

    private static Slot SlotOf(int change) => new(2 * change);
}
