using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Client.Administration;
using PaxosStore.Formats;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that save and check backups.</summary>
internal static class SnapshotCommands
{
    private static readonly RangeOp AllKeys = new(new KeyRange(new byte[1], ReadOnlyMemory<byte>.Empty))
    {
        CountOnly = true,
    };

    private static readonly Argument<string> Backup = Symbols.Operand("FILE", "The backup.");

    internal static Command Create() =>
        CtlCommand.Group(
            "snapshot",
            "Save and verify backups.",
            CtlCommand.Online(
                "save",
                "Write a backup of the cluster's state to a file.",
                SaveAsync,
                [Backup],
                "The first reachable endpoint streams the backup while it continues to serve clients. The backup is "
                    + "written to FILE.part, flushed, verified, and then renamed to FILE. An existing FILE is replaced."
            ),
            CtlCommand.Offline("status", "Verify a backup and show a summary.", ShowStatus, [Backup])
        );

    private static async Task<int> SaveAsync(CommandContext context)
    {
        var file = Path.GetFullPath(context.Get(Backup));
        var (revision, size, member) = await SaveAsync(context, file);
        context.Output.Result(
            $"{file}: revision {revision}, {Units.Size(size)}, from {member}",
            new JsonObject
            {
                ["file"] = file,
                ["revision"] = revision,
                ["size"] = size,
                ["member"] = member,
            }
        );
        return Ctl.Success;
    }

    /// <summary>Writes a backup to a file, which exists only once it is complete.</summary>
    /// <param name="context">The context of the running command.</param>
    /// <param name="file">The full path.</param>
    /// <param name="prepare">Runs on the member that gives the backup, before that begins.</param>
    internal static async Task<(long Revision, long Size, string Member)> SaveAsync(
        CommandContext context,
        string file,
        Func<Client.PaxosStoreClient, Task>? prepare = null
    )
    {
        if (Directory.Exists(file))
        {
            throw new UsageException($"FILE: {file} is a directory");
        }

        if (!Directory.Exists(Path.GetDirectoryName(file)))
        {
            throw new CtlException($"{Path.GetDirectoryName(file)} does not exist: create it first");
        }

        var probe = await MemberProbe.FindServingAsync(context);
        var member = (await MemberDirectory.ReadNamesAsync(context, [probe])).GetName(probe.Status!.MemberId);
        var part = file + ".part";
        try
        {
            await context.Prompts.ShowProgressAsync($"receiving a backup from {member}", async report =>
            {
                await using var target = Durable.Create(part);
                await (prepare?.Invoke(probe.Client) ?? Task.CompletedTask);
                await probe.Client.Maintenance.SaveSnapshotAsync(
                    target,
                    new ProgressLine(report),
                    context.Cancellation
                );
                Durable.Flush(target);
            });
            var (revision, size) = Verify(part, member);
            Durable.Rename(part, file);
            return (revision, size, member);
        }
        finally
        {
            File.Delete(part);
        }
    }

    private static (long Revision, long Size) Verify(string file, string member)
    {
        using var snapshot = SnapshotFile.Open(file);
        return snapshot.HasHash
            ? (snapshot.Use(reader => reader.FindRevision()), snapshot.Bytes)
            : throw new CtlException($"{member} sent an incomplete backup: try again");
    }

    private static Task<int> ShowStatus(CommandContext context)
    {
        using var snapshot = SnapshotFile.Open(context.Get(Backup));
        var view = snapshot.Load();
        var summary = new BackupRow(
            WrittenBy: snapshot.Use(reader => reader.EtcdMembers) > 0 ? "etcd" : "PaxosStore",
            Revision: view.Revision,
            Compacted: view.CompactRevision,
            Keys: view.Range(AllKeys).Count,
            Leases: view.LeaseIds().Count,
            Users: view.Auth.Users.Count,
            LogIndex: view.AppliedSlot,
            Size: snapshot.Bytes,
            Hash: snapshot.HasHash ? "OK" : "none"
        );
        if (context.Output.IsJson)
        {
            context.Output.Json(summary);
            return Task.FromResult(Ctl.Success);
        }

        context.Output.Table(
            [summary],
            new("written by", row => row.WrittenBy),
            new("revision", row => row.Revision),
            new("compacted", row => row.Compacted),
            new("keys", row => row.Keys),
            new("leases", row => row.Leases),
            new("users", row => row.Users),
            new("log index", row => row.LogIndex) { IsDetail = true },
            new("size", row => Units.Size(row.Size)),
            new("hash", row => row.Hash)
        );
        return Task.FromResult(Ctl.Success);
    }

    internal sealed record BackupRow(
        string WrittenBy,
        long Revision,
        long Compacted,
        long Keys,
        int Leases,
        int Users,
        long LogIndex,
        long Size,
        string Hash
    );

    private sealed class ProgressLine(Action<string> report) : IProgress<SnapshotProgress>
    {
        public void Report(SnapshotProgress value) =>
            report(
                $"{Units.Size(value.ReceivedBytes)} of about "
                    + $"{Units.Size((double)value.ReceivedBytes + value.RemainingBytes)}"
            );
    }
}
