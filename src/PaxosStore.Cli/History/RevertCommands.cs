using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Client;
using PaxosStore.Formats;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Cli.History;

/// <summary>Puts keys or znodes back as they were.</summary>
internal static class RevertCommands
{
    private static readonly Argument<string> Name = new("NAME")
    {
        Description = "A key or a path, with all below it: app selects app and app/a, but not app2. app/ omits app.",
    };

    private static readonly Option<bool> Prefix = Symbols.Switch(
        "--prefix",
        "Select all names that start with NAME, also without a slash after it."
    );

    private static readonly Option<string> To = Symbols.Text(
        "--to",
        "REVISION|TIME|BACKUP",
        $"A revision, a backup, {Stamps.TimeExamples}."
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "revert",
            "Put keys or znodes back as they were.",
            RunAsync,
            [
                Name,
                To,
                Prefix,
                KeySelection.Znodes,
                ChangesCommand.Backup,
                .. BackupSource.Options,
                Confirmation.DryRun,
                Confirmation.Yes,
            ],
            "The command shows the differences and asks. It then creates, changes and deletes entries with ordinary "
                + "writes, in steps, and stops if one of them has changed meanwhile. Run it again to go on. It never "
                + "changes what has a lease or a session now. A key that expires comes back with the time that it has "
                + "left, if its lease still runs or --to names a backup. The command counts all that it leaves out."
        );

    /// <summary>Returns the command that puts the entries back as they were at a revision.</summary>
    internal static string CommandLineFor(string name, bool isPrefix, long revision, bool znodes = false) =>
        $"paxosctl revert --to {revision}{(znodes ? " --znodes" : "")}"
        + $"{(isPrefix && !EndsAtSlash(name) ? " --prefix" : "")}{(name.StartsWith('-') ? " --" : "")} "
        + SafeText.Quote(name);

    private static bool EndsAtSlash(string name) => name is "" or [.., '/'];

    private static async Task<int> RunAsync(CommandContext context)
    {
        var name = context.Get(Name);
        var znodes = context.Get(KeySelection.Znodes);
        var isPrefix = context.Get(Prefix) || EndsAtSlash(name);
        var space = EntryWire.SpaceOf(znodes);
        var named = new EntryFilter(space, Encoding.UTF8.GetBytes(name), isPrefix);
        EntryFilter[] filters = isPrefix ? [named] : [named, new(space, Encoding.UTF8.GetBytes(name + "/"))];
        var (source, target, origin) = await ReadTargetAsync(context, filters);
        var (now, present) = await ListAsync(context, filters, new ListRequest());
        if (origin?.IsOf(now.ClusterId, now.Revision) == false)
        {
            // The deadlines of another cluster mean nothing here.
            target = target.ConvertAll(entry => entry with { Expiry = null });
        }

        var plan = new RevertPlan(space, target, present, new TimeSpan(now.LogTimeTicks));
        var noun = znodes ? "znode" : "key";
        if (target.Count + present.Count == 0)
        {
            var hint = znodes ? "a path starts with a slash" : "add --znodes for znodes";
            var selected = isPrefix ? $"starts with '{name}'" : $"is '{name}' or starts with '{name}/'";
            throw new CtlException(
                $"no {noun} {selected}, neither now nor at {source}: to undo a delete, choose a point before it; {hint}"
                    + (isPrefix ? "" : "; add --prefix for all names with this beginning")
            );
        }

        var summary = Show(context, plan, noun);
        var result = context.Output.IsJson ? ToJson(plan, context.Get(Confirmation.DryRun)) : [];
        if (plan.Differences.IsEmpty || context.Get(Confirmation.DryRun))
        {
            var outcome = plan.Differences.IsEmpty ? "nothing to revert" : $"a revert to {source} would {summary}";
            context.Output.Result($"{outcome}; no changes were made", result);
            return Ctl.Success;
        }

        await Confirmation.RequireAsync(context, $"The revert to {source} will {summary}.");
        var undo = CommandLineFor(name, isPrefix, now.Revision, znodes);
        result["revision"] = await ApplyAsync(context, plan, noun, undo);
        result["undo"] = undo;
        context.Output.Result(
            $"reverted {Units.Count(plan.Differences.Length, noun)} to {source}{LeftOutReport.Sum(plan.LeftOut, noun)}",
            result
        );
        context.Output.Warn($"to undo this: {undo}");
        return Ctl.Success;
    }

    private static async Task<(string Source, List<EntryState> Entries, BackupLineage? Origin)> ReadTargetAsync(
        CommandContext context,
        EntryFilter[] filters
    )
    {
        var to = context.Get(To) ?? throw new UsageException("missing --to: specify a revision, a time or a backup");
        var backup = context.Get(ChangesCommand.Backup);
        var request = new ListRequest();
        if (long.TryParse(to, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            request.Revision = number > 0 ? number : throw new UsageException("--to: the first revision is 1");
        }
        else if (Stamps.ParseUnixMs(to) is { } unixMs)
        {
            request.UnixMs = unixMs;
        }
        else
        {
            backup =
                backup is null && BackupSource.Exists(to)
                    ? to
                    : throw new UsageException(
                        $"--to: '{to}' is invalid; expected a revision, {Stamps.TimeExamples}, or a backup file "
                            + "without --backup"
                    );
        }

        if (backup is null)
        {
            BackupSource.RequireUnused(context);
        }

        try
        {
            if (backup is null)
            {
                var (page, listed) = await ListAsync(context, filters, request);
                return ($"revision {page.Revision}", listed, null);
            }

            var (revision, entries, origin) = await ListBackupAsync(context, backup, filters, request);
            return ($"revision {revision} of {backup}", entries, origin);
        }
        catch (Exception e)
            when (e
                    is PaxosStoreException { Error: StoreError.Compacted }
                        or KvException { Code: KvErrorCode.Compacted }
            )
        {
            throw new CtlException(
                $"the history no longer reaches back to {to}: specify an older backup with --to. Only root reads the "
                    + "history before the last compaction"
            );
        }
        catch (KvException e) when (e.Code == KvErrorCode.FutureRevision)
        {
            throw new CtlException($"{backup} ends before revision {to}: specify a newer backup");
        }
    }

    /// <summary>Lists all selections at the revision of the first.</summary>
    private static async Task<(ListReply LastPage, List<EntryState> Entries)> ListAsync(
        CommandContext context,
        EntryFilter[] filters,
        ListRequest at
    )
    {
        var (last, all) = (new ListReply(), new List<EntryState>());
        foreach (var filter in filters)
        {
            (last, var entries) = await context.ListAsync(new ListRequest(at) { Selection = filter.ToWire() });
            all.AddRange(entries);
            at = new ListRequest { Revision = last.Revision };
        }

        return (last, all);
    }

    private static async Task<(long Revision, List<EntryState> Entries, BackupLineage Origin)> ListBackupAsync(
        CommandContext context,
        string source,
        EntryFilter[] filters,
        ListRequest at
    )
    {
        using var file = await BackupSource.OpenAsync(context, source);
        file.CheckLog();
        var view = file.Load(RestoreSource.OwnBackup);
        var reader = ChangeReader.Unrestricted(view);
        var revision = at.AtCase switch
        {
            ListRequest.AtOneofCase.Revision => at.Revision,
            ListRequest.AtOneofCase.UnixMs => reader.RevisionAt(
                at.UnixMs,
                TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds()
            ) ?? throw new CtlException(ChangeReader.AmbiguousTime),
            _ => view.Revision,
        };
        return (
            revision,
            [.. filters.SelectMany(filter => reader.List(filter, revision))],
            BackupLineage.Of(file, view.Revision)
        );
    }

    /// <summary>Prints every difference, and returns their sum in words.</summary>
    private static string Show(CommandContext context, RevertPlan plan, string noun)
    {
        using (context.Output.Buffer())
        {
            foreach (var difference in context.Output.IsJson ? [] : plan.Differences)
            {
                var (present, target) = (difference.Present?.Content, difference.Target?.Content);
                var values = string.Join(
                    " -> ",
                    new[] { Preview(present, target), Preview(target, present) }.OfType<string>()
                );
                var name = SafeText.Escape(difference.Name.Span);
                context.Output.Line($"{difference.Verb} {name}: {values}{difference.OtherChange}");
            }
        }

        LeftOutReport.Show(context, "leaving out", plan.LeftOut, noun);
        var counts = plan.Differences.CountBy(difference => difference.Verb);
        return string.Join(", ", counts.Select(count => $"{count.Key} {Units.Count(count.Value, noun)}"));

        static string? Preview(EntryContent? content, EntryContent? other) =>
            content switch
            {
                null => null,
                { Value: { } value } => $"\"{ValuePreview.Of(value.Span, (other?.Value).GetValueOrDefault().Span)}\"",
                _ => "no data",
            };
    }

    private static JsonObject ToJson(RevertPlan plan, bool isDryRun)
    {
        var changes = new JsonArray();
        foreach (var difference in plan.Differences)
        {
            var json = new JsonObject { ["action"] = difference.Verb };
            EntryJson.AddBytes(json, "key", difference.Name);
            changes.Add((JsonNode)json);
        }

        return new JsonObject
        {
            ["changes"] = changes,
            ["skipped"] = plan.Skipped,
            ["left_out"] = LeftOutReport.ToJson(plan.LeftOut),
            ["dry_run"] = isDryRun,
        };
    }

    private static async Task<long> ApplyAsync(CommandContext context, RevertPlan plan, string noun, string undo)
    {
        var (done, revision) = (0, 0L);
        try
        {
            await context.Prompts.ShowProgressAsync("reverting", async report =>
            {
                foreach (var command in plan.Commands())
                {
                    revision = await context.RevertAsync(command);
                    done += command.Steps.Length;
                    report($"reverted {done} of {plan.Differences.Length}");
                }
            });
            return revision;
        }
        catch (Exception e) when (e is PaxosStoreException or OperationCanceledException)
        {
            var reason = (e as PaxosStoreException)?.Reason switch
            {
                "an entry has changed" => $"a {noun} has changed since it was shown",
                "key not found" => "a parent znode is missing: use a prefix that includes it",
                _ => Hints.ExplainStep(e, context.Cluster),
            };
            var isCertain = e is PaxosStoreException { Outcome: Outcome.DidNotHappen };
            throw new CtlException(
                $"{reason}. {(isCertain ? "" : "At least ")}{done} of {Units.Count(plan.Differences.Length, noun)} "
                    + "were reverted. Run the command again to see and revert the rest"
                    + (done > 0 || !isCertain ? $", or undo it with: {undo}" : "")
            );
        }
    }
}
