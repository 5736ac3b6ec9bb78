using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Etcdserverpb;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Transport;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands for the leases of the etcd API.</summary>
internal static class LeaseCommands
{
    private const int DefaultLimit = 100;

    private static readonly Argument<string> Id = Symbols.Operand("ID", "The lease, in hexadecimal.");

    private static readonly Option<long?> Limit = Symbols.Integer(
        "--limit",
        "N",
        $"Print at most N leases (default {DefaultLimit}).",
        min: 1,
        max: int.MaxValue
    );

    internal static Command Create() =>
        CtlCommand.Group(
            "lease",
            "List, show and revoke leases.",
            CtlCommand.Online(
                "list",
                "List the leases.",
                ListAsync,
                [Limit],
                "The dashboard also shows and ends the sessions of Consul and ZooKeeper."
            ),
            CtlCommand.Online("show", "Print the remaining time and the keys of a lease.", ShowAsync, [Id]),
            CtlCommand.Online(
                "revoke",
                "End a lease, and delete its keys.",
                RevokeAsync,
                [Id, Confirmation.Yes],
                "The holder loses its locks at once, but notices that only at its next renewal."
            )
        );

    private static async Task<int> ListAsync(CommandContext context)
    {
        var all = await context.Client.Connection.CallAsync(
            CallKind.Read,
            new LeaseLeasesRequest(),
            static (member, request, options) => member.Lease.LeaseLeasesAsync(request, options),
            context.Cancellation
        );
        var limit = (int)(context.Get(Limit) ?? DefaultLimit);
        if (all.Leases.Count > limit)
        {
            context.Output.Warn($"note: there are {all.Leases.Count} leases; raise --limit to see them all");
        }

        var leases = new List<LeaseTimeToLiveResponse>();
        foreach (var listed in all.Leases.Take(limit))
        {
            if (await FindAsync(context, listed.ID) is { } lease)
            {
                leases.Add(lease);
            }
        }

        if (context.Output.IsJson)
        {
            context.Output.Json(leases.Select(ToJson).ToArray());
            return Ctl.Success;
        }

        context.Output.Table(
            leases,
            new("id", lease => $"{lease.ID:x}"),
            new("ttl", lease => Units.Duration(lease.GrantedTTL)),
            new("remaining", lease => $"{lease.TTL} s"),
            new("keys", lease => lease.Keys.Count),
            new("first key", lease => lease.Keys is [var first, ..] ? Format.Escape(first.Span) : null)
        );
        return Ctl.Success;
    }

    private static async Task<int> ShowAsync(CommandContext context)
    {
        var lease = await GetAsync(context);
        var head = $"lease {lease.ID:x} has {lease.TTL} of {lease.GrantedTTL} s left, and {CountKeys(lease)}";
        var lines = lease.Keys.Select(key => Format.Escape(key.Span)).Prepend(head);
        context.Output.Result(string.Join('\n', lines), ToJson(lease));
        return Ctl.Success;
    }

    private static async Task<int> RevokeAsync(CommandContext context)
    {
        var lease = await GetAsync(context);
        await Confirmation.RequireAsync(context, $"This deletes {CountKeys(lease)}, and releases the lease's locks.");
        await context.Client.RevokeLeaseAsync(lease.ID, context.Cancellation);
        context.Output.Result($"revoked lease {lease.ID:x} with {CountKeys(lease)}", ToJson(lease));
        return Ctl.Success;
    }

    private static string CountKeys(LeaseTimeToLiveResponse lease) => Units.Count(lease.Keys.Count, "key");

    private static async Task<LeaseTimeToLiveResponse> GetAsync(CommandContext context)
    {
        var text = context.Get(Id);
        if (!long.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id))
        {
            throw new UsageException($"ID: '{text}' is invalid; expected an ID from 'paxosctl lease list'");
        }

        return await FindAsync(context, id)
            ?? throw new CtlException($"lease {text} does not exist: 'paxosctl lease list' shows the leases");
    }

    private static async Task<LeaseTimeToLiveResponse?> FindAsync(CommandContext context, long id)
    {
        var lease = await context.Client.Connection.CallAsync(
            CallKind.Read,
            new LeaseTimeToLiveRequest { ID = id, Keys = true },
            static (member, request, options) => member.Lease.LeaseTimeToLiveAsync(request, options),
            context.Cancellation
        );
        return lease.GrantedTTL > 0 ? lease : null;
    }

    private static JsonObject ToJson(LeaseTimeToLiveResponse lease) =>
        new()
        {
            ["id"] = $"{lease.ID:x}",
            ["ttl"] = lease.GrantedTTL,
            ["remaining"] = lease.TTL,
            ["keys"] = new JsonArray([.. lease.Keys.Select(key => (JsonNode)Format.Escape(key.Span))]),
        };
}
