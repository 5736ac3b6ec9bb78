namespace PaxosStore.Node.Actors;

/// <summary>Creates the messages for permanent node failures. Each includes the remedy.</summary>
internal static class NodeFailures
{
    public static NodeFailure Outdated(NodeContext node) =>
        new(
            $"{node.Settings.DataDirectory} is older than another member remembers, as after a restore of a disk "
                + $"image, so member {node.Self} ('{node.Settings.Name}') must not vote again. The server now starts "
                + "it again; an application must do so itself. It then replaces itself and sets the data aside"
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
                + "acknowledged writes. Save them with 'paxosctl offline export FILE --data-dir "
                + $"{node.Settings.DataDirectory}', and compare them with the cluster's data. Then start the member on "
                + "a new directory, where it replaces itself, and run 'paxosctl alarm disarm'"
        );
}
