using Akka.Actor;

namespace Shop.Application;

/// <summary>Starts the subscriptions of new customers. It asks until each answers, as Akka may lose messages.</summary>
internal sealed class SignUp : ReceiveActor, IWithTimers
{
    private readonly string[] _customers;

    public SignUp(IActorRef subscriptions, string[] customers)
    {
        _customers = customers;
        Receive<Subscribe>(subscribe => subscriptions.Tell(subscribe));
        Receive<Subscribed>(subscribed => Timers.Cancel(subscribed.Customer));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        foreach (var customer in _customers)
        {
            Timers.StartPeriodicTimer(customer, new Subscribe(customer), TimeSpan.FromSeconds(2));
        }
    }
}
