namespace PaxosStore.Node.Actors;

/// <summary>Creates the messages for permanent node failures. Each includes the remedy.</summary>
internal static class NodeFailures
{
    public static NodeFailure JournalLost(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') has voted before, but {node.Settings.DataDirectory} "
                + "does not contain the member's journal, so the member must not vote again. Restore the original "
                + $"directory, or run 'paxosctl member replace {node.Settings.Name}' and start the node on an empty "
                + "directory with --initial-cluster-state existing. If the "
                + "other members do not form a majority, first run 'paxosctl recover' on one of them. To create a "
                + "separate cluster, use a different --initial-cluster-token"
        );

    public static NodeFailure Removed(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') was removed from the cluster. To rejoin, delete "
                + $"{node.Settings.DataDirectory}, which this start may have refilled, and start the node with "
                + "--initial-cluster-state existing. If no replacement has been added yet ('paxosctl member replace' "
                + "adds one), run 'paxosctl member add' before that start"
        );

    public static NodeFailure Corrupt(NodeContext node, long slot) =>
        new(
            $"the state of member {node.Self} ('{node.Settings.Name}') differs from that of the other members "
                + $"at slot {slot}. This member stops serving its data and raises the CORRUPT alarm. Replace the "
                + "member (paxosctl member replace), and disarm the alarm (paxosctl alarm disarm)"
        );
}
