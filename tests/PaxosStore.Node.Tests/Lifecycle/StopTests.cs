using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Tests.Lifecycle;

public sealed class StopTests
{
    [Fact]
    public async Task No_request_waits_for_a_member_that_has_stopped_during_its_start()
    {
        await using var cluster = new InProcessCluster();
        var store = cluster.Start("a", ["a", "absent"]).Store;
        var early = store.ExecuteAsync(new SequenceCommand([]), cluster.End).AsTask();

        await cluster.StopAsync("a");

        await Assert.ThrowsAsync<KvException>(() => early);
        Task[] late =
        [
            store.ExecuteAsync(new SequenceCommand([]), cluster.End).AsTask(),
            store.ReadAsync(ReadConsistency.Linearizable, cluster.End).AsTask(),
        ];
        foreach (var request in late)
        {
            var error = await Assert.ThrowsAsync<KvException>(() => request);
            Assert.Equal((KvErrorCode.Stopped, KvOutcome.DidNotHappen), (error.Code, error.Outcome));
        }
    }
}
