using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Akka.Persistence.Journal;

namespace Shop.Application;

/// <summary>
/// A persistent entity that renews itself once a second. Sharding remembers it, so after a crash it returns without
/// any message.
/// </summary>
internal sealed class Subscription : ReceivePersistentActor, IWithTimers
{
    private const string IdPrefix = "subscriptions/";
    private const int Price = 10;
    private const int SnapshotInterval = 10;

    private Account _account = new(Month: 0, Paid: 0);
    private long _counted;

    public Subscription(string customer)
    {
        PersistenceId = IdPrefix + customer;
        Recover<SnapshotOffer>(offer => _account = (Account)offer.Snapshot);
        Recover<Renewed>(Apply);
        Recover<RecoveryCompleted>(_ => Start());
        Command<Subscribe>(_ => Sender.Tell(new Subscribed(customer)));
        Command<Tick>(_ => Renew(new Renewed(_account.Month + 1, Price)));
        Command<Counted>(counted => _counted = counted.SequenceNr);

        // The store keeps its keys in memory, so delete what the snapshot replaces.
        Command<SaveSnapshotSuccess>(saved =>
        {
            // A projection never gets an event that is deleted before it is handled.
            DeleteMessages(Math.Min(saved.Metadata.SequenceNr, _counted));
            DeleteSnapshots(new SnapshotSelectionCriteria(saved.Metadata.SequenceNr - 1));
        });
        Command<DeleteMessagesSuccess>(_ => { });
        Command<DeleteSnapshotsSuccess>(_ => { });
    }

    public override string PersistenceId { get; }

    public ITimerScheduler Timers { get; set; } = null!;

    public static string CustomerOf(string persistenceId) => persistenceId[IdPrefix.Length..];

    private void Start()
    {
        Console.WriteLine($"{PersistenceId} starts in month {_account.Month} and has paid {_account.Paid}");
        ScheduleTick();
    }

    private void Renew(Renewed renewed) => Persist(new Tagged(renewed, [Revenue.Tag]), _ => OnRenewed(renewed));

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

internal interface IForCustomer
{
    string Customer { get; }
}

internal sealed record Subscribe(string Customer) : IForCustomer;

internal sealed record Subscribed(string Customer);

internal sealed record Renewed(int Month, int Price);

internal sealed record Account(int Month, int Paid);
