using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Client;

namespace Shop.Application;

/// <summary>The projection, a singleton. It adds up each customer's payments, each exactly once.</summary>
internal sealed class Revenue : ReceiveActor
{
    public const string Tag = "payment";

    private const string OffsetKey = "revenue/offset";

    public Revenue(IActorRef subscriptions)
    {
        var (system, self, log) = (Context.System, Self, Context.GetLogger());
        var backoff = RestartSettings.Create(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(10), randomFactor: 0.2);
        RestartSource
            .WithBackoff(() => Source.From(() => ProjectAsync(system)), backoff)
            .RunForeach(counted => self.Tell(counted), Context.Materializer());
        Receive<Counted>(counted =>
        {
            log.Info("{0} has brought {1} up to month {2}", counted.Customer, counted.Total, counted.Month);
            subscriptions.Tell(counted);
        });
    }

    private static async IAsyncEnumerable<Counted> ProjectAsync(
        ActorSystem system,
        [EnumeratorCancellation] CancellationToken stop = default
    )
    {
        var store = PaxosStoreExtension.Get(system).Client;
        var queries = PersistenceQuery.Get(system).ReadJournalFor<PaxosReadJournal>(PaxosReadJournal.Identifier);
        var stored = await store.GetAsync(OffsetKey, stop);
        var revision = stored?.ModRevision ?? 0;
        var payments = queries.EventsByTag(Tag, Offset.Sequence(stored?.Value.ReadJson<long>() ?? 0));
        await foreach (var payment in payments.RunAsAsyncEnumerable(system).WithCancellation(stop))
        {
            var renewed = (Renewed)payment.Event;
            var key = $"revenue/{payment.PersistenceId}";
            var total = await store.GetJsonAsync<int>(key, stop) + renewed.Price;

            // One transaction, so a crash stores both or neither. The condition stops a second instance.
            var offset = ((Sequence)payment.Offset).Value;
            var update = Transaction
                .If(Condition.ModRevision(OffsetKey, revision))
                .Then(Operation.Put(key, Bytes.Json(total)), Operation.Put(OffsetKey, Bytes.Json(offset)));
            var result = await store.CommitAsync(update, stop);
            if (!result.Succeeded)
            {
                yield break;
            }

            revision = result.Revision;
            yield return new Counted(
                Subscription.CustomerOf(payment.PersistenceId),
                payment.SequenceNr,
                renewed.Month,
                total
            );
        }
    }
}

/// <summary>The projection has handled a customer's events up to a sequence number.</summary>
internal sealed record Counted(string Customer, long SequenceNr, int Month, int Total) : IForCustomer;
