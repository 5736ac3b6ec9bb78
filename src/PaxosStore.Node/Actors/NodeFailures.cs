namespace PaxosStore.Node.Actors;

/// <summary>Creates the messages for permanent node failures. Each includes the remedy.</summary>
internal static class NodeFailures
{
    public static NodeFailure JournalLost(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') has voted before, but {node.Settings.DataDirectory} "
                + "does not hold its journal: it must not vote again. Bring the old directory back; or remove the "
                + $"member (etcdctl member remove {node.Self}), add it anew (etcdctl member add) and start it on an "
                + "empty directory with --initial-cluster-state existing. If the other members are no majority "
                + "without it, begin with 'paxosctl recover' on one of them. A new cluster beside the old one "
                + "needs an --initial-cluster-token of its own"
        );

    public static NodeFailure Removed(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') was removed from the cluster. To come back, add it "
                + "anew (etcdctl member add) and start it on an empty directory with --initial-cluster-state "
                + "existing"
        );

    public static NodeFailure Corrupt(NodeContext node, long slot) =>
        new(
            $"the state of member {node.Self} ('{node.Settings.Name}') differs from the other members' at "
                + $"slot {slot}: it must not be served. Alarm CORRUPT is up. Remove the member, add it anew on an "
                + "empty directory, and disarm the alarm (etcdctl alarm disarm)"
        );
}
