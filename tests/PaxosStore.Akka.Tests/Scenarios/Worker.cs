namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>A singleton or entity that keeps writing to its resource and never checks its lease.</summary>
internal sealed class Worker(FencedResource resource) : UntypedActor, IWithTimers
{
    private readonly Holder _holder = new(
        Akka.Cluster.Cluster.Get(Context.System).SelfAddress,
        Context.Self.Path.Uid,
        PaxosLease.Of(Context).FencingToken
    );

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Timers.StartPeriodicTimer("write", "write", TimeSpan.FromMilliseconds(200));

    protected override void OnReceive(object message) => resource.Write(_holder);
}
