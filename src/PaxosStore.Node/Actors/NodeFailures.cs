namespace PaxosStore.Node.Actors;

/// <summary>Creates the messages for permanent node failures. Each includes the remedy.</summary>
internal static class NodeFailures
{
    public static NodeFailure JournalLost(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') has voted before, but {node.Settings.DataDirectory} "
                + "does not contain the member's journal, so the member must not vote again. Restore the original "
                + "directory, or move this one away and start the member again: it replaces itself. If the "
                + "other members do not form a majority, first run 'paxosctl recover' on one of them. To create a "
                + "separate cluster, use a different --initial-cluster-token. The same applies to a founder that "
                + "started only after a membership change"
        );

    public static NodeFailure MemberOfOtherCluster(NodeContext node, ulong cluster) =>
        new(
            $"cluster {cluster:x} has a member at this peer URL, so this one does not found a new cluster in "
                + $"{node.Settings.DataDirectory}. If the member lost its directory, move this one away and start the "
                + "member again: it replaces itself. To keep this directory's store, stop the other cluster or remove "
                + "this URL from it. Founders of one cluster need the same --initial-cluster, "
                + "--initial-cluster-token and backup"
        );

    public static NodeFailure Removed(NodeContext node) =>
        new(
            $"member {node.Self} ('{node.Settings.Name}') was removed from the cluster. To rejoin, move away "
                + $"{node.Settings.DataDirectory}, and start the member with --join and the peer URL of a member"
        );

    public static NodeFailure Corrupt(NodeContext node, long slot) =>
        new(
            $"the log or state of member {node.Self} ('{node.Settings.Name}') differs from that of the other members "
                + $"at slot {slot}, so it stops. Keep {node.Settings.DataDirectory}: it may hold the only copy of "
                + "acknowledged writes. Save them with 'paxosctl log export FILE --data-dir "
                + $"{node.Settings.DataDirectory}', and compare them with the cluster's data. Then start the member on "
                + "a new directory, where it replaces itself, and run 'paxosctl alarm disarm'"
        );
}
