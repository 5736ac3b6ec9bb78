using Etcdserverpb;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// Sends the same random requests to two empty etcd endpoints, one after the other, and compares replies, errors (code
/// and text), revisions and watch events. The first endpoint defines the expected results. The seed determines all
/// requests.
/// </summary>
public sealed class DifferentialRun(string endpointA, string endpointB, int seed, int operations, bool overJson = false)
{
    /// <summary>Runs the comparison.</summary>
    public async Task<Report> RunAsync(CancellationToken cancellation = default)
    {
        using var reference = new EtcdClient(endpointA, overJson);
        using var tested = new EtcdClient(endpointB, overJson);
        var random = new Random(seed);
        var report = new Report(seed);
        var state = new GeneratorState(report);
        var keys = new KvGenerator(random, state);
        var leases = new LeaseOperations(random, state);
        var recipes = new RecipeOperations(random, state);
        await using var watch0 = new WatchPair(reference, tested, random, keys, state, report);
        await using var watch1 = new WatchPair(reference, tested, random, keys, state, report);
        WatchPair[] watches = [watch0, watch1];
        await DifferentialLoop.RunAsync(report, operations, StepAsync, cancellation);
        if (report.ReferenceLost is null)
        {
            await SettleAsync(watches);
        }

        return report;

        async Task StepAsync()
        {
            if (random.Next(100) < 4)
            {
                report.Begin("Watch", "Watch");
                await watches[random.Next(watches.Length)].StepAsync();
                return;
            }

            var operation = Next(random, state, keys, leases, recipes);
            report.Begin(operation.Service);
            if (operation.Request is CompactionRequest)
            {
                await SettleAsync(watches);
            }

            var reply = await operation.CompareAsync(reference, tested, state, report);
            if (reply is not null && operation.Request is CompactionRequest compaction)
            {
                state.CompactRevision = Math.Max(state.CompactRevision, compaction.Revision);
            }
        }
    }

    // Before a compaction all watchers must catch up, or the reference would lose previous values that it still has to
    // send.
    private static async Task SettleAsync(IEnumerable<WatchPair> watches)
    {
        foreach (var watch in watches)
        {
            await watch.SettleAsync();
        }
    }

    private static Operation Next(
        Random random,
        GeneratorState state,
        KvGenerator keys,
        LeaseOperations leases,
        RecipeOperations recipes
    )
    {
        var kind = random.Next(1000);
        if (kind < 290)
        {
            var request = keys.Range();
            return new Operation(
                "Range",
                request,
                async (c, _) => await c.Kv.RangeAsync(request),
                r => ReplyNormalizer.SortTies(state, request, (RangeResponse)r)
            );
        }

        if (kind < 560)
        {
            var request = keys.Put();
            return new Operation("Put", request, async (c, _) => await c.Kv.PutAsync(request));
        }

        if (kind < 630)
        {
            var request = keys.Delete();
            return new Operation("DeleteRange", request, async (c, _) => await c.Kv.DeleteRangeAsync(request));
        }

        if (kind < 885)
        {
            var request = keys.Txn();
            return new Operation(
                "Txn",
                request,
                async (c, _) => await c.Kv.TxnAsync(request),
                r => ReplyNormalizer.SortTies(state, request, (TxnResponse)r)
            );
        }

        if (kind < 900)
        {
            var request = keys.Compact();
            return new Operation("Compact", request, async (c, _) => await c.Kv.CompactAsync(request));
        }

        return kind < 960 ? leases.Next() : recipes.Next();
    }
}
