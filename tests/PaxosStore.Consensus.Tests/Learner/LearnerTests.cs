namespace PaxosStore.Consensus.Tests;

public class LearnerTests
{
    private const int Slots = 8;
    private static readonly MemberId N1 = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly Ballot First = new(1, N1);
    private static readonly Ballot Second = new(2, N2);
    private static readonly LogBase Start = LogBase.Initial(new Configuration([N1, N2, new MemberId(3)]));

    /// <summary>
    /// Messages of two leaderships arrive in any order, repeated and with gaps. The second leader may propose another
    /// value for a slot that was not chosen under the first, and that value becomes chosen. The learner must deliver
    /// the chosen values only, in order and once.
    /// </summary>
    [Fact]
    public void A_learner_delivers_chosen_values_once_and_in_order()
    {
        var whole = 0;
        for (ulong seed = 0; seed < 2_000; seed++)
        {
            if (Run(new SplitMix(seed)) == Slots)
            {
                whole++;
            }
        }

        Assert.True(whole > 100, $"only {whole} learned everything");
    }

    /// <summary>No leader may exist until this member knows the configuration of the other one.</summary>
    [Fact]
    public void A_member_catches_up_from_an_unknown_peer_that_polls_it_although_a_reply_is_lost()
    {
        var options = new PaxosOptions();
        var unknown = new MemberId(7);
        var acceptor = new Acceptor(N1, Start, options);
        var learner = new Learner(N1, Start, options);

        var hint = acceptor.Step(unknown, new Fetch(new Slot(6), Count: 0), TimeSpan.Zero).ImmediateMessages;
        learner.Step(N1, Assert.Single(hint, m => m.To == N1).Message, TimeSpan.Zero);

        var fetches = 0;
        for (var now = TimeSpan.Zero; now < 10 * options.ElectionTimeout; now += options.HeartbeatInterval)
        {
            fetches += learner.Tick(now).ImmediateMessages.Count(m => m.To == unknown && m.Message is Fetch);
            learner.Step(unknown, new Pong(now, Role.Learner), now);
        }

        Assert.True(fetches > 1, $"the learner asked {fetches} times");
    }

    private static long Run(SplitMix random)
    {
        var chosenUnderFirst = random.Below(Slots + 1);
        var first = Enumerable
            .Range(1, Slots)
            .Select(s => new Value(new Ballot(1, default), TimeSpan.Zero, s, []))
            .ToArray();
        var second = first
            .Select(
                (v, i) => i < chosenUnderFirst || random.Below(2) == 0 ? v : v with { Ballot = new Ballot(2, default) }
            )
            .ToArray();
        var learner = new Learner(new MemberId(3), Start, new PaxosOptions { LearnerWindow = 1 + random.Below(Slots) });
        var delivered = 0L;
        for (var step = 0; step < 40; step++)
        {
            var effects = learner.Step(
                N2,
                Say(random, chosenUnderFirst, first, second),
                TimeSpan.FromMilliseconds(step * 10)
            );
            foreach (var chosen in effects.Deliver)
            {
                Assert.Equal(new Slot(++delivered), chosen.Slot);
                Assert.Equal(second[delivered - 1], chosen.Value);
            }

            Assert.Equal(new Slot(delivered), learner.LastDeliveredSlot);
            Assert.True(learner.HighestChosenSlot >= learner.LastDeliveredSlot);
        }

        return delivered;
    }

    private static Message Say(SplitMix random, int chosenUnderFirst, Value[] first, Value[] second)
    {
        var isFirst = random.Below(2) == 0;
        var from = random.Below(Slots);
        var length = 1 + random.Below(Slots - from);
        var (ballot, values, max) = isFirst ? (First, first, chosenUnderFirst) : (Second, second, Slots);
        var chosen = new Slot(random.Below(max + 1));
        return random.Below(3) switch
        {
            0 => new LocallyAccepted(ballot, new Slot(from + 1), [.. values.Skip(from).Take(length)], chosen),
            1 => new ChosenUpTo(ballot, chosen),
            _ => new Entries(
                new Slot(from + 1),
                [.. second.Skip(from).Take(random.Below(3))],
                new Slot(Math.Max(from, chosen.Number))
            ),
        };
    }

    [Fact]
    public void A_learner_that_stays_behind_tries_its_peers_in_turn()
    {
        var learner = new Learner(N1, Start, new PaxosOptions());
        learner.Step(N2, new ChosenUpTo(Second, new Slot(3)), TimeSpan.Zero);

        var asked = new List<MemberId>();
        for (var ms = 0; ms <= 2_000; ms += 100)
        {
            var now = TimeSpan.FromMilliseconds(ms);
            foreach (var (to, _, message) in learner.Tick(now).ImmediateMessages.ToList())
            {
                if (message is Ping ping)
                {
                    learner.Step(to, new Pong(now, Role.Learner, ping.IsOrdered), now);
                }

                if (message is not Fetch fetch || to == N1)
                {
                    continue;
                }

                Assert.Equal(new Slot(1), fetch.From);
                asked.Add(to);
            }
        }

        Assert.Equal([N2, new MemberId(3)], asked.Distinct().Order());
        Assert.True(asked.Count <= 12, $"asked {asked.Count} times in two seconds");
        Assert.All(asked.Zip(asked.Skip(1)), pair => Assert.NotEqual(pair.First, pair.Second));
    }
}
