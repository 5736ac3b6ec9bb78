using PaxosStore.AkkaNet;

namespace Shop.Application;

/// <summary>A sharded entity. Its claim is that of its shard.</summary>
internal sealed class Order : LeaseHolderActor
{
    public Order(string id)
    {
        var ledger = new Ledger(Context.System, $"orders/{id}", Claim);
        ReceiveAsync<Charge>(_ => ledger.WriteAsync());
    }
}

internal sealed record Charge(string OrderId);
