using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Node.Options;

namespace PaxosStore.Cli.Commands;

/// <summary>Creates the data directory of a new cluster's node from a backup.</summary>
internal static class RestoreCommand
{
    private const long DefaultRevisionBump = 1_000_000_000;
    private const long MaxRevisionBump = long.MaxValue / 4;

    private static readonly Argument<string> Source = Symbols.Operand(
        "FILE",
        "A backup, an etcd snapshot, or the data directory of a stopped etcd member."
    );
    private static readonly Option<string> DataDirectory = Symbols.Text(
        "--data-dir",
        "DIR",
        "The new or empty directory of the new node.",
        required: true
    );
    private static readonly Option<long?> RevisionBump = Symbols.Integer(
        "--revision-bump",
        "N",
        $"Amount to add to the restored revision (default {DefaultRevisionBump}; 0 for etcd data).",
        min: 0,
        MaxRevisionBump
    );
    private static readonly Option<string> InitialCluster = Symbols.Text(
        "--initial-cluster",
        "MEMBERS",
        "Members of the new cluster (name=http://host:port,...), used to print their start commands."
    );
    private static readonly Option<bool> IgnoreLog = Symbols.Switch(
        "--ignore-log",
        "Discard writes that are in etcd's WAL but not in its database."
    );

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "restore",
            "Create a data directory for a new cluster from a backup or from etcd data.",
            RunAsync,
            [Source, DataDirectory, RevisionBump, InitialCluster, IgnoreLog],
            "Run the command once per node, with the same FILE and a new directory. Each node loads the data when it "
                + "first starts. etcd data keeps its revisions and history. For a PaxosStore backup, the revision is "
                + "increased and the history is compacted, so clients reload their data and never see the revision "
                + "decrease. All leases and sessions end. Use --revision-bump 0 to keep revisions, history and leases."
        );

    private static async Task<int> RunAsync(Session session)
    {
        var directory = Path.GetFullPath(session.GetRequired(DataDirectory));
        var members = Members(session);
        using var snapshot = SnapshotFile.Open(session.Get(Source));
        if (!session.Get(IgnoreLog))
        {
            snapshot.CheckLog();
        }

        // A migration from etcd needs no revision bump, because its clients stop writing first. A backup is restored
        // after data loss, when clients may have seen later revisions.
        var etcdMembers = snapshot.Use(reader => reader.EtcdMembers);
        var defaultBump = etcdMembers > 0 ? 0 : DefaultRevisionBump;
        var bump = session.Get(RevisionBump) ?? defaultBump;
        var view = snapshot.Load();
        if (view.Revision > long.MaxValue / 4)
        {
            throw new CtlException($"the backup's revision {view.Revision} is too large for a revision bump");
        }

        if (!snapshot.HasHash)
        {
            session.Output.Warn(
                $"warning: {snapshot.Path} has no integrity hash, so corrupt values cannot be detected"
            );
        }

        if (!snapshot.HasHash && etcdMembers > 1)
        {
            session.Output.Warn(
                $"warning: this data is from one of {etcdMembers} members, and the others may have later "
                    + "writes: compare the revision below with the last output of 'etcdctl endpoint status -w "
                    + "json', or take a backup with 'etcdctl snapshot save' from a member that is up to date"
            );
        }

        var sha256 = await RestoredDirectory.WriteAsync(directory, snapshot, bump, session.Cancellation);
        var summary =
            bump > 0
                ? $"{directory} holds the backup at revision {view.Revision}; the restored node starts above "
                    + $"revision {view.Revision + bump}"
                : $"{directory} holds revision {view.Revision} with its history; if clients wrote after it was "
                    + $"saved, empty {directory} and add --revision-bump {DefaultRevisionBump}";
        var token = $"restored-{sha256[..12]}";
        session.Output.Result(
            $"{summary}\n\n{StartInstructions(session, directory, members, token)}",
            new JsonObject
            {
                ["data_dir"] = directory,
                ["revision"] = view.Revision,
                ["revision_bump"] = bump,
                ["initial_cluster_token"] = token,
            }
        );
        return Ctl.Success;
    }

    /// <summary>
    /// Returns the instructions for starting the cluster. A new cluster token prevents members of the old cluster from
    /// joining.
    /// </summary>
    private static string StartInstructions(
        Session session,
        string directory,
        List<(string Name, string Url)> members,
        string token
    )
    {
        var cluster = string.Join(',', members.Select(m => $"{m.Name}={m.Url}"));
        var starts = members.Select(
            (member, index) =>
            {
                var dataDirectory = index == 0 ? Format.Quote(directory) : $"<DIRECTORY OF {member.Name}>";
                var peer = new Uri(member.Url);
                return $"  paxosstore --name {member.Name} --data-dir {dataDirectory} "
                    + $"--initial-cluster-token {token} \\\n"
                    + $"    --initial-cluster {cluster} --listen-client-urls {peer.Scheme}://{peer.Host}:2379";
            }
        );
        var single =
            members.Count == 1
                ? "For more members, restore the same file into one empty directory per node, with "
                    + "--initial-cluster n1=URL,n2=URL,n3=URL."
                : "Each node needs its own directory, restored from the same file:\n\n  paxosctl snapshot "
                    + $"restore {Format.Quote(session.Get(Source))} --data-dir <DIRECTORY>";
        return $"{single}\n\nThen start {(members.Count == 1 ? "the node" : "the nodes")}:\n\n"
            + $"{string.Join("\n\n", starts)}";
    }

    private static List<(string Name, string Url)> Members(Session session)
    {
        if (session.Get(InitialCluster) is not { } text)
        {
            return [("n1", "http://127.0.0.1:2380")];
        }

        var members = new List<(string, string)>();
        foreach (var entry in OptionValue.Split(text))
        {
            if (
                entry.Split('=', 2) is not [{ Length: > 0 } name, var address]
                || OptionValue.ParseUrl(address.TrimEnd('/')) is not { } url
            )
            {
                throw new UsageException(
                    $"--initial-cluster: '{entry}' is invalid; expected members as name=http://host:port,..."
                );
            }

            members.Add((name, $"{url.Scheme}://{url.Authority}"));
        }

        return members.Count > 0
            ? members
            : throw new UsageException("--initial-cluster must list at least one member");
    }
}
