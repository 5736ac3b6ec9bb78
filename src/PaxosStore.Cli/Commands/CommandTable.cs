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
            "Member addresses, tried in order (default 127.0.0.1:2379; env PAXOSCTL_ENDPOINTS)."
        ),
        new("cacert", "FILE", "CA bundle for verifying server certificates (env PAXOSCTL_CACERT)."),
        new("cert", "FILE", "TLS client certificate (env PAXOSCTL_CERT)."),
        new("key", "FILE", "Private key of the client certificate (env PAXOSCTL_KEY)."),
        new("timeout", "SECONDS", "Request timeout (default 10)."),
        new(
            "user",
            "NAME[:PASSWORD]",
            "User name and password. If you omit the password, paxosctl prompts for it (env PAXOSCTL_USER)."
        ),
        new("write-out", "FORMAT", "Output format: table (default) or json.", "w"),
        new("data-dir", "DIR", "Data directory of a stopped node."),
        new("revision-bump", "N", "Amount to add to the restored revision (default 1000000000; 0 for etcd data)."),
        new("slot", "N", "The last slot to read (default: the end of the log)."),
        new("ignore-log", null, "Discard writes that are in etcd's WAL but not in its database."),
        new(
            "initial-cluster",
            "MEMBERS",
            "Members of the new cluster (name=http://host:port,...), used to print their start commands."
        ),
        new("i-accept-data-loss", null, "Skip the confirmation prompt."),
        new("sasl", null, "Authenticate --user with SASL DIGEST-MD5 instead of the digest scheme."),
        new("dry-run", null, "Check both servers and print the warnings, but write nothing."),
        new("learner", null, "Keep the new member non-voting until 'member promote'."),
        new("rev", "REVISION", "Revision to compare at (default: the latest that all members have applied)."),
    ];

    /// <summary>All commands, in the order of the help.</summary>
    internal static IReadOnlyList<Command> All { get; } =
    [
        new("status", [], "Show the role, progress and errors of each endpoint.", StatusCommands.StatusAsync)
        {
            Options = ["write-out"],
            Details =
                "Exits with code 1 if an endpoint is unreachable or reports an error. 'applied' is the last "
                + "log slot that the member has applied. A member that keeps lagging is slow or disconnected.",
        },
        new("member list", [], "List the cluster members.", MemberCommands.ListAsync) { Options = ["write-out"] },
        new("member add", ["PEER-URL"], "Add a member and print the command that starts it.", MemberCommands.AddAsync)
        {
            Options = ["learner"],
            Details =
                "Add the member first, then start it. It is promoted to a voting member automatically once "
                + "it has caught up; with --learner it waits for 'member promote'. To replace a failed member, "
                + "remove the old one first. To replace a running member, add the new one first.",
        },
        new("member promote", ["ID"], "Promote a non-voting member to a voting member.", MemberCommands.PromoteAsync),
        new("member update", ["ID", "PEER-URL"], "Change the peer URL of a member.", MemberCommands.UpdateAsync),
        new("member remove", ["ID"], "Remove a member; its node shuts down automatically.", MemberCommands.RemoveAsync)
        {
            Details =
                "Fails if too few running voting members would remain. The removed node's data directory "
                + "cannot be reused.",
        },
        new("move-leader", ["ID"], "Transfer leadership to another member.", StatusCommands.MoveLeaderAsync),
        new("snapshot save", ["FILE"], "Write a backup of the cluster's state to FILE.", SnapshotCommands.SaveAsync)
        {
            Details =
                "The first reachable endpoint streams the backup while it continues to serve clients. The "
                + "backup is written to FILE.part, flushed, verified, and then renamed to FILE. An existing "
                + "FILE is replaced.",
        },
        new("snapshot status", ["FILE"], "Verify a backup and show a summary.", SnapshotCommands.StatusAsync)
        {
            Options = ["write-out"],
            Online = false,
        },
        new(
            "snapshot restore",
            ["FILE"],
            "Create a data directory for a new cluster from a backup or from etcd data.",
            SnapshotCommands.RestoreAsync
        )
        {
            Options = ["data-dir", "revision-bump", "initial-cluster", "ignore-log"],
            Online = false,
            Details =
                "FILE is a PaxosStore backup, an etcd snapshot, or the data directory of a stopped etcd "
                + "member. Run the command once per node, with the same FILE and a new directory. Each node "
                + "loads the data when it first starts. etcd data keeps its revisions and history. For a "
                + "PaxosStore backup, the revision is increased and the history is compacted, so clients "
                + "reload their data and never see the revision decrease. Use --revision-bump 0 to keep the "
                + "revisions and history.",
        },
        new("zookeeper copy", ["FROM", "TO"], "Copy a tree of znodes from ZooKeeper to PaxosStore.", TreeCopy.RunAsync)
        {
            Options = ["user", "sasl", "dry-run", "timeout", "cacert", "cert", "key"],
            Online = false,
            Details =
                "FROM and TO are ZooKeeper addresses of the form [tls://]HOST:PORT[/PATH], such as "
                + "zk1:2181/kafka. Stop all writers first. The copy preserves data, ACLs, versions, zxids, times "
                + "and sequence numbers. It skips ephemeral znodes and /zookeeper, and never overwrites a "
                + "znode. --user is an identity for both servers. On FROM it needs the READ and ADMIN "
                + "permissions, which ZooKeeper's super user always has.",
        },
        new(
            "log list",
            [],
            "List the log entries since the last snapshot. The node must be stopped.",
            LogCommands.ListAsync
        )
        {
            Options = ["data-dir", "slot"],
            Online = false,
        },
        new(
            "log export",
            ["FILE"],
            "Back up a stopped node's state as of a log position (--slot).",
            LogCommands.ExportAsync
        )
        {
            Options = ["data-dir", "slot"],
            Online = false,
        },
        new(
            "recover",
            [],
            "Create a single-member cluster from a surviving node after quorum is lost.",
            RecoverCommand.RunAsync
        )
        {
            Options = ["data-dir", "i-accept-data-loss"],
            Online = false,
            Details =
                "Use this only if you cannot restart a majority of the members. Writes that did not reach "
                + "the surviving node are lost. Stop all members first, and choose the member with the highest "
                + "applied slot. Never restart the other members with their old data directories.",
        },
        new(
            "auth-off",
            [],
            "Disable authentication at the next start, to reset a lost root password.",
            AuthOffCommand.RunAsync
        )
        {
            Options = ["data-dir"],
            Online = false,
            Details =
                "Stop one member, run this command on its data directory, and restart it. When the cluster "
                + "has a quorum, authentication is disabled on all members. Users and roles are preserved. "
                + "Then set a new password and enable authentication again.",
        },
        new("alarm list", [], "Show the active alarms.", AlarmCommands.ListAsync) { Options = ["write-out"] },
        new("alarm disarm", [], "Disarm all alarms. Fix their cause first.", AlarmCommands.DisarmAsync),
        new("compact", ["REVISION"], "Discard the key history before REVISION.", StorageCommands.CompactAsync),
        new(
            "defrag",
            [],
            "Release unused disk space on each endpoint without blocking requests.",
            StorageCommands.DefragAsync
        ),
        new("hashkv", [], "Compare the key-value hashes of all endpoints.", StorageCommands.HashKvAsync)
        {
            Options = ["rev", "write-out"],
            Details = "Exits with code 1 if the hashes differ at the same revision or an endpoint is unreachable.",
        },
    ];

    /// <summary>Returns the command that the arguments start with, or null.</summary>
    internal static Command? Find(IReadOnlyList<string> words) =>
        All.FirstOrDefault(command =>
        {
            var name = command.Words.Split(' ');
            return name.SequenceEqual(words.Take(name.Length));
        });

    /// <summary>Returns the option with the given long or short name, or null.</summary>
    internal static CtlOption? Option(string name) =>
        Options.FirstOrDefault(option => option.Name == name || option.Short == name);
}
