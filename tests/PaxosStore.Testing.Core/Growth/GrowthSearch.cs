namespace PaxosStore.Testing.Growth;

/// <summary>What a search maximizes.</summary>
internal enum GrowthGoal
{
    /// <summary>Stored bytes far beyond those of the request: copies, rewrites and cascades.</summary>
    Amplification,

    /// <summary>Allocated bytes far beyond those of the request. They measure work, and trust no charge.</summary>
    Work,

    /// <summary>Stored bytes, from a request of any size.</summary>
    Size,
}

/// <summary>
/// Finds the plan under which a command costs the most. It tries each form of each field in a small store, and keeps
/// those that raise the cost, until none does.
/// </summary>
internal static class GrowthSearch
{
    private const int MaxPasses = 4;
    private const int FillerRounds = 2;

    // Without this allowance, the best request would be one that does nothing.
    private const int SmallRequestBytes = 1 << 10;

    public static GrowthPlan Find(GrowthPlan start, GrowthGoal goal)
    {
        // The first run pays for static initialization.
        Try(start, goal);
        var best = start;
        var costs = new Dictionary<string, long>();
        for (var pass = 0; pass < MaxPasses; pass++)
        {
            var before = best;
            var (bestCost, fields) = Try(best, goal);

            // The fillers matter only to a command that touches their records, so its own fields come first.
            foreach (var (path, forms) in fields.OrderBy(field => !GrowthPlan.IsOwn(field.Key)))
            {
                foreach (var form in Enumerable.Range(0, GrowthPlan.IsOwn(path) || goal != GrowthGoal.Size ? forms : 0))
                {
                    var candidate = best.With(path, form);
                    var cost = form == best.Choices.GetValueOrDefault(path) ? bestCost : GetCost(candidate);
                    if (cost > bestCost + GetMinGain(goal, path, bestCost))
                    {
                        (best, bestCost) = (candidate, cost);
                    }
                }
            }

            if (ReferenceEquals(best, before))
            {
                break;
            }
        }

        return best;

        // A pass repeats the candidates that followed the last gain of the pass before it.
        long GetCost(GrowthPlan plan)
        {
            var key = plan.ToString();
            return costs.TryGetValue(key, out var cost) ? cost : costs[key] = Try(plan, goal).Cost;
        }
    }

    /// <summary>A small gain can take the space that a large one needs, and allocations vary a little.</summary>
    private static long GetMinGain(GrowthGoal goal, string path, long cost) =>
        goal == GrowthGoal.Work || (goal == GrowthGoal.Amplification && GrowthPlan.IsOwn(path))
            ? Math.Abs(cost) / 5
            : Math.Abs(cost) / 50;

    private static (long Cost, OrderedDictionary<string, int> Fields) Try(GrowthPlan plan, GrowthGoal goal)
    {
        var store = new GrowthStore(quotaBytes: 0, callers: 1);
        var builder = new CommandBuilder(plan, () => store.View);
        for (var round = 0; round < FillerRounds; round++)
        {
            Array.ForEach(plan.Fillers, filler => store.Run(builder.BuildFiller(filler, Scale.Small)));
        }

        // The second run shows whether a client can repeat the cost.
        var cost = 0L;
        for (var run = 0; run < 2; run++)
        {
            var batch = store.Encode([builder.BuildAttack(Scale.Small)]);
            var (allocated, stored) = (GC.GetAllocatedBytesForCurrentThread(), store.View.Used.Bytes);
            store.Apply(batch);
            cost += goal switch
            {
                GrowthGoal.Amplification => store.View.Used.Bytes
                    - stored
                    - (4L * Math.Max(0, batch[0].Length - SmallRequestBytes)),
                GrowthGoal.Work => GC.GetAllocatedBytesForCurrentThread() - allocated - (16L * batch[0].Length),
                _ => store.View.Used.Bytes - stored,
            };
        }

        // Nobody can refuse an expiry, so its work counts for the plan that has prepared it.
        var beforeExpiry = GC.GetAllocatedBytesForCurrentThread();
        store.ExpireAll();
        cost += goal == GrowthGoal.Work ? GC.GetAllocatedBytesForCurrentThread() - beforeExpiry : 0;
        return (cost, builder.Fields);
    }
}
