namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>A singleton or entity that writes to its resource for each message, and five times a second.</summary>
internal sealed class Worker : LeaseHolderActor, IWithTimers
{
    private readonly IPaxosStoreClient _store = PaxosStoreExtension.Get(Context.System).Client;

    public Worker(FencedResource resource)
    {
        var node = Akka.Cluster.Cluster.Get(Context.System).SelfAddress;
        var holder = new Holder(node, Context.Self.Path.Uid, Claim.FencingToken);
        Receive<string>(_ => resource.Write(holder));
        ReceiveAsync<Job>(async job =>
        {
            resource.Write(holder);
            await job.RunAsync(Claim, _store);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Timers.StartPeriodicTimer("write", "write", TimeSpan.FromMilliseconds(200));
}

/// <summary>Work that a test puts into a worker's mailbox.</summary>
internal sealed record Job(Func<LeaseClaim, IPaxosStoreClient, Task> RunAsync);
