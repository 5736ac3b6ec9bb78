using Akka.Actor;
using Akka.Cluster;
using Akka.Persistence;

namespace Tally;

internal sealed record Greet;

internal sealed record Add(string Id, long Amount);

internal sealed record Added(long Amount);

internal sealed record Sum(long Total);

/// <summary>The singleton. It says where it runs.</summary>
internal sealed class Greeter : ReceiveActor
{
    public Greeter()
    {
        var address = Cluster.Get(Context.System).SelfAddress;
        Receive<Greet>(_ => Sender.Tell($"Hello from {address}\n"));
    }
}

/// <summary>A sharded entity, whose events are in the store.</summary>
internal sealed class Counter : ReceivePersistentActor
{
    private long _total;

    public Counter(string id)
    {
        PersistenceId = $"counters/{id}";
        Recover<Added>(added => _total += added.Amount);
        Command<Add>(add => Persist(new Added(add.Amount), added => Sender.Tell(new Sum(_total += added.Amount))));
    }

    public override string PersistenceId { get; }
}
