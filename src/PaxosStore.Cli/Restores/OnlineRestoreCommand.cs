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
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Space;
using Paxosstorepb;

namespace PaxosStore.Cli.Restores;

/// <summary>Replaces the data of the running cluster with that of a backup.</summary>
internal static class OnlineRestoreCommand
{
    private const string Noun = "key";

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
    private static readonly Option<bool> RestoreUsers = Symbols.Switch(
        "--restore-users",
        "Also take users, passwords, roles, tokens and ACLs from the backup, with those that were revoked since."
    );
    private static readonly Option<long?> RevisionBump = Symbols.Integer(
        "--revision-bump",
        "N",
        "For another cluster's backup: add N to its revision, more than its later writes (default: follow the clock).",
        min: 1,
        Offline.RestoreCommand.MaxRevisionBump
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
                RestoreUsers,
                AccessChange.Allow,
                RevisionBump,
                Confirmation.DryRun,
                Confirmation.Yes,
            ],
            "The members stay, and serve the present data until the backup has reached them and passed its checks. "
                + "Then they replace the data of all APIs in one step, and all connections close, as in a restart. "
                + "Leases, sessions and locks stay with their holders. A key that expires comes back with the time "
                + "that it has left, and the command counts all that it leaves out. Users, roles, tokens and ACLs "
                + "stay, unless the cluster has no users. An interruption changes nothing. Without a majority of the "
                + "members, use 'paxosctl offline restore --replace'."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var savedFile = ChooseSavedFile(context);
        using var file = await BackupSource.OpenAsync(context, context.Get(Backup));
        file.CheckLog();
        var calls = new RestoreCalls(context, context.Client);
        if ((await calls.GetStatusAsync(context.Cancellation)).Migration == RestoreStatus.Types.Phase.Retired)
        {
            throw new CtlException("the cluster was retired: stop etcd, and run 'paxosctl migrate switch' first");
        }

        var present = await calls.GetSummaryAsync();
        if (present.FeatureLevel < FeatureLevel.Latest)
        {
            throw new CtlException(
                $"no changes were made: a restore needs feature level {FeatureLevel.Latest}, and the cluster is at "
                    + $"{present.FeatureLevel}. Finish the upgrade: upgrade all members, and start them without "
                    + "--max-feature-level. Or stop them, and use 'paxosctl offline restore --replace'"
            );
        }

        var revision = file.Use(reader => reader.FindRevision());
        var isOwn = BackupLineage.Of(file, revision).IsOf(present.ClusterId, present.Revision);
        var image = file.LoadImage(isOwn ? RestoreOptions.ForRunningCluster : new(context.Get(RevisionBump)));
        var access = PlanAccess(context, present, image.View);
        var rows = Compare(present, image.View, access, revision, isOwn);
        context.Output.Warn(
            string.Join(
                '\n',
                rows.Prepend(("", "now", "after the restore"))
                    .Select(row => $"{row.Item1, -18}{row.Item2, -18}{row.Item3}")
            )
        );
        RestoreCalls.RequireCapacity(image, present);
        var preview = await calls.PreviewAsync(image, isOwn);
        LeftOutReport.Show(context, "leaving out", preview.LeftOut, Noun);
        var mayNotFit = WarnOfSize(context, preview, present);
        var result = new JsonObject
        {
            ["backup_revision"] = revision,
            ["keys"] = image.View.CountKeys(KeySpace.User),
            ["replaced_keys"] = present.Keys,
            ["keeps_users"] = access.KeepsUsers,
            ["left_out"] = LeftOutReport.ToJson(preview.LeftOut),
            ["may_not_fit"] = mayNotFit,
            ["dry_run"] = context.Get(Confirmation.DryRun),
        };
        if (context.Get(Confirmation.DryRun))
        {
            var verdict = mayNotFit ? "may not fit" : $"can be restored{LeftOutReport.Sum(preview.LeftOut, Noun)}";
            context.Output.Result($"{file.Path} {verdict}; no changes were made", result);
            return Ctl.Success;
        }

        await Confirmation.RequireAsync(
            context,
            access.KeepsUsers
                ? "This replaces the data of all APIs. Users and locks stay."
                : "This replaces the data of all APIs, and all users and tokens. Locks stay."
        );
        if (savedFile is not null)
        {
            // This backup lets the operator undo the restore, so it must not come from a lagging member. The summary
            // is a linearizable read on that member, so it catches up first, or the command fails.
            var saved = await SnapshotCommands.SaveAsync(context, savedFile, member =>
                new RestoreCalls(context, member).GetSummaryAsync()
            );
            context.Output.Warn($"saved revision {saved.Revision}; to go back, restore {SafeText.Quote(savedFile)}");
            result["saved_to"] = savedFile;
        }

        // The prompt may have waited for hours, in which somebody may have changed the users.
        if (PlanAccess(context, await calls.GetSummaryAsync(), image.View).KeepsUsers != access.KeepsUsers)
        {
            throw new CtlException("no changes were made: the cluster's users have changed. Run the command again");
        }

        // Keys expire and locks change hands during the prompt and the upload, so count again just before the commit.
        await calls.RestoreAsync(
            image,
            new() { TakesUsers = context.Get(RestoreUsers), IsOwnBackup = isOwn },
            async () => preview = await calls.PreviewAsync(image, isOwn)
        );
        result["left_out"] = LeftOutReport.ToJson(preview.LeftOut);
        context.Output.Result(
            $"restored revision {revision} from {file.Path}{LeftOutReport.Sum(preview.LeftOut, Noun)}",
            result
        );
        LeftOutReport.Show(context, "left out", preview.LeftOut, Noun);
        return Ctl.Success;
    }

    /// <summary>
    /// Warns if the backup and the keys that stay exceed the store together. Only the members can count that exactly,
    /// so a refusal here could be wrong.
    /// </summary>
    private static bool WarnOfSize(CommandContext context, RestorePreview preview, RestoreSummary cluster)
    {
        var max = new Footprint(cluster.MaxBytes, cluster.MaxMemoryBytes);
        if (preview.Size.IsWithin(max))
        {
            return false;
        }

        var (needed, admitted, what) =
            preview.Size.Bytes > max.Bytes
                ? (preview.Size.Bytes, max.Bytes, "")
                : (preview.Size.MemoryBytes, max.MemoryBytes, " of memory");
        context.Output.Warn(
            $"warning: the backup may not fit. With the leased keys that stay, it takes about {Units.Size(needed)}"
                + $"{what}, and this cluster admits {Units.Size(admitted)}. Delete such keys first, or raise the "
                + "limit as docs/operate/sizing.md says"
        );
        return true;
    }

    /// <exception cref="CtlException">The restore would open data, or put Consul's keys out of reach.</exception>
    private static AccessPlan PlanAccess(CommandContext context, RestoreSummary cluster, KvView backup)
    {
        var (saved, apis) = (backup.Auth, AccessChange.GetPresent(cluster));
        var present = new RestoredAccess(cluster.Users > 0, cluster.HasRoot, cluster.AuthEnabled, apis);
        if (context.Get(RestoreUsers) || !present.KeepsUsers(saved))
        {
            return new AccessPlan(KeepsUsers: false, saved.Enabled, AccessChange.Check(context, cluster, saved));
        }

        if (present.HidesConsulKeys(backup))
        {
            throw new CtlException(
                $"no changes were made: the backup has Consul's keys under '{saved.Apis.ConsulRoot}', and the cluster "
                    + $"under '{apis.ConsulRoot}'. Give it the backup's root with 'paxosctl consul root', or add "
                    + RestoreUsers.Name
            );
        }

        var kept = present.GetKeptSettings(saved, context.Get(AccessChange.Allow));
        return new AccessPlan(KeepsUsers: true, cluster.AuthEnabled || saved.Enabled, kept);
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
        AccessPlan access,
        long revision,
        bool isOwn
    )
    {
        // The present leases keep their records. The backup's count alone would look like a loss of those.
        var kept = now.Leases > 0 ? " of the backup, and those of the kept leases" : "";
        return
        [
            ("data of revision", $"{now.Revision}", $"{revision}"),
            ("keys", $"{now.Keys}", $"{after.CountKeys(KeySpace.User)}{kept}"),
            ("catalog records", $"{now.CatalogRecords}", $"{after.CountKeys(KeySpace.Catalog)}{kept}"),
            ("znode records", $"{now.ZnodeRecords}", $"{after.CountKeys(KeySpace.Znodes)}{kept}"),
            (
                "leases",
                $"{now.Leases}",
                after.LeaseCount > 0 && !isOwn ? $"kept, and {after.LeaseCount} of the backup" : "kept"
            ),
            ("users", $"{now.Users}", access.KeepsUsers ? "kept" : $"{after.Auth.Users.Count} of the backup"),
            ("applications", "", access.KeepsUsers ? "kept, with their quotas" : "those of the backup"),
            ("authentication", now.AuthEnabled ? "on" : "off", access.IsEnabled ? "on" : "off"),
            .. from api in (ClientApi[])[ClientApi.Consul, ClientApi.ZooKeeper]
            select (
                $"{api} API",
                AccessChange.Describe(api, now.AuthEnabled, AccessChange.GetPresent(now)),
                AccessChange.Describe(api, access.IsEnabled, access.Apis)
            ),
            ("Consul's root", now.ConsulRoot, access.Apis.ConsulRoot),
        ];
    }

    /// <summary>Who may use the cluster after the restore.</summary>
    private sealed record AccessPlan(bool KeepsUsers, bool IsEnabled, ApiSettings Apis);
}
