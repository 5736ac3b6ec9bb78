using Etcdserverpb;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Formats;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Options;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that save, check and restore backups.</summary>
internal static class SnapshotCommands
{
    private const long DefaultRevisionBump = 1_000_000_000;
    private const long MaxRevisionBump = long.MaxValue / 4;
    private static readonly RangeOp AllKeys = new(new KeyRange(new byte[1], ReadOnlyMemory<byte>.Empty))
    {
        CountOnly = true,
    };

    internal static async Task<int> SaveAsync(Session session)
    {
        var file = Path.GetFullPath(session.Operand(0));
        if (Directory.Exists(file))
        {
            throw session.Usage($"FILE: {file} is a directory");
        }

        if (!Directory.Exists(Path.GetDirectoryName(file)))
        {
            throw new CtlException($"{Path.GetDirectoryName(file)} does not exist: create it first");
        }

        using var member = await Member.ConnectToAnyAsync(session);
        var part = file + ".part";
        try
        {
            await ReceiveAsync(member, part, session);
            string summary;
            using (var snapshot = SnapshotFile.Open(part))
            {
                if (!snapshot.HasHash)
                {
                    throw new CtlException($"{member.Name} sent an incomplete backup: try again");
                }

                summary = $"revision {snapshot.Use(reader => reader.FindRevision())}, {Bytes(snapshot.Bytes)}";
            }

            Durable.Rename(part, file);
            await session.PrintAsync($"{file}: {summary}, from {member.Name}");
            return Ctl.Success;
        }
        finally
        {
            File.Delete(part);
        }
    }

    internal static async Task<int> StatusAsync(Session session)
    {
        var json = session.Json;
        using var snapshot = SnapshotFile.Open(session.Operand(0));
        var view = snapshot.Load();
        var writer = snapshot.Use(reader => reader.EtcdMembers) > 0 ? "etcd" : "PaxosStore";
        var table = new Table(
            "written by",
            "revision",
            "compacted",
            "keys",
            "leases",
            "users",
            "log index",
            "size",
            "hash"
        );
        table.Add(
            writer,
            view.Revision,
            view.CompactRevision,
            view.Range(AllKeys).Count,
            (long)view.LeaseIds().Count,
            (long)view.Auth.Users.Count,
            view.AppliedSlot,
            snapshot.Bytes,
            snapshot.HasHash ? "OK" : "none"
        );
        await session.Terminal.Output.WriteAsync(table.Render(json, single: true));
        return Ctl.Success;
    }

    internal static async Task<int> RestoreAsync(Session session)
    {
        var directory = Path.GetFullPath(
            session.Option("data-dir") ?? throw session.Usage("--data-dir is required: the directory of the new node")
        );
        var members = Members(session);
        var requestedBump = session.GetNumberOption("revision-bump", -1, 0, MaxRevisionBump);
        using var snapshot = SnapshotFile.Open(session.Operand(0));
        if (!session.Has("ignore-log"))
        {
            snapshot.CheckLog();
        }

        // A migration from etcd needs no revision bump, because its clients stop writing first. A backup is restored
        // after data loss, when clients may have seen later revisions.
        var etcdMembers = snapshot.Use(reader => reader.EtcdMembers);
        var defaultBump = etcdMembers > 0 ? 0 : DefaultRevisionBump;
        var bump = requestedBump >= 0 ? requestedBump : defaultBump;
        var view = snapshot.Load();
        if (view.Revision > long.MaxValue / 4)
        {
            throw new CtlException($"the backup's revision {view.Revision} is too large for a revision bump");
        }

        if (!snapshot.HasHash)
        {
            await session.WarnAsync(
                $"warning: {snapshot.Path} has no integrity hash, so corrupt values cannot be detected"
            );
        }

        if (!snapshot.HasHash && etcdMembers > 1)
        {
            await session.WarnAsync(
                $"warning: this data is from one of {etcdMembers} members, and the others may have later "
                    + "writes: compare the revision below with the last output of 'etcdctl endpoint status -w "
                    + "json', or take a backup with 'etcdctl snapshot save' from a member that is up to date"
            );
        }

        var sha256 = await RestoredDirectory.WriteAsync(directory, snapshot, bump, session.Cancellation);
        await session.PrintAsync(
            bump > 0
                ? $"{directory} holds the backup at revision {view.Revision}; the restored node starts above "
                    + $"revision {view.Revision + bump}"
                : $"{directory} holds revision {view.Revision} with its history; if clients wrote after it was "
                    + $"saved, empty {directory} and add --revision-bump {DefaultRevisionBump}"
        );
        await session.PrintAsync("");
        await session.PrintAsync(StartInstructions(session, directory, members, $"restored-{sha256[..12]}"));
        return Ctl.Success;
    }

    private static async Task ReceiveAsync(Member member, string part, Session session)
    {
        using var call = member.Maintenance.Snapshot(new SnapshotRequest(), member.OptionsWithoutDeadline);
        await using var target = Durable.Create(part);
        using var progress = new Progress(session.Terminal);
        long received = 0;
        while (await call.ResponseStream.MoveNext(session.Cancellation))
        {
            var reply = call.ResponseStream.Current;
            await target.WriteAsync(reply.Blob.Memory, session.Cancellation);
            received += reply.Blob.Length;
            progress.Report(received, (long)Math.Min(reply.RemainingBytes, long.MaxValue / 2));
        }

        Durable.Flush(target);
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
            (m, i) =>
                $"""
                      PaxosStore.Server --name {m.Name} --data-dir {(
                        i == 0 ? Quote(directory) : $"<DIRECTORY OF {m.Name}>"
                    )} --initial-cluster-token {token} \
                        --initial-cluster {cluster} --listen-client-urls http://{new Uri(m.Url).Host}:2379
                    """
        );
        var single =
            members.Count == 1
                ? "For more members, restore the same file into one empty directory per node, with "
                    + "--initial-cluster n1=URL,n2=URL,n3=URL."
                : "Each node needs its own directory, restored from the same file:\n\n  paxosctl snapshot "
                    + $"restore {Quote(session.Operand(0))} --data-dir <DIRECTORY>";
        return $"{single}\n\nThen start {(members.Count == 1 ? "the node" : "the nodes")}:\n\n"
            + $"{string.Join("\n\n", starts)}";
    }

    private static List<(string Name, string Url)> Members(Session session)
    {
        if (session.Option("initial-cluster") is not { } text)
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
                throw session.Usage(
                    $"--initial-cluster: '{entry}' is invalid; expected members as name=http://host:port,..."
                );
            }

            members.Add((name, $"{url.Scheme}://{url.Authority}"));
        }

        return members.Count > 0 ? members : throw session.Usage("--initial-cluster must list at least one member");
    }

    private static string Quote(string path) => path.Contains(' ', StringComparison.Ordinal) ? $"'{path}'" : path;

    private static string Bytes(long bytes) => bytes < 10_000 ? $"{bytes} bytes" : Progress.FormatBytes(bytes);
}
