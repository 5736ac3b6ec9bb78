using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Tests.MultiNode;

namespace PaxosStore.Node.Tests.Maintenance;

/// <summary>A cluster accepts a command only after it has reached the command's feature level.</summary>
public sealed class FeatureLevelTests
{
    private static readonly PublishMemberCommand RemovedMember = new(7, "removed", []);

    [Fact]
    public async Task A_command_above_the_level_never_reaches_the_log()
    {
        await using var fleet = await Fleet.FormAsync("max-feature-level = 1", "a");
        var store = fleet["a"].Store;
        await store.ExecuteAsync(RemovedMember, fleet.End);
        var forget = new ForgetMemberCommand(RemovedMember.MemberId);
        foreach (var command in (KvCommand[])[forget, new SequenceCommand([forget])])
        {
            var error = await Assert.ThrowsAsync<KvException>(() => store.ExecuteAsync(command, fleet.End).AsTask());
            Assert.Equal(KvErrorCode.FeatureLevelTooLow, error.Code);
        }

        Assert.Contains(RemovedMember.MemberId, store.View.Members);
    }

    [Fact]
    public async Task A_member_below_the_cluster_feature_level_cannot_join()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet["a"].Admin.AddMemberAsync(fleet.PeerUrl("b"), nonVoting: false, fleet.End);
        fleet.Start("b", ["a", "b"], existing: true, adjust: settings => settings with { MaxFeatureLevel = 1 });
        Assert.StartsWith(
            $"the cluster is at feature level {FeatureLevel.Latest}",
            await fleet.FailureAsync("b"),
            StringComparison.Ordinal
        );
        await fleet.PutAsync("a", "key", "value");
    }

    [Fact]
    public async Task A_read_replica_needs_level_4()
    {
        await using var fleet = await Fleet.FormAsync("max-feature-level = 3", "a");
        var adding = fleet["a"].Admin.AddReplicaAsync(fleet.PeerUrl("b"), fleet.End).AsTask();
        Assert.Equal(KvErrorCode.FeatureLevelTooLow, (await Assert.ThrowsAsync<KvException>(() => adding)).Code);
        Assert.Single(fleet["a"].Store.Status.Members);
    }

    [Fact]
    public async Task At_level_2_the_leader_forgets_removed_members()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        var store = fleet["a"].Store;
        await store.ExecuteAsync(RemovedMember, fleet.End);
        await fleet.EventuallyAsync("one member is left", () =>
            store.View.Members.Keys.SequenceEqual([store.Status.MemberId])
        );
    }
}
