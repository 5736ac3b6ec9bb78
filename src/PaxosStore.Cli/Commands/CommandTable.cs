using PaxosStore.Cli.ZooKeeper;

namespace PaxosStore.Cli.Commands;

/// <summary>All commands and options of <c>paxosctl</c>. Parsing and help use these tables.</summary>
internal static class CommandTable
{
    /// <summary>All options, in the order of the help.</summary>
    internal static IReadOnlyList<CtlOption> Options { get; } =
    [
        new(
            "endpoints",
            "ADDRESSES",
            "Addresses of members, tried in turn (default 127.0.0.1:2379; also PAXOSCTL_ENDPOINTS)."
        ),
        new("cacert", "FILE", "Authorities of the members' certificates, for https:// (also PAXOSCTL_CACERT)."),
        new("cert", "FILE", "Certificate of this client (also PAXOSCTL_CERT)."),
        new("key", "FILE", "Private key of the certificate (also PAXOSCTL_KEY)."),
        new("timeout", "SECONDS", "How long to wait for an answer (default 10)."),
        new(
            "user",
            "NAME[:PASSWORD]",
            "User, if the cluster checks users; asks for a missing password (also PAXOSCTL_USER)."
        ),
        new("write-out", "FORMAT", "table (default) or json.", "w"),
        new("data-dir", "DIR", "Data directory of a node that does not run."),
        new(
            "revision-bump",
            "N",
            "How far the revision jumps ahead of the backup's (default 1000000000; 0 for data of an etcd)."
        ),
        new("slot", "N", "The last slot to read (default: the end of the log)."),
        new("ignore-log", null, "Ignore writes that a killed etcd left only in its log."),
        new(
            "initial-cluster",
            "MEMBERS",
            "Members of the new cluster as name=http://host:port,..., for the printed commands."
        ),
        new("i-accept-data-loss", null, "Go on without a question."),
        new("learner", null, "Leave the new member without a vote until 'member promote'."),
        new("rev", "REVISION", "Revision to compare at (default: the newest one that all members have)."),
    ];

    /// <summary>All commands, in the order of the help.</summary>
    internal static IReadOnlyList<Command> All { get; } =
    [
        new("status", [], "Show the role, the progress and the errors of every endpoint.", StatusCommands.StatusAsync)
        {
            Options = ["write-out"],
            Details =
                "Ends with 1 when an endpoint does not answer or reports an error. 'applied' is the last log "
                + "entry that a member has executed. A member that stays behind is slow or cut off.",
        },
        new("member list", [], "Show the members of the cluster.", MemberCommands.ListAsync)
        {
            Options = ["write-out"],
        },
        new(
            "member add",
            ["PEER-URL"],
            "Add a member with the peer URL PEER-URL, and print the command that starts it.",
            MemberCommands.AddAsync
        )
        {
            Options = ["learner"],
            Details =
                "Add the member first, then start it. It gets its vote by itself once it has caught up; with "
                + "--learner it waits for 'member promote'. To replace a dead member, remove the old one "
                + "first. To replace a running member, add the new one first.",
        },
        new("member promote", ["ID"], "Give a member without a vote its vote.", MemberCommands.PromoteAsync),
        new("member update", ["ID", "PEER-URL"], "Change the peer URL of a member.", MemberCommands.UpdateAsync),
        new("member remove", ["ID"], "Remove a member; its node then stops by itself.", MemberCommands.RemoveAsync)
        {
            Details =
                "Fails if too few running members with a vote would remain. The removed node's data "
                + "directory is useless afterwards.",
        },
        new("move-leader", ["ID"], "Make another member lead.", StatusCommands.MoveLeaderAsync),
        new("snapshot save", ["FILE"], "Write a backup of the cluster's state to FILE.", SnapshotCommands.SaveAsync)
        {
            Details =
                "The first endpoint that answers sends the backup and keeps serving. FILE appears once it is "
                + "complete, checked and on the disk; until then its name is FILE.part. An existing FILE is "
                + "replaced.",
        },
        new("snapshot status", ["FILE"], "Check a backup and show what is in it.", SnapshotCommands.StatusAsync)
        {
            Options = ["write-out"],
            Online = false,
        },
        new(
            "snapshot restore",
            ["FILE"],
            "Make a data directory for a node of a new cluster from a backup, or from an etcd's data.",
            SnapshotCommands.RestoreAsync
        )
        {
            Options = ["data-dir", "revision-bump", "initial-cluster", "ignore-log"],
            Online = false,
            Details =
                "FILE is a backup of PaxosStore, a snapshot of etcd, or the data directory of a stopped "
                + "etcd. Run the command once for every node of the new cluster, with the same FILE and a new "
                + "directory each; the nodes load it at their first start. Data of an etcd keeps its revisions "
                + "and history. With a backup of PaxosStore, the revision jumps ahead of all revisions of the "
                + "old cluster, and clients load everything anew, so that no client sees time go back; "
                + "--revision-bump 0 keeps revisions and history there too.",
        },
        new(
            "zookeeper copy",
            ["FROM", "TO"],
            "Copy a tree of znodes from a ZooKeeper into this store.",
            TreeCopy.RunAsync
        )
        {
            Options = ["user", "timeout", "cacert", "cert", "key"],
            Online = false,
            Details =
                "FROM and TO are [tls://]HOST:PORT[/PATH] of ZooKeeper's protocol, such as zk1:2181/kafka. "
                + "Stop the programs that write first. The copy keeps data, ACLs, versions, times and sequence "
                + "numbers. It leaves out ephemeral znodes and /zookeeper, and replaces no znode. --user is a "
                + "digest identity for both sides; at FROM it needs the rights READ and ADMIN, which "
                + "ZooKeeper's super user has everywhere.",
        },
        new("log list", [], "List a stopped node's log entries after its snapshot.", LogCommands.ListAsync)
        {
            Options = ["data-dir", "slot"],
            Online = false,
        },
        new("log export", ["FILE"], "Save a stopped node's state up to a slot as a backup.", LogCommands.ExportAsync)
        {
            Options = ["data-dir", "slot"],
            Online = false,
        },
        new(
            "recover",
            [],
            "After the loss of a majority: make a new cluster of one from one surviving node.",
            RecoverCommand.RunAsync
        )
        {
            Options = ["data-dir", "i-accept-data-loss"],
            Online = false,
            Details =
                "The last resort: writes that only lost members had are gone. Stop all members first. Take "
                + "the directory of the member that has applied the most, and never start the others on their "
                + "old directories again. If you can bring back a majority, do that instead.",
        },
        new(
            "auth-off",
            [],
            "After the loss of root's password: switch users and roles off at a node's next start.",
            AuthOffCommand.RunAsync
        )
        {
            Options = ["data-dir"],
            Online = false,
            Details =
                "Stop one member, run this on its data directory, and start it again. Once the cluster "
                + "serves, no member checks users and roles any more; the cluster keeps them. Then set a "
                + "password and switch them on again.",
        },
        new("alarm list", [], "Show the active alarms.", AlarmCommands.ListAsync) { Options = ["write-out"] },
        new("alarm disarm", [], "End all alarms. Remove their cause first.", AlarmCommands.DisarmAsync),
        new("compact", ["REVISION"], "Delete the history of keys below REVISION.", StorageCommands.CompactAsync),
        new(
            "defrag",
            [],
            "Return free space of every endpoint to its file system; reads and writes go on.",
            StorageCommands.DefragAsync
        ),
        new("hashkv", [], "Compare the keys of all endpoints.", StorageCommands.HashKvAsync)
        {
            Options = ["rev", "write-out"],
            Details = "Ends with 1 when two endpoints differ at the same revision, or one does not answer.",
        },
    ];

    /// <summary>Returns the command that the arguments start with, or null.</summary>
    internal static Command? Find(IReadOnlyList<string> words) =>
        All.FirstOrDefault(command => command.Words.Split(' ') is var own && own.SequenceEqual(words.Take(own.Length)));

    /// <summary>Returns the option with the given long or short name, or null.</summary>
    internal static CtlOption? Option(string name) =>
        Options.FirstOrDefault(option => option.Name == name || option.Short == name);
}
