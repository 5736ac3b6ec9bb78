using Akka.Actor;
using PaxosStore.AkkaNet;

namespace Shop.Application;

/// <summary>The cluster singleton. It charges each order once a second.</summary>
internal sealed class Billing : LeaseHolderActor, IWithTimers
{
    private static readonly string[] OrderIds = ["1", "2", "3", "4"];

    public Billing(IActorRef orders)
    {
        var ledger = new Ledger(Context.System, "billing", Claim);
        ReceiveAsync<Tick>(async _ =>
        {
            await ledger.WriteAsync();
            Array.ForEach(OrderIds, id => orders.Tell(new Charge(id)));
            ScheduleTick();
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => ScheduleTick();

    private void ScheduleTick() => Timers.StartSingleTimer(nameof(Tick), new Tick(), TimeSpan.FromSeconds(1));

    private sealed record Tick;
}
