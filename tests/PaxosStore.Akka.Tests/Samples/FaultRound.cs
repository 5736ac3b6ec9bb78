using System.Diagnostics;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Samples;

public enum Fault
{
    Kill,
    Pause,
    Partition,
    TwoCrashes,
    Leave,
    OneLinkCut,
    StoreOutage,
    AllKilled,
}

/// <summary>Injects one fault into a working sample, and checks who survives.</summary>
/// <remarks>
/// The victim is the singleton's node. With embedded members it is the store's leader if that is to die, and another
/// node if not.
/// </remarks>
internal sealed class FaultRound(SampleCluster cluster, Fault fault, bool killsLeader)
{
    private static readonly TimeSpan LongFault = TimeSpan.FromMinutes(2);

    // Longer than a decision by a minority takes.
    private static readonly TimeSpan Outage = TimeSpan.FromSeconds(45);

    // The victim's session ends six to eight seconds after the fault.
    private static readonly TimeSpan UntilDecision = TimeSpan.FromSeconds(6);

    private readonly Stopwatch _clock = new();
    private string _takeover = "";

    /// <summary>Returns a line for the report.</summary>
    public async Task<string> RunAsync()
    {
        var holder = await cluster.SingletonHolderAsync();
        var victim = cluster.Servers is null ? await EmbeddedVictimAsync(holder) : holder;
        cluster.Healthy = [.. cluster.Nodes.Except([victim])];
        _clock.Start();
        await Task.WhenAll(InjectAsync(victim), KillServerAsync());
        await (cluster.Servers?.StartAllAsync() ?? Task.CompletedTask);
        var survivors = cluster.Healthy.Length;
        await cluster.RecoverAsync();
        return $"{cluster.Sample}: {fault}, victim has the singleton: {victim == holder}, "
            + $"store's leader hit: {killsLeader}; {survivors} survived{_takeover}";
    }

    private async Task<SampleNode> EmbeddedVictimAsync(SampleNode holder)
    {
        var leader = await cluster.EmbeddedLeaderAsync();
        return killsLeader ? leader : cluster.Nodes.Prepend(holder).First(node => node != leader);
    }

    // The store's leader dies while the nodes decide.
    private async Task KillServerAsync()
    {
        if (killsLeader && fault != Fault.AllKilled && cluster.Servers is { } servers)
        {
            var leader = servers.Members[await servers.LeaderAsync(LongFault)];
            await HoldUntilAsync(UntilDecision);
            leader.Kill();
        }
    }

    private Task InjectAsync(SampleNode victim) =>
        fault switch
        {
            Fault.Kill => StopAsync(victim, Signals.Kill),
            Fault.Leave => StopAsync(victim, Signals.Terminate),
            Fault.Pause => PauseAsync(victim),
            Fault.Partition => PartitionAsync(victim),
            Fault.TwoCrashes => CrashTwiceAsync(victim),
            Fault.OneLinkCut => CutOneLinkAsync(victim),
            Fault.StoreOutage => StopStoreAsync(),
            _ => KillAllAsync(victim),
        };

    private async Task StopAsync(SampleNode victim, int signal)
    {
        victim.Signal(signal);
        await AwaitTakeoverAsync();
        await AwaitExitAsync(victim);
    }

    private async Task PauseAsync(SampleNode victim)
    {
        victim.Signal(Signals.Stop);
        await AwaitTakeoverAsync();
        await HoldUntilAsync(LongFault);
        victim.Signal(Signals.Continue);
        await AwaitExitAsync(victim);
    }

    private async Task PartitionAsync(SampleNode victim)
    {
        await FilterAsync(victim, cluster.Healthy, isCut: true);
        await AwaitTakeoverAsync();

        // A node with an embedded member learns of its exclusion only when that member is back.
        await (cluster.Servers is null ? Task.CompletedTask : AwaitExitAsync(victim));
        await FilterAsync(victim, cluster.Healthy, isCut: false);
        await AwaitExitAsync(victim);
    }

    // The second crash comes while the nodes decide about the first, or after the takeover.
    private async Task CrashTwiceAsync(SampleNode victim)
    {
        victim.Kill();
        var (second, last) = (cluster.Healthy[0], cluster.Healthy[1]);
        await (killsLeader ? HoldUntilAsync(UntilDecision) : AwaitTakeoverAsync());
        cluster.Healthy = [last];
        second.Kill();
        _clock.Restart();
        _takeover = "";

        // One embedded member is no majority, so its node waits for the others.
        await (cluster.Servers is null ? HoldUntilAsync(Outage) : AwaitTakeoverAsync());
    }

    private async Task CutOneLinkAsync(SampleNode victim)
    {
        var other = cluster.Healthy[0];
        cluster.Healthy = cluster.Healthy[1..];
        await FilterAsync(victim, [other], isCut: true);
        await cluster.UntilAsync("one end exits", () => Task.FromResult(!victim.IsRunning || !other.IsRunning));
        cluster.Healthy = [.. cluster.Healthy, victim.IsRunning ? victim : other];
        await AwaitTakeoverAsync();
        await FilterAsync(victim, [other], isCut: false);
    }

    private async Task StopStoreAsync()
    {
        cluster.Healthy = cluster.Nodes;
        Array.ForEach([.. cluster.Servers!.Members], server => server.Kill());
        await HoldUntilAsync(Outage);
        await cluster.Servers.StartAllAsync();
        _clock.Restart();
        await AwaitTakeoverAsync();
    }

    private async Task KillAllAsync(SampleNode victim)
    {
        var dead = (await cluster.ReadRosterAsync()).Survivors;
        cluster.Healthy = [];
        await (killsLeader ? KillLeaderDuringWritesAsync(victim) : Task.CompletedTask);
        Array.ForEach(cluster.Nodes, node => node.Kill());
        Array.ForEach(cluster.Nodes, node => node.Start());
        await cluster.UntilAsync("the new nodes succeed the dead ones", async () =>
            !(await cluster.ReadRosterAsync()).Survivors.Intersect(dead).Any()
        );
    }

    // Each subscription writes once a second. The leader freezes for that long first, so that it dies with writes that
    // it has not answered.
    private async Task KillLeaderDuringWritesAsync(SampleNode embeddedLeader)
    {
        var server = cluster.Servers is { } servers ? servers.Members[await servers.LeaderAsync(LongFault)] : null;
        Action<int> signal = server is null ? embeddedLeader.Signal : server.Signal;
        signal(Signals.Stop);
        await HoldUntilAsync(_clock.Elapsed + TimeSpan.FromSeconds(1));
        signal(Signals.Kill);
    }

    private static async Task FilterAsync(SampleNode node, SampleNode[] others, bool isCut)
    {
        foreach (var other in others)
        {
            await node.FilterAsync(other, isCut);
            await other.FilterAsync(node, isCut);
        }
    }

    private async Task AwaitTakeoverAsync()
    {
        var (singleton, shards) = await cluster.AwaitWorkingAsync(cluster.Healthy, _clock);
        _takeover = $"; singleton after {singleton.TotalSeconds:F0} s, all shards after {shards.TotalSeconds:F0} s";
        await cluster.AwaitRecordedAsync(cluster.Healthy);
    }

    private Task AwaitExitAsync(SampleNode node) =>
        cluster.UntilAsync($"{node} exits by itself", () => Task.FromResult(!node.IsRunning));

    private Task HoldUntilAsync(TimeSpan duration) =>
        cluster.UntilAsync("the fault ends", () => Task.FromResult(_clock.Elapsed >= duration));
}
