using Akka.Actor;
using Akka.Cluster;
using PaxosStore.AkkaNet;
using PaxosStore.Client;

namespace Shop.Application;

/// <summary>The fenced resource: a key that accepts writes only from the current holder of a lease.</summary>
internal sealed class Ledger(ActorSystem system, string name, LeaseClaim claim)
{
    private readonly IPaxosStoreClient _store = PaxosStoreExtension.Get(system).Client;
    private readonly string _entry = $"{claim.FencingToken} {Cluster.Get(system).SelfAddress}";
    private string? _status;

    public async Task WriteAsync()
    {
        try
        {
            var write = Transaction.If(claim.Guard).Then(Operation.Put($"shop/{name}", _entry));
            var result = await _store.CommitAsync(write, claim.Lost);
            Report(result.Succeeded ? $"writes with token {claim.FencingToken}" : "was fenced out");
        }
        catch (OperationCanceledException) when (claim.Lost.IsCancellationRequested)
        {
            Report("has lost its lease");
        }
        catch (PaxosStoreException e)
        {
            Report($"cannot write: {e.Message}");
        }
    }

    private void Report(string status)
    {
        if (status != _status)
        {
            Console.WriteLine($"{name} {status}");
            _status = status;
        }
    }
}
