using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Commands;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Cli.Restores;

/// <summary>Replaces the data of the running cluster with that of a backup.</summary>
internal static class OnlineRestoreCommand
{
    private static readonly Argument<string> Backup = Symbols.Operand(
        "BACKUP",
        $"A backup or a snapshot of etcd: {BackupSource.Kinds}."
    );
    private static readonly Option<string> SaveTo = Symbols.Text(
        "--save-to",
        "FILE",
        "New file for a backup of the present data (default before-restore-TIME.snapshot)."
    );
    private static readonly Option<bool> NoSave = Symbols.Switch("--no-save", "Take no backup of the present data.");
    private static readonly Option<bool> IgnoreReplicas = Symbols.Switch(
        "--ignore-replicas",
        "Restore while Patroni runs on replicas, which may then become a second primary."
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "restore",
            "Replace the data of the running cluster with a backup.",
            RunAsync,
            [
                Backup,
                .. BackupSource.Options,
                SaveTo,
                NoSave,
                AccessChange.Allow,
                IgnoreReplicas,
                Confirmation.DryRun,
                Confirmation.Yes,
            ],
            "The members stay, and serve the present data until the backup has reached them and passed its checks. "
                + "Then they replace the data of all APIs, and the users, in one step. Leases, sessions and sign-ins "
                + "end, and all connections close, as in a restart. A closed API stays closed. An interruption changes "
                + "nothing. Without a majority of the members, use 'paxosctl offline restore --replace'."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var savedFile = ChooseSavedFile(context);
        using var file = await BackupSource.OpenAsync(context, context.Get(Backup));
        file.CheckLog();
        var image = file.LoadImage(isMigration: false);
        var calls = new RestoreCalls(context, context.Client);
        if ((await calls.GetStatusAsync(context.Cancellation)).Migration == RestoreStatus.Types.Phase.Retired)
        {
            throw new CtlException("the cluster was retired: stop etcd, and run 'paxosctl migrate switch' first");
        }

        var present = await calls.GetSummaryAsync();
        var revision = file.Use(reader => reader.FindRevision());
        var apis = await AccessChange.CheckAsync(context, calls, present, image.View);
        var rows = Compare(present, image.View, apis, revision);
        context.Output.Warn(
            string.Join(
                '\n',
                rows.Prepend(("", "now", "after the restore"))
                    .Select(row => $"{row.Item1, -18}{row.Item2, -18}{row.Item3}")
            )
        );
        RestoreCalls.RequireCapacity(image, present);
        WarnOfLocks(context, present);
        if (present.PatroniReplicas.Count > 0 && !context.Get(IgnoreReplicas))
        {
            throw new CtlException(
                "no changes were made: Patroni runs on replicas "
                    + $"({Format.Escape(string.Join(", ", present.PatroniReplicas))}), "
                    + "and one could become a second primary when the restore ends the leader's lock and any pause. "
                    + $"Stop Patroni there, or add {IgnoreReplicas.Name}"
            );
        }

        var result = new JsonObject
        {
            ["backup_revision"] = revision,
            ["keys"] = image.View.CountKeys(KeySpace.User),
            ["replaced_keys"] = present.Keys,
            ["ended_locks"] = new JsonArray([.. present.LeasedNames.Select(name => JsonValue.Create(name))]),
            ["dry_run"] = context.Get(Confirmation.DryRun),
        };
        if (context.Get(Confirmation.DryRun))
        {
            context.Output.Result($"{file.Path} can be restored; no changes were made", result);
            return Ctl.Success;
        }

        await Confirmation.RequireAsync(
            context,
            "This replaces the data of all APIs, and ends all locks and sessions."
        );
        if (savedFile is not null)
        {
            // This backup lets the operator undo the restore, so it must not come from a lagging member. The summary
            // is a linearizable read on that member, so it catches up first, or the command fails.
            var saved = await SnapshotCommands.SaveAsync(context, savedFile, member =>
                new RestoreCalls(context, member).GetSummaryAsync()
            );
            context.Output.Warn($"saved revision {saved.Revision}; to go back, restore {Format.Quote(savedFile)}");
            result["saved_to"] = savedFile;
        }

        // The prompt may have waited for hours. If somebody has revoked a permission of the anonymous token meanwhile,
        // the restore would give it back, because the members compare no permissions.
        await AccessChange.RecheckAsync(context, calls, image.View);
        await calls.RestoreAsync(image);
        context.Output.Result($"restored revision {revision} from {file.Path}", result);
        return Ctl.Success;
    }

    private static void WarnOfLocks(CommandContext context, RestoreSummary present)
    {
        if (present.LeasedEntries == 0)
        {
            return;
        }

        var more = present.LeasedEntries - present.LeasedNames.Count;
        string[] lines =
        [
            "The restore ends these locks and leases while their holders run:",
            .. present.LeasedNames.Select(name => $"  {Format.Escape(name)}"),
            .. more > 0 ? [$"  and {more} more"] : Array.Empty<string>(),
            "First stop every program that could take over a lock too early, such as Patroni on the replicas.",
        ];
        context.Output.Warn(string.Join('\n', lines));
    }

    private static string? ChooseSavedFile(CommandContext context)
    {
        if (context.Get(NoSave))
        {
            return context.Get(SaveTo) is null ? null : throw new UsageException("--no-save excludes --save-to");
        }

        var time = TimeProvider.System.GetUtcNow().ToString("yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture);
        var file = Path.GetFullPath(context.Get(SaveTo) ?? $"before-restore-{time}.snapshot");
        return Path.Exists(file) ? throw new UsageException($"--save-to: {file} exists; choose a new file") : file;
    }

    private static (string Name, string Now, string After)[] Compare(
        RestoreSummary now,
        KvView after,
        ApiSettings apis,
        long revision
    ) =>
        [
            ("data of revision", $"{now.Revision}", $"{revision}"),
            ("keys", $"{now.Keys}", $"{after.CountKeys(KeySpace.User)}"),
            ("catalog records", $"{now.CatalogRecords}", $"{after.CountKeys(KeySpace.Catalog)}"),
            ("znode records", $"{now.ZnodeRecords}", $"{after.CountKeys(KeySpace.Znodes)}"),
            ("leases", $"{now.Leases}", $"{after.LeaseCount}"),
            ("users", $"{now.Users}", $"{after.Auth.Users.Count}"),
            ("authentication", now.AuthEnabled ? "on" : "off", after.Auth.Enabled ? "on" : "off"),
            .. from api in (ClientApi[])[ClientApi.Consul, ClientApi.ZooKeeper]
            select (
                $"{api} API",
                AccessChange.Describe(api, now.AuthEnabled, AccessChange.GetPresent(now)),
                AccessChange.Describe(api, after.Auth.Enabled, apis)
            ),
            ("Consul's root", now.ConsulRoot, apis.ConsulRoot),
        ];
}
