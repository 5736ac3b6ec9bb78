using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;
using PaxosStore.Client.Transport;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using Paxosstorepb;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that manage the quotas of prefixes.</summary>
internal static class QuotaCommands
{
    private const long MinDefaultMemoryBytes = 2 << 20;

    internal static readonly Argument<string> Prefix = Symbols.Operand(
        "PREFIX",
        "The prefix as the API's clients see it, or the path of a znode."
    );
    internal static readonly Argument<long> Size = Symbols.SizeOperand("SIZE", "The quota, such as 200MiB.");
    internal static readonly Option<long?> Memory = Symbols.Size(
        "--memory",
        "The part of the quota that may be in memory (default: the same part as of the store, but at least 2MiB; "
            + "all of it for znodes)."
    );

    private static readonly Option<bool> AsTyped = Symbols.Switch(
        "--prefix",
        "Cover all keys that start with PREFIX. By default a name ends at a slash: web stands for web/."
    );

    private static readonly Option<string> Application = Symbols.Text(
        "--app",
        "NAME",
        "The application's user, or the store's role of its Consul tokens. It always gets some leases, and reaches "
            + "only the znodes of its quotas."
    );

    internal static Command Create() =>
        CtlCommand.Group(
            "quota",
            "Reserve and limit the space of prefixes.",
            CtlCommand.Online("list", "List the quotas and their usage.", ListAsync, []),
            CtlCommand.Online(
                "set",
                "Set or change the quota of a prefix.",
                SetAsync,
                [Prefix, Size, Memory, Application, AsTyped, AuthCommands.Api],
                "A write within the quota passes, and one beyond it is refused. Deletes always work. Prefixes must not "
                    + "overlap, and all quotas together must leave an eighth of the store."
            ),
            CtlCommand.Online(
                "remove",
                "Remove a quota, and keep its keys.",
                RemoveAsync,
                [Prefix, AsTyped, AuthCommands.Api]
            )
        );

    /// <summary>Returns the quota that the arguments ask for, and the one that it would replace.</summary>
    /// <exception cref="CtlException">The prefix overlaps another one.</exception>
    internal static async Task<(PrefixQuota Quota, PrefixQuota? Old)> PlanAsync(
        CommandContext context,
        string? application
    )
    {
        var bytes = context.Get(Size);
        if (context.Get(Memory) > bytes)
        {
            throw new UsageException("--memory is a part of the quota, so it must not exceed SIZE");
        }

        var store = await ReadAsync(context);
        var (space, prefix) = await ResolveAsync(context, store);
        var quotas = store.Usages.Select(usage => FromWire(usage.Quota)).ToList();
        var old = quotas.Find(other => other.IsFor(space, prefix));

        // Small values stay in memory, of which the store has far less than of disk. A quota gets the same part of
        // both, so quotas that fit the one fit the other. Small applications mostly have small values, and znodes are
        // all in memory. A change of the quota keeps a higher limit that an operator has set.
        var share = (long)(
            (Int128)Math.Min(bytes, store.StoreLimitBytes) * store.StoreMemoryLimitBytes / store.StoreLimitBytes
        );
        var usual = space == KeySpace.Znodes ? bytes : Math.Max(share, MinDefaultMemoryBytes);
        var memory = Math.Max(usual, old?.Limit.MemoryBytes ?? 0);
        var limit = new Footprint(bytes, context.Get(Memory) ?? Math.Min(bytes, memory));
        var quota = new PrefixQuota(space, prefix, application ?? old?.Application ?? "", limit);
        if (quotas.Find(other => other != old && other.Overlaps(quota)) is { } overlapped)
        {
            throw new CtlException(
                $"{prefix} overlaps {SafeText.Escape(overlapped.Prefix)}, which has a quota, and a key can count "
                    + "against only one: choose another prefix, or run 'paxosctl quota remove' first"
            );
        }

        return (quota, old);
    }

    /// <summary>Sets a quota, and warns if the store can't reserve its space.</summary>
    internal static async Task<QuotaRow> ApplyAsync(CommandContext context, PrefixQuota quota)
    {
        var wire = new WireQuota
        {
            Prefix = quota.Prefix,
            Znodes = quota.Space == KeySpace.Znodes,
            Application = quota.Application,
            LimitBytes = quota.Limit.Bytes,
            MemoryLimitBytes = quota.Limit.MemoryBytes,
        };
        var store = await context.Client.Connection.CallAsync(
            CallKind.Write,
            wire,
            static (member, request, options) => member.Quotas.SetAsync(request, options),
            context.Cancellation
        );
        var usage = store.Usages.FirstOrDefault(usage => usage.Quota.Equals(wire))
            ?? throw new CtlException("somebody else has changed the quota meanwhile: see 'paxosctl quota list'");
        if (!new Footprint(usage.Bytes, usage.MemoryBytes).IsWithin(quota.Limit))
        {
            context.Output.Warn($"warning: {quota.Prefix} already exceeds its quota, so it can't grow");
        }

        WarnOfGaps(context, store);
        return ToRow(usage);
    }

    internal static string Describe(QuotaRow row) =>
        $"{row.Prefix} may take {Units.Size(row.Quota)}, of which {Units.Size(row.MemoryQuota)} in memory, "
        + $"and now takes {Units.Size(row.Used)}";

    private static async Task<int> ListAsync(CommandContext context)
    {
        var store = await ReadAsync(context);
        context.Output.Table<QuotaRow>(
            [.. store.Usages.Select(ToRow)],
            new("application", row => row.Application),
            new("prefix", row => row.Prefix),
            new("space", row => row.Space),
            new("size", row => $"{Units.Size(row.Used)} of {Units.Size(row.Quota)}"),
            new("memory", row => $"{Units.Size(row.MemoryUsed)} of {Units.Size(row.MemoryQuota)}")
        );
        if (store.Usages.Count > 0 && store.StoreLimitBytes < long.MaxValue)
        {
            context.Output.Warn(
                $"the data without a quota takes {Units.Size(store.RestBytes)} of {Units.Size(store.RestLimitBytes)}, "
                    + $"and {Units.Size(store.RestMemoryBytes)} of {Units.Size(store.RestMemoryLimitBytes)} in memory"
            );
        }

        WarnOfGaps(context, store);
        return Ctl.Success;
    }

    private static async Task<int> SetAsync(CommandContext context)
    {
        var auth = context.Client.Auth;
        if (
            context.Get(Application) is { } name
            && !(await auth.ListUsersAsync(context.Cancellation)).Contains(name)
            && !(await auth.ListRolesAsync(context.Cancellation)).Contains(name)
        )
        {
            throw new CtlException(
                $"the store has no user or role {name}, and an ACL role of Consul does not count: run 'paxosctl app "
                    + $"add', or omit {Application.Name}"
            );
        }

        var (quota, _) = await PlanAsync(context, context.Get(Application));
        var row = await ApplyAsync(context, quota);
        context.Output.Result(Describe(row), row);
        return Ctl.Success;
    }

    private static async Task<int> RemoveAsync(CommandContext context)
    {
        var (space, prefix) = await ResolveAsync(context, await ReadAsync(context));
        await context.Client.Connection.CallAsync(
            CallKind.Write,
            new QuotaRemoveRequest { Prefix = prefix, Znodes = space == KeySpace.Znodes },
            static (member, request, options) => member.Quotas.RemoveAsync(request, options),
            context.Cancellation
        );
        context.Output.Result($"removed the quota of {prefix}", new JsonObject { ["prefix"] = prefix });
        return Ctl.Success;
    }

    private static async Task<(KeySpace Space, string Prefix)> ResolveAsync(CommandContext context, QuotaList store)
    {
        var prefix = context.Get(Prefix);
        var api = AuthCommands.GetApi(context);
        if (api == StoreApi.ZooKeeper)
        {
            return context.Get(AsTyped)
                ? throw new UsageException($"the quota of a znode covers its subtree: remove {AsTyped.Name}")
                : (KeySpace.Znodes, prefix);
        }

        if (api == StoreApi.Consul)
        {
            // Consul's clients drop a leading slash, so a quota with one would match no key.
            var status = await context.Client.Apis.GetStatusAsync(context.Cancellation);
            prefix = status.ConsulRoot + prefix.TrimStart('/');
        }

        // A quota keeps the name that 'quota list' shows, so that a change of its size does not change its keys.
        var exists = store.Usages.Any(usage => FromWire(usage.Quota).IsFor(KeySpace.User, prefix));
        if (exists || context.Get(AsTyped) || prefix is "" or [.., '/'])
        {
            return (KeySpace.User, prefix);
        }

        // With a slash, "app:" would cover none of the keys that it was meant for, and nothing would show that.
        return char.IsLetterOrDigit(prefix[^1])
            ? (KeySpace.User, prefix + "/")
            : throw new UsageException(
                $"PREFIX must end with a slash; add {AsTyped.Name} to cover all keys that start with {prefix}"
            );
    }

    private static Task<QuotaList> ReadAsync(CommandContext context) =>
        context.Client.Connection.CallAsync(
            CallKind.Read,
            new QuotaListRequest(),
            static (member, request, options) => member.Quotas.ListAsync(request, options),
            context.Cancellation
        );

    private static void WarnOfGaps(CommandContext context, QuotaList store)
    {
        if (store.IsOvercommitted)
        {
            context.Output.Warn(
                "warning: the quotas no longer fit into the store, so they reserve nothing; 'paxosctl doctor' says "
                    + "what to change"
            );
        }

        if (store is { Usages.Count: > 0, CompactsAutomatically: false })
        {
            context.Output.Warn(
                "warning: no quota counts history, so overwrites can still fill the store; "
                    + "remove --auto-compaction-retention 0 from the members"
            );
        }
    }

    private static PrefixQuota FromWire(WireQuota wire) =>
        new(
            wire.Znodes ? KeySpace.Znodes : KeySpace.User,
            wire.Prefix,
            wire.Application,
            new Footprint(wire.LimitBytes, wire.MemoryLimitBytes)
        );

    private static QuotaRow ToRow(WireUsage usage) =>
        new(
            usage.Quota.Application,
            usage.Quota.Prefix,
            usage.Quota.Znodes ? "znodes" : "keys",
            usage.Bytes,
            usage.Quota.LimitBytes,
            usage.MemoryBytes,
            usage.Quota.MemoryLimitBytes
        );

    internal sealed record QuotaRow(
        string Application,
        string Prefix,
        string Space,
        long Used,
        long Quota,
        long MemoryUsed,
        long MemoryQuota
    );
}
