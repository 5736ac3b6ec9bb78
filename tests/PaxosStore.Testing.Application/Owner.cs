using System.Diagnostics;
using Akka.Actor;
using PaxosStore.AkkaNet;
using PaxosStore.Client;

namespace PaxosStore.Testing.Application;

/// <summary>
/// The singleton, or the only entity of a shard. It asks the store again and again whether it is the owner, and prints
/// each confirmation. It never checks its claim first, so the harness sees all that the claim would let it do.
/// </summary>
internal sealed class Owner : ReceiveActor, IWithTimers
{
    private readonly IPaxosStoreClient _store = PaxosStoreExtension.Get(Context.System).Client;
    private readonly string _name;
    private readonly Workload _workload;
    private readonly LeaseClaim? _claim;

    public Owner(string name, Workload workload)
    {
        _name = name;
        _workload = workload;
        _claim = workload.HasLeases ? PaxosLease.Of(Context) : null;
        ReceiveAsync<Tick>(_ => WorkAsync());
        if (workload.IsCareless)
        {
            var terminated = Context.System.WhenTerminated;
            _claim?.Lost.Register(() => Task.Run(() => WriteAfterLossAsync(terminated)));
        }

        // These messages only start the entity.
        Receive<string>(_ => { });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Self.Tell(new Tick(), Self);

    private async Task WorkAsync()
    {
        await AskAsync(_workload.Writes, _claim?.Lost ?? default);
        Timers.StartSingleTimer(nameof(Tick), new Tick(), _workload.Interval);
    }

    /// <summary>Acts like a long handler that ignores the loss: it writes until its guard fails.</summary>
    private async Task WriteAfterLossAsync(Task terminated)
    {
        while (!terminated.IsCompleted)
        {
            if (await AskAsync(writes: true, CancellationToken.None) is false)
            {
                Console.WriteLine(FacadeProtocol.FencedLine);
                return;
            }

            await Task.Delay(_workload.Interval);
        }
    }

    /// <summary>Returns whether the guard has held, or null if the store has not answered.</summary>
    private async Task<bool?> AskAsync(bool writes, CancellationToken cancellation)
    {
        var key = $"akka/owners/{_name}";
        var request = Transaction
            .If(_claim is null ? [] : [_claim.Guard])
            .Then(writes ? Operation.Put(key, "") : Operation.Get(key));
        var sentAt = Stopwatch.GetTimestamp();
        try
        {
            if (!(await _store.CommitAsync(request, cancellation)).Succeeded)
            {
                return false;
            }

            var answeredAt = Stopwatch.GetTimestamp();
            var heldAt = _claim?.IsHeld == true ? answeredAt : sentAt;
            Console.WriteLine(new Confirmation(_name, _claim?.FencingToken ?? 0, heldAt, answeredAt));
            return true;
        }
        catch (Exception e) when (e is PaxosStoreException or OperationCanceledException)
        {
            return null;
        }
    }

    private sealed record Tick;
}
