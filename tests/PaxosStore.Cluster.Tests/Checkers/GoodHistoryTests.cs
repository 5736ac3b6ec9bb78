using PaxosStore.Testing;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>
/// Verifies that the checkers accept random histories of a correct store, and reject them once an event is
/// falsified.
/// </summary>
public class GoodHistoryTests
{
    private static readonly int HistoryCount = Profile.Cases(1_000);

    [Fact]
    public void Every_checker_accepts_correct_histories()
    {
        for (var seed = 0; seed < HistoryCount; seed++)
        {
            var store = Store(seed);
            AssertClean(seed, RevisionChecker.Check(store.Operations, store.Log));
            AssertClean(seed, LinearizabilityChecker.Check(store.Operations));
            AssertClean(seed, LeaseChecker.Check(store.Operations, store.Log, store.SeenAt, allEnded: true));
            AssertClean(seed, WatchChecker.Check(Subscriptions(store), store.Log));
        }
    }

    [Fact]
    public void A_read_of_an_unwritten_value_is_rejected()
    {
        for (var seed = 0; seed < HistoryCount / 10; seed++)
        {
            var store = Store(seed);
            var read = store.Operations.FindIndex(o =>
                o is { Kind: OperationKind.Get, Seen: not null, Serializable: false }
            );
            if (read < 0)
            {
                continue;
            }

            store.Operations[read] = store.Operations[read] with { Seen = "v-from-nowhere" };
            Assert.False(RevisionChecker.Check(store.Operations, store.Log).IsClean, $"seed {seed}");
            Assert.False(LinearizabilityChecker.Check(store.Operations).IsClean, $"seed {seed}");
        }
    }

    [Fact]
    public void A_missing_watch_event_is_rejected()
    {
        for (var seed = 0; seed < HistoryCount / 10; seed++)
        {
            var store = Store(seed);
            var watch = store.Watch(new Subscription(1, "", previous: true));
            var reply = watch.Streams.SelectMany(s => s.Replies).Last(r => r.Events.Count > 0);
            foreach (var stream in watch.Streams)
            {
                stream.Replies.Remove(reply);
            }

            Assert.False(WatchChecker.Check([watch], store.Log).IsClean, $"seed {seed}");
        }
    }

    private static ModelStore Store(int seed)
    {
        var store = new ModelStore(new Random(seed));
        store.Run(clients: 4, operations: 60);
        return store;
    }

    private static IEnumerable<Subscription> Subscriptions(ModelStore store) =>
        [
            store.Watch(new Subscription(1, "", previous: true)),
            store.Watch(new Subscription(2, "", fragment: true)),
            store.Watch(new Subscription(3, "load/a", noDelete: true)),
            store.Watch(new Subscription(4, "load/b", previous: true, noPut: true)),
        ];

    private static void AssertClean(int seed, Verdict verdict) =>
        Assert.True(verdict.IsClean, $"seed {seed}: {verdict}");
}
