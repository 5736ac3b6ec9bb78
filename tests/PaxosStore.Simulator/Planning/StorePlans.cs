using PaxosStore.Consensus;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator;

/// <summary>Generates whole-store runs.</summary>
internal static class StorePlans
{
    /// <summary>Draws a usual run that is longer, so that leases can expire, and has larger snapshot pieces.</summary>
    public static Plan Draw(SplitMix r)
    {
        var plan = UsualPlans.Prolong(r, r.Below(16) == 0 ? RarePlans.DrawCorners(r) : UsualPlans.Draw(r));
        return WithStore(
            r,
            plan with
            {
                Clients = 3 + r.Below(5),
                PieceBytes = Plan.Pick(r, 300, 1_000, 4_000),
                Options = plan.Options with { MaxBatchBytes = Plan.Pick(r, 1 << 20, 1 << 20, 400, 60) },
            }
        );
    }

    /// <summary>Adds the steps of the clients, and the settings of the store.</summary>
    public static Plan WithStore(SplitMix r, Plan plan)
    {
        var hasZnodes = r.Below(5) < 2;

        // The other voters must always form a quorum without the node that diverges.
        var mayDiverge = plan is { Voters: >= 3, Churn: Churn.None };
        return plan with
        {
            Steps = Steps.Draw(r, plan, hasZnodes),
            RequestTimeout = Plan.ElectionTimeout * Plan.Pick(r, 3, 10, 10),

            // Such a share holds only a few requests, so that batches defer the others.
            BatchShare = r.Below(4) == 0 ? 1 + r.Below(40) : null,
            DivergingNode = mayDiverge && r.Below(2) == 0 ? r.Below(plan.FirstNodes) : null,
            AwaitsContainers = hasZnodes && r.Below(10) == 0,
        };
    }
}
