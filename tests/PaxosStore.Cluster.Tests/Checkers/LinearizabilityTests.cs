using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that the checker accepts exactly the linearizable histories.</summary>
public class LinearizabilityTests
{
    [Fact]
    public void Concurrent_operations_may_take_effect_in_either_order() =>
        AssertAccepted(
            Histories.Put(0, 10, "a", "v1"),
            Histories.Put(1, 9, "a", "v2"),
            Histories.Get(2, 3, "a", "v2"),
            Histories.Get(4, 5, "a", "v1")
        );

    [Fact]
    public void An_unknown_write_may_take_effect_late() =>
        AssertAccepted(
            Histories.Unknown(OperationKind.Put, 0, "a", "v1"),
            Histories.Get(1, 2, "a", null),
            Histories.Get(3, 4, "a", "v1")
        );

    [Fact]
    public void An_unknown_write_may_never_take_effect() =>
        AssertAccepted(Histories.Unknown(OperationKind.Put, 0, "a", "v1"), Histories.Get(1, 2, "a", null));

    [Fact]
    public void A_chain_of_unknown_writes_is_followed() =>
        AssertAccepted(
            Histories.Unknown(OperationKind.Put, 0, "a", "v1"),
            Histories.Unknown(OperationKind.CompareAndSet, 0, "a", "v2") with
            {
                Expected = "v1",
            },
            Histories.Get(1, 2, "a", "v2")
        );

    [Fact]
    public void Equal_times_count_as_concurrent() =>
        AssertAccepted(Histories.Put(0, 5, "a", "v1"), Histories.Get(5, 6, "a", null));

    [Fact]
    public void A_stale_read_is_rejected() =>
        AssertRejected(Histories.Put(0, 1, "a", "v1"), Histories.Put(2, 3, "a", "v2"), Histories.Get(4, 5, "a", "v1"));

    [Fact]
    public void A_lost_acknowledged_write_is_rejected() =>
        AssertRejected(Histories.Put(0, 1, "a", "v1"), Histories.Get(2, 3, "a", null));

    [Fact]
    public void A_write_applied_twice_is_rejected() =>
        AssertRejected(
            Histories.Put(0, 1, "a", "v1"),
            Histories.Put(2, 3, "a", "v2"),
            Histories.Get(4, 5, "a", "v2"),
            Histories.Get(6, 7, "a", "v1")
        );

    [Fact]
    public void An_unknown_write_applied_twice_is_rejected() =>
        AssertRejected(
            Histories.Unknown(OperationKind.Put, 0, "a", "v1"),
            Histories.Get(1, 2, "a", "v1"),
            Histories.Put(3, 4, "a", "v2"),
            Histories.Get(5, 6, "a", "v2"),
            Histories.Get(7, 8, "a", "v1")
        );

    [Fact]
    public void Reads_that_go_back_in_time_are_rejected() =>
        AssertRejected(
            Histories.Put(0, 1, "a", "v1"),
            Histories.Put(2, 20, "a", "v2"),
            Histories.Get(3, 4, "a", "v2"),
            Histories.Get(5, 6, "a", "v1")
        );

    [Fact]
    public void Two_successful_swaps_of_the_same_value_are_rejected() =>
        AssertRejected(
            Histories.Put(0, 1, "a", "v1"),
            Histories.Cas(2, 9, "a", "v1", "v2"),
            Histories.Cas(3, 8, "a", "v1", "v3")
        );

    [Fact]
    public void A_failed_comparison_with_a_matching_value_is_rejected() =>
        AssertRejected(Histories.Put(0, 1, "a", "v1"), Histories.CasRefused(2, 3, "a", "v1", "v2", "v1"));

    [Fact]
    public void A_delete_that_returns_a_wrong_value_is_rejected() =>
        AssertRejected(Histories.Put(0, 1, "a", "v1"), Histories.Delete(2, 3, "a", "d", "v9"));

    [Fact]
    public void A_search_that_exceeds_its_budget_fails() =>
        Assert.Contains(
            "undecided",
            LinearizabilityChecker
                .Check([Histories.Put(0, 1, "a", "v1"), Histories.Get(2, 3, "a", "v1")], stepsPerKey: 1)
                .ToString(),
            StringComparison.Ordinal
        );

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_long_correct_history_is_accepted_until_one_read_is_corrupted(int seed)
    {
        var history = LinearizableHistory(new Random(seed), clients: 8, operations: 2_000);
        AssertAccepted(history);

        var reads = history.Index().Where(o => o.Item is { Kind: OperationKind.Get, Seen: not null }).ToArray();
        var (index, read) = reads[reads.Length / 2];
        history[index] = read with { Seen = "v-from-nowhere" };
        AssertRejected(history);
    }

    /// <summary>
    /// Many writes have an unknown outcome, as when all members are down. The search needs to place only those whose
    /// values a client saw.
    /// </summary>
    [Fact]
    public void Histories_with_many_unknown_outcomes_are_decided()
    {
        var unknown = Enumerable
            .Range(0, 100)
            .Select(i =>
                (i % 3) switch
                {
                    0 => Histories.Unknown(OperationKind.Put, i, "a", $"v{i}"),
                    1 => Histories.Unknown(OperationKind.CompareAndSet, i, "a", $"v{i}") with
                    {
                        Expected = $"v{i - 1}",
                    },
                    _ => Histories.Unknown(OperationKind.Delete, i, "a", $"d{i}"),
                }
            )
            .ToArray();
        AssertAccepted([
            .. unknown,
            Histories.Get(200, 201, "a", "v61"),
            Histories.Get(202, 203, "a", null),
            Histories.Get(204, 205, "a", "v4"),
        ]);
        AssertRejected([
            .. unknown,
            Histories.Get(200, 201, "a", "v61"),
            Histories.Get(202, 203, "a", "v60"),
            Histories.Get(204, 205, "a", "v61"),
        ]);
    }

    [Fact]
    public void The_result_matches_a_brute_force_search()
    {
        var random = new Random(7);
        var accepted = 0;
        for (var round = 0; round < 3_000; round++)
        {
            var history = RandomHistory(random);
            var expected = FitsInSomeOrder(
                RegisterCalls.From(history),
                new HashSet<RegisterCall>(ReferenceEqualityComparer.Instance),
                state: 0
            );
            accepted += expected ? 1 : 0;
            Assert.True(
                expected == (LinearizabilityChecker.Check(history).ToString() == "clean"),
                string.Join('\n', history.Select(o => o.ToString()))
            );
        }

        Assert.InRange(accepted, 500, 2_500);
    }

    private static Operation[] RandomHistory(Random random) =>
        [
            .. Enumerable
                .Range(0, random.Next(3, 7))
                .Select(i =>
                {
                    var call = random.Next(20);
                    var value = $"v{i}";
                    var other = $"v{random.Next(6)}";
                    var ret = call + random.Next(1, 12);
                    return random.Next(8) switch
                    {
                        0 => Histories.Put(call, ret, "a", value),
                        1 => Histories.Cas(call, ret, "a", random.Next(3) == 0 ? null : other, value),
                        2 => Histories.CasRefused(
                            call,
                            ret,
                            "a",
                            other,
                            value,
                            random.Next(2) == 0 ? null : $"v{random.Next(6)}"
                        ),
                        3 => Histories.Unknown(OperationKind.Put, call, "a", value),
                        4 => Histories.Unknown(OperationKind.CompareAndSet, call, "a", value) with { Expected = other },
                        5 => Histories.Unknown(OperationKind.Delete, call, "a", value),
                        _ => Histories.Get(call, ret, "a", random.Next(3) == 0 ? null : other),
                    };
                }),
        ];

    private static bool FitsInSomeOrder(IReadOnlyList<RegisterCall> calls, HashSet<RegisterCall> placed, int state)
    {
        var rest = calls.Where(c => !placed.Contains(c)).ToArray();
        if (rest.All(c => c.Optional))
        {
            return true;
        }

        var earliestReturn = rest.Min(c => c.Return);
        foreach (var call in rest.Where(c => c.Call <= earliestReturn))
        {
            if (!call.TryApply(state, out var next))
            {
                continue;
            }

            placed.Add(call);
            var fits = FitsInSomeOrder(calls, placed, next);
            placed.Remove(call);
            if (fits)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Generates a correct history: clients overlap at random, and each operation takes effect at a random time between
    /// its call and its return.
    /// </summary>
    private static Operation[] LinearizableHistory(Random random, int clients, int operations)
    {
        var free = new long[clients];
        var plan = Enumerable
            .Range(0, operations)
            .Select(i =>
            {
                var client = random.Next(clients);
                var call = free[client] + random.Next(1, 5);
                var effect = call + random.Next(1, 20);
                free[client] = effect + random.Next(1, 20);
                return (Call: call, Effect: effect, Return: free[client], Index: i);
            })
            .OrderBy(p => p.Effect)
            .ToArray();

        string? state = null;
        return
        [
            .. plan.Select(p =>
            {
                switch (random.Next(4))
                {
                    case 0:
                        state = $"v{p.Index}";
                        return Histories.Put(p.Call, p.Return, "a", state);
                    case 1:
                        var before = state;
                        state = $"v{p.Index}";
                        return Histories.Cas(p.Call, p.Return, "a", before, state);
                    default:
                        return Histories.Get(p.Call, p.Return, "a", state);
                }
            }),
        ];
    }

    private static void AssertAccepted(params Operation[] operations) =>
        Assert.Equal("clean", LinearizabilityChecker.Check(operations).ToString());

    private static void AssertRejected(params Operation[] operations) =>
        Assert.Contains(
            "not linearizable",
            LinearizabilityChecker.Check(operations).ToString(),
            StringComparison.Ordinal
        );
}
