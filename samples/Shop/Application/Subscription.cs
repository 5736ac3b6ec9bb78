using Akka.Actor;
using Akka.Event;
using Akka.Persistence;

namespace Shop.Application;

/// <summary>
/// A persistent entity that renews itself once a second. Sharding remembers it, so after a crash it returns without
/// any message.
/// </summary>
internal sealed class Subscription : ReceivePersistentActor, IWithTimers
{
    private const int Price = 10;
    private const int SnapshotInterval = 10;

    private Account _account = new(Month: 0, Paid: 0);

    public Subscription(string customer)
    {
        PersistenceId = $"subscriptions/{customer}";
        Recover<SnapshotOffer>(offer => _account = (Account)offer.Snapshot);
        Recover<Renewed>(Apply);
        Recover<RecoveryCompleted>(_ => Start());
        Command<Subscribe>(_ => Sender.Tell(new Subscribed(customer)));
        Command<Tick>(_ => Persist(new Renewed(_account.Month + 1, Price), OnRenewed));

        // The store keeps its keys in memory, so delete what the snapshot replaces.
        Command<SaveSnapshotSuccess>(saved =>
        {
            DeleteMessages(saved.Metadata.SequenceNr);
            DeleteSnapshots(new SnapshotSelectionCriteria(saved.Metadata.SequenceNr - 1));
        });
        Command<DeleteMessagesSuccess>(_ => { });
        Command<DeleteSnapshotsSuccess>(_ => { });
    }

    public override string PersistenceId { get; }

    public ITimerScheduler Timers { get; set; } = null!;

    private void Start()
    {
        Console.WriteLine($"{PersistenceId} starts in month {_account.Month} and has paid {_account.Paid}");
        ScheduleTick();
    }

    private void OnRenewed(Renewed renewed)
    {
        Apply(renewed);
        Log.Info("{0} renewed for month {1} and has paid {2}", PersistenceId, _account.Month, _account.Paid);
        if (LastSequenceNr % SnapshotInterval == 0)
        {
            SaveSnapshot(_account);
        }

        ScheduleTick();
    }

    private void Apply(Renewed renewed) => _account = new Account(renewed.Month, _account.Paid + renewed.Price);

    private void ScheduleTick() => Timers.StartSingleTimer(nameof(Tick), new Tick(), TimeSpan.FromSeconds(1));

    private sealed record Tick;
}

internal sealed record Subscribe(string Customer);

internal sealed record Subscribed(string Customer);

internal sealed record Renewed(int Month, int Price);

internal sealed record Account(int Month, int Paid);
