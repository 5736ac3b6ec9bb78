using Akka.Actor;
using Akka.Cluster;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;

namespace PaxosStore.Testing.Application;

/// <summary>Turns each call of the harness into one message to a facade actor, on this node or on another.</summary>
internal sealed class Driver(ActorSystem system, bool hasRoster)
{
    public static string NameOf(UniqueAddress node) => $"{node.Address.Host}:{node.Address.Port}#{node.Uid}";

    public string[] NameSelfIfUp() =>
        Cluster.Get(system).SelfMember is { Status: MemberStatus.Up } self ? [NameOf(self.UniqueAddress)] : [];

    public int CountReachable()
    {
        var state = Cluster.Get(system).State;
        return state.Members.Except(state.Unreachable).Count(member => member.Status == MemberStatus.Up);
    }

    /// <summary>
    /// Returns the nodes of the cluster once it is at rest, and none before. Until the downing provider has recorded
    /// exactly these nodes, it still writes to the store, and may down one of them.
    /// </summary>
    public async Task<string[]> ListSettledNodesAsync(CancellationToken cancellation)
    {
        var state = Cluster.Get(system).State;
        if (!state.Unreachable.IsEmpty || state.Members.Any(member => member.Status != MemberStatus.Up))
        {
            return [];
        }

        var nodes = state.Members.Select(node => NameOf(node.UniqueAddress));
        if (!hasRoster)
        {
            return [.. nodes];
        }

        var store = PaxosStoreExtension.Get(system).Client;
        var roster = await store.GetJsonAsync<Roster>($"akka/clusters/{system.Name}/roster", cancellation);
        return roster is { Caller: null } && nodes.ToHashSet().SetEquals(roster.Survivors) ? roster.Survivors : [];
    }

    public async Task<FacadeAnswer> AskAsync(FacadeCall call)
    {
        var cluster = Cluster.Get(system);
        var members = cluster.State.Members;
        var node = members.IsEmpty ? cluster.SelfAddress : members[call.Node % members.Count].Address;
        var isRemote = node != cluster.SelfAddress;
        var local = PaxosStoreExtension.Get(system).Facade;
        ICanTell facade = isRemote ? system.ActorSelection(local.Path.ToStringWithAddress(node)) : local;
        try
        {
            return await AskAsync(facade, call) with { IsRemote = isRemote };
        }
        catch (PaxosStoreException e)
        {
            return new FacadeAnswer { Error = e.Message, MayHaveHappened = e.Outcome == Outcome.Unknown };
        }
    }

    private static async Task<FacadeAnswer> AskAsync(ICanTell facade, FacadeCall call)
    {
        switch (call.Request)
        {
            case FacadeRequest.Get:
                var read = await facade.AskAsync(new Get(call.Key), call.Timeout);
                return new FacadeAnswer(Succeeded: true, read.Revision)
                {
                    Value = read.Entry?.Value.ToString(),
                    ModRevision = read.Entry?.ModRevision ?? 0,
                };
            case FacadeRequest.Put:
                var put = await facade.AskAsync(new Put(call.Key, call.Value), call.Timeout);
                return new FacadeAnswer(Succeeded: true, put.Revision);
            case FacadeRequest.CompareAndSet:
                var swap = new CompareAndSet(call.Key, call.Revision, call.Value) { TimeToLive = call.TimeToLive };
                var swapped = await facade.AskAsync(swap, call.Timeout);
                return new FacadeAnswer(swapped.Succeeded, swapped.Revision);
            case FacadeRequest.Renew:
                var renewal = await facade.AskAsync(new Renew(call.Key, call.Revision), call.Timeout);
                return new FacadeAnswer(renewal.Renewed);
            case FacadeRequest.DeleteIf:
                var isUnchanged = Condition.ModRevision(call.Key, call.Revision);
                var delete = new Txn(Transaction.If(isUnchanged).Then(Operation.Delete(call.Key)));
                var deleted = await facade.AskAsync(delete, call.Timeout);
                return new FacadeAnswer(deleted.Succeeded, deleted.Revision);
            default:
                throw new ArgumentOutOfRangeException(nameof(call));
        }
    }

    /// <summary>The downing provider's record. It has a caller while a roll call runs.</summary>
    private sealed record Roster(string[] Survivors, string? Caller);
}
