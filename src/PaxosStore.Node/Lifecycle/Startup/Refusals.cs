using PaxosStore.Node.Disk.Storage;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Creates the error messages for a refused start. Each includes the remedy.</summary>
internal static class Refusals
{
    private const string Replace =
        "If the other members are a majority, move the directory away and start this member again: it replaces itself.";

    private const string Restore = "restore a backup into an empty directory (paxosctl offline restore --replace)";
    private const string ReplaceOrRestore = $"{Replace} Otherwise {Restore}";

    public static string EmptyDirectory(OptionNames names) =>
        $"the data directory is empty and {names.Of("auto-bootstrap")} is off, so this member waits for a running "
        + $"cluster. If its cluster runs, check the network, and name a running member in {names.Of("join")} unless "
        + $"{names.Of("initial-cluster")} does. If the cluster is lost, restore a backup (paxosctl offline restore "
        + "--replace). Only for a new, empty cluster, run 'paxosctl init' and 'paxosctl deploy', or stop each initial "
        + "member and run 'paxosctl offline bootstrap'";

    public static StartRefusal NoPeerToJoin(StartFlags flags) =>
        new(
            $"this member must join a running cluster, but knows no other member: set {flags.Names.Of("join")} to the "
                + "peer URL of one"
        );

    public static StartRefusal RestoreWhileJoining(StartFlags flags) =>
        new(
            $"{flags.Directory} holds a backup, so this member would restore a cluster of its own instead of joining "
                + $"one. To restore, list all members in {flags.Names.Of("initial-cluster")}, and remove "
                + $"{JoinOptions(flags)}. To join, empty the directory"
        );

    public static StartRefusal BootstrapWhileJoining(StartFlags flags) =>
        new(
            $"'paxosctl offline bootstrap' has marked {flags.Directory}, but the flags make this member join a running "
                + $"cluster. To bootstrap one, remove {JoinOptions(flags)}. To join, delete bootstrap.json there"
        );

    public static StartRefusal FeatureLevel(StartFlags flags, DirectoryIdentity identity) =>
        new(
            $"{flags.Directory} needs feature level {identity.FeatureLevel}, but this program understands only level "
                + $"{flags.MaxFeatureLevel}: start the version that wrote it, or a newer one. No file was changed"
        );

    public static StartRefusal UnsupportedFormat(StartFlags flags, string what) =>
        new(
            $"{flags.Directory} holds data with a valid checksum that this program does not understand "
                + $"({what}): start the version that wrote it, or a newer one. No file was changed"
        );

    public static StartRefusal Fenced(StartFlags flags, string reason) =>
        new($"the file '{DataFileNames.Fenced}' in {flags.Directory} keeps this member stopped: {reason}");

    /// <summary>The text stays in the request file, so it must still be true on a later day.</summary>
    public static StartRefusal StillRuns(string directory, RestoreRequest request, string objection) =>
        new(
            $"this member has refused to replace its cluster, and has changed no data. When it asked, it found that "
                + $"{objection}. "
                + DescribeWayBack(directory, request)
        );

    public static StartRefusal Expired(StartFlags flags, RestoreRequest request) =>
        new(
            $"the {(request.RecoveredFrom is null ? "restore" : "recovery")} in {flags.Directory} has expired at "
                + $"{request.ExpiresAt:u}, because the cluster that it would fence may have returned since. No file "
                + $"was changed. {DescribeWayBack(flags.Directory, request)}"
        );

    public static StartRefusal OtherStorage(StartFlags flags, DirectoryIdentity identity) =>
        new(
            $"the member in {flags.Directory} keeps its journal in another kind of storage: start it "
                + $"{(identity.Storage == JournalKind.Sql ? "with" : "without")} "
                + $"{flags.Names.Of("storage-connection")}. To change the storage, replace the member or {Restore}"
        );

    public static StartRefusal OtherMember(StartFlags flags, DirectoryIdentity identity, string address) =>
        new(
            $"{flags.Directory} belongs to member {identity.Owner.Self} ('{identity.Name}') at {address}, but "
                + $"this one is '{flags.InitialMember.Name}' at {flags.PeerUrl}: start it with that "
                + $"{flags.Names.Of("name")} and peer URL, or with another {flags.Names.Of("data-dir")}. If the member "
                + $"has moved, keep its name and add {flags.Names.Of("members-moved")}"
        );

    public static StartRefusal IdentityLost(StartFlags flags) =>
        new(
            $"{flags.Directory} holds data, but its file 'identity' is missing or damaged. {Replace} "
                + $"Otherwise make a new cluster from the data (paxosctl offline recover --data-dir "
                + $"{flags.Directory}), or {Restore}"
        );

    public static StartRefusal JournalMissing(StartFlags flags, DirectoryIdentity identity) =>
        new(
            $"member {identity.Owner.Self} ('{identity.Name}') has voted before, but the database of "
                + $"{flags.Names.Of("storage-connection")} does not contain the member's journal, so the member "
                + $"must not vote again. Check that option, and restore the journal if you can. {ReplaceOrRestore}"
        );

    public static StartRefusal ForeignJournal(StartFlags flags, DirectoryIdentity identity, MemberIdentity owner) =>
        new(
            $"{flags.Directory} belongs to member {identity.Owner.Self} ('{identity.Name}'), but the journal "
                + $"holds records of another directory (member {owner.Self} of cluster {owner.ClusterId:x}). "
                + $"Restore the original files if you can. {ReplaceOrRestore}"
        );

    public static StartRefusal Damaged(StartFlags flags, string damage, LogOutline log) =>
        new(
            $"{flags.Directory} is damaged ({damage}), and no other member is known to have the lost data. "
                + (
                    log.LacksState
                        ? "No command can save keys from this directory, because only the snapshot had them, so "
                        : $"Run 'paxosctl offline recover --data-dir {SafeText.Quote(flags.Directory)}', which "
                            + "corrects a flipped bit "
                            + "and says what is lost, or else "
                )
                + $"{Restore}. "
                + Replace
        );

    public static StartRefusal DirectoryLost(StartFlags flags, StoredJournal journal) =>
        new(
            $"the database holds this member's journal ({journal.PersistenceId}), but its data directory is missing: "
                + $"{flags.Directory} is empty. The journal is only the end of the log; the snapshots and the large "
                + "values were in the directory. If the directory still exists, mount it or name it in "
                + $"{flags.Names.Of("data-dir")}, and start the member again. If it is lost, the member replaces "
                + "itself once it reaches a majority that still has its data. Without such a majority, stop all "
                + "members, and run 'paxosctl offline recover' on one that has its directory, or else restore a backup "
                + "on each (paxosctl offline restore). A new, empty cluster needs another database or another "
                + flags.Names.Of("initial-cluster-token")
        );

    public static string DataNearby(StartFlags flags, string found) =>
        $"{flags.Directory} holds no store, and this member bootstraps no empty one, because {found}. Stop the "
        + "member first; if its cluster still runs, it rejoins by itself instead. For a new, empty cluster, move that "
        + $"data away, or run 'paxosctl offline bootstrap --data-dir {SafeText.Quote(flags.Directory)}'";

    public static StartRefusal BackupUnusable(StartFlags flags, string error) =>
        new(
            $"the backup in {flags.Directory} can't be used ({error}): "
                + "run 'paxosctl offline restore' again into an empty directory"
        );

    public static StartRefusal BackupInUsedDirectory(StartFlags flags) =>
        new(
            $"{flags.Directory} holds both a member's data and a backup to restore: move restore.json and "
                + $"restore.snapshot away to keep the data, or {Restore}"
        );

    public static StartRefusal NestedStore(StartFlags flags, string nested) =>
        new(
            $"{flags.Directory} holds no store, but its subdirectory does: start with {flags.Names.Of("data-dir")} "
                + $"{SafeText.Quote(nested)}, or use an empty directory for a new cluster"
        );

    public static StartRefusal ForeignData(StartFlags flags, ForeignStore store) =>
        new(
            store == ForeignStore.Etcd
                ? $"{flags.Directory} holds the data of etcd. Import it with 'paxosctl offline restore "
                    + $"{SafeText.Quote(flags.Directory)} --data-dir NEW', then start with that "
                    + $"{flags.Names.Of("data-dir")}. Choose NEW outside /var/lib/etcd, which a purge of etcd's "
                    + "package deletes"
                : $"{flags.Directory} holds the data of {store}, whose files PaxosStore can't read: start with "
                    + $"an empty {flags.Names.Of("data-dir")}, then copy the data from the running {store}"
        );

    private static string JoinOptions(StartFlags flags) =>
        $"{flags.Names.Of("join")} and {flags.Names.Of("initial-cluster-state")}";

    private static string DescribeWayBack(string directory, RestoreRequest request) =>
        request.RecoveredFrom is { } old
            ? $"Stop the member, delete {directory}, and put {old} back in its place. Then start the "
                + "member to rejoin that cluster, or run 'paxosctl offline recover' again if it is lost"
            : $"Stop the member and empty {directory}. Then start the member to rejoin that cluster, or "
                + "run 'paxosctl offline restore' again if it is lost";
}
