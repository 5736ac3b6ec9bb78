namespace PaxosStore.Simulator.SplitBrain;

/// <summary>
/// Checks the promises that the guarantees make about split brain. The checks read only the recorded history. They
/// never read a generation, so a wrong generation cannot excuse itself.
/// </summary>
internal static class Properties
{
    /// <summary>
    /// No member stops without a cause: its cluster was replaced, or it has bootstrapped in another's place.
    /// </summary>
    public static void CheckCause(Deployment deployment, Host member)
    {
        var own = deployment.Clusters[member.Cluster];
        var clocksWereWrong = deployment.Clusters.Any(cluster => cluster.HadWrongClock);
        var isReplaced = deployment
            .Clusters.Index()
            .Any(other =>
                other.Item.Store == own.Store
                && other.Index != member.Cluster
                && !own.Replaced.Has(other.Index)
                && (other.Index > member.Cluster || clocksWereWrong)
            );

        // The first cluster of a member must not lose it to a second one, whose disk it had in between.
        var isInOthersPlace = deployment.Hosts.Any(other =>
            ListsAsVoter(deployment, other, member)
            && (other.Cluster < member.Cluster || member.View.Voters.Count == 1 || clocksWereWrong)
        );
        Check(isReplaced || isInOthersPlace, "stopped without cause", member);
    }

    /// <summary>A replacement that is not forced does not happen beside a leader or a majority of its store.</summary>
    /// <param name="reached">The members of the store that it can call, or that can call it.</param>
    /// <param name="survivorsCluster">The cluster in which the recovered directory could vote again, or null.</param>
    public static void CheckReplacement(List<Host> reached, int? survivorsCluster)
    {
        var voters = reached.FindAll(host => host.View.Voters.Has(host.Index));
        foreach (var member in reached)
        {
            var intact =
                voters.Count(voter => voter.Cluster == member.Cluster) + (member.Cluster == survivorsCluster ? 1 : 0);
            Check(!member.HasLeader, "replaced beside a leader", member);
            Check(
                !voters.Contains(member) || 2 * intact <= member.View.Voters.Count,
                "replaced beside a majority",
                member
            );
        }
    }

    /// <summary>Checks a deployment in which nothing changes any more.</summary>
    public static void CheckSettled(Deployment deployment)
    {
        foreach (var member in deployment.Hosts.Where(host => host.MayServe))
        {
            foreach (
                var other in deployment.Hosts.Where(host =>
                    host.IsRunning && deployment.CanCall(host.Index, member.Index)
                )
            )
            {
                CheckCaller(deployment, other, member);
            }

            Check(!(member.IsLate && member.HasLeader), "elected a leader after the takeover", member);
            var mayWait =
                deployment.HasStandby && member.View.Replicas.Count > 0 && !ReachesOwnStandby(deployment, member);
            Check(member.HasLeader || mayWait || !deployment.HasMajority(member), "waits without cause", member);
        }
    }

    /// <summary>
    /// Of two generations that can connect in either direction, one stops. <see cref="CheckCause"/> makes sure that it
    /// is the earlier one.
    /// </summary>
    private static void CheckCaller(Deployment deployment, Host caller, Host member)
    {
        var cluster = deployment.Clusters[caller.Cluster];
        var isListed = caller.View.Members.Has(member.Index);
        var isOtherGeneration =
            caller.Cluster != member.Cluster && cluster.Store == deployment.Clusters[member.Cluster].Store;
        var knowsAddress = isListed || cluster.Unfenced.Has(member.Index);
        Check(!(caller.MayServe && isOtherGeneration && knowsAddress), "two generations serve", member);

        var isFencedByLaterGeneration = caller.Fence?.By.StoreId == cluster.Generation.StoreId;
        Check(
            !(isFencedByLaterGeneration && isListed && caller.Cluster == member.Cluster),
            "not told by a peer",
            member
        );
        Check(
            !(ListsAsVoter(deployment, caller, member) && member.View.Voters.Count == 1),
            "bootstrapped twice",
            member
        );
    }

    private static bool ListsAsVoter(Deployment deployment, Host other, Host member) =>
        member.Disk!.Value.IsBootstrappedByFlags
        && other is { MayServe: true, HasLeader: true }
        && other.View.Voters.Has(member.Index)
        && deployment.Clusters[other.Cluster].Store != deployment.Clusters[member.Cluster].Store;

    private static bool ReachesOwnStandby(Deployment deployment, Host voter) =>
        Deployment.Each(voter.View.Replicas).All(standby => deployment.AreConnected(voter, deployment.Hosts[standby]));

    private static void Check(bool holds, string property, Host member)
    {
        if (!holds)
        {
            throw new ViolationException(property, Deployment.NameOf(member.Index));
        }
    }
}
