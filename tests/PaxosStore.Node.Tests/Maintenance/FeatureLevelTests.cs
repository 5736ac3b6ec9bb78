using PaxosStore.Node.Tests.MultiNode;

namespace PaxosStore.Node.Tests.Maintenance;

/// <summary>A cluster uses a command only from its feature level on.</summary>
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
    public async Task At_level_2_the_leader_forgets_removed_members()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        var store = fleet["a"].Store;
        await store.ExecuteAsync(RemovedMember, fleet.End);
        await fleet.EventuallyAsync("one member is left", () => store.View.Members.Keys.SequenceEqual([store.Status.MemberId]));
    }
}
