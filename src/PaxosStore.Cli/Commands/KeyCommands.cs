using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.History;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that read, write and delete keys.</summary>
internal static class KeyCommands
{
    private const int PageSize = 500;

    // A script may delete this many keys without --yes.
    private const int MaxUnconfirmedKeys = 100;

    // No cluster accepts more, so reading stdin stops at this size. The cluster enforces its own, usually lower limit.
    private const int MaxValueBytes = Kv.CommandCodec.MaxRequestBytes;

    private static readonly Option<long?> Revision = Symbols.Integer(
        "--rev",
        "REVISION",
        "Read at an earlier revision.",
        min: 1
    );
    private static readonly Option<long?> Limit = Symbols.Integer("--limit", "N", "Print at most N keys.", min: 1);
    private static readonly Option<bool> KeysOnly = Symbols.Switch("--keys-only", "Print the keys without values.");
    private static readonly Option<bool> CountOnly = Symbols.Switch("--count-only", "Print the number of keys.");
    private static readonly Option<bool> Serializable = Symbols.Switch(
        "--serializable",
        "Read without a quorum. The result can be stale."
    );

    private static readonly Argument<string> Key = Symbols.Operand("KEY", "The key.");
    private static readonly Argument<string?> Value = new("VALUE")
    {
        Description = "The value (default: standard input, byte for byte).",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private static readonly Option<long?> TimeToLive = Symbols.Seconds(
        "--ttl",
        "Delete the key after this time.",
        min: 1,
        max: int.MaxValue
    );
    private static readonly Option<long?> IfRevision = Symbols.Integer(
        "--if-revision",
        "REVISION",
        "Write only if the key last changed at this revision; 0 means that it must not exist.",
        min: 0
    );

    internal static CtlCommand CreateGet() =>
        CtlCommand.Online(
            "get",
            "Print a key's value, or the keys with a prefix.",
            GetAsync,
            [KeySelection.Key, KeySelection.Prefix, Revision, Limit, KeysOnly, CountOnly, Serializable],
            "A pipe receives the value byte for byte, without a final line feed. A terminal shows control characters "
                + @"as \xNN. With --prefix, each key and each value has its own line. Exits with code 1 if a single "
                + "key does not exist."
        );

    internal static CtlCommand CreatePut() =>
        CtlCommand.Online(
            "put",
            "Set the value of a key.",
            PutAsync,
            [Key, Value, TimeToLive, IfRevision],
            "Put -- before a key or a value that starts with a dash."
        );

    internal static CtlCommand CreateDelete() =>
        CtlCommand.Online(
            "del",
            "Delete a key, or the keys with a prefix.",
            DeleteAsync,
            [KeySelection.Key, KeySelection.Prefix, Confirmation.Yes],
            "With --prefix, the command asks on a terminal, and prints the command that brings the keys back. Without "
                + $"a terminal, more than {MaxUnconfirmedKeys} keys need --yes. An empty prefix selects all keys, and "
                + "always needs --yes."
        );

    private static async Task<int> GetAsync(CommandContext context)
    {
        var request = new RangeOperation(KeySelection.GetRange(context))
        {
            Revision = context.Get(Revision) ?? 0,
            KeysOnly = context.Get(KeysOnly),
            CountOnly = context.Get(CountOnly),
            Serializable = context.Get(Serializable),
        };
        if (context.Get(KeySelection.Prefix) && !request.CountOnly)
        {
            await PrintListAsync(context, request);
            return Ctl.Success;
        }

        var result = await context.Client.RangeAsync(request, context.Cancellation);
        if (request.CountOnly)
        {
            context.Output.Result($"{result.Count}", new JsonObject { ["count"] = result.Count });
        }
        else if (result.Entries is not [var entry])
        {
            throw new CtlException(
                $"the key {request.Range.Start} does not exist; --prefix lists the keys that start with it"
            );
        }
        else if (context.Output.IsJson)
        {
            context.Output.Json(EntryJson.From(entry, withValue: !request.KeysOnly));
        }
        else
        {
            context.Output.Bytes(request.KeysOnly ? entry.Key : entry.Value, endLine: request.KeysOnly);
        }

        return Ctl.Success;
    }

    private static async Task PrintListAsync(CommandContext context, RangeOperation request)
    {
        var entries = ListAsync(context, request);
        if (context.Output.IsJson)
        {
            var items = entries.Select(entry => EntryJson.From(entry, withValue: !request.KeysOnly));
            await context.Output.JsonArrayAsync(items, context.Cancellation);
            return;
        }

        using var buffer = context.Output.Buffer();
        await foreach (var entry in entries)
        {
            context.Output.Bytes(entry.Key);
            if (!request.KeysOnly)
            {
                context.Output.Bytes(entry.Value);
            }
        }
    }

    /// <summary>Reads a range in pages, all at the same revision.</summary>
    private static async IAsyncEnumerable<Entry> ListAsync(CommandContext context, RangeOperation request)
    {
        for (var remaining = context.Get(Limit) ?? long.MaxValue; remaining > 0; remaining -= PageSize)
        {
            var page = await context.Client.RangeAsync(
                request with
                {
                    Limit = Math.Min(remaining, PageSize),
                },
                context.Cancellation
            );
            foreach (var entry in page.Entries)
            {
                yield return entry;
            }

            if (!page.HasMore)
            {
                yield break;
            }

            byte[] nextKey = [.. page.Entries[^1].Key.Memory.Span, 0];
            request = request with
            {
                Range = request.Range with { Start = nextKey },
                Revision = request.Revision > 0 ? request.Revision : page.Revision,
            };
        }
    }

    private static async Task<int> PutAsync(CommandContext context)
    {
        var key = context.Get(Key);
        var put = new PutOperation(key, context.Get(Value) is { } text ? text : await ReadValueAsync(context));
        if (context.Get(TimeToLive) is { } seconds)
        {
            put = put with { TimeToLive = TimeSpan.FromSeconds(seconds) };
        }

        var revision = context.Get(IfRevision) is { } expected
            ? await PutIfAsync(context, put, expected)
            : (await context.Client.PutAsync(put, context.Cancellation)).Revision;
        context.Output.Result(
            $"wrote {key} at revision {revision}",
            new JsonObject { ["key"] = key, ["revision"] = revision }
        );
        return Ctl.Success;
    }

    private static async Task<long> PutIfAsync(CommandContext context, PutOperation put, long expected)
    {
        var transaction = Transaction
            .If(Condition.ModRevision(put.Key, expected))
            .Then(put)
            .Else(new RangeOperation(put.Key) { KeysOnly = true });
        var result = await context.Client.CommitAsync(transaction, context.Cancellation);
        if (result.Succeeded)
        {
            return result.Revision;
        }

        var state = result.Results is [RangeResult { Entries: [var current] }]
            ? $"last changed at revision {current.ModRevision}"
            : "does not exist";
        throw new CtlException($"nothing was written, because {put.Key} {state}: read it again");
    }

    private static async Task<Bytes> ReadValueAsync(CommandContext context)
    {
        if (context.Prompts.CanAsk)
        {
            throw new UsageException("missing VALUE: give it as an argument, or pipe it in");
        }

        var buffer = new byte[MaxValueBytes];
        var length = await context
            .Terminal.Input.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, context.Cancellation)
            .AsTask()
            .WaitAsync(context.Cancellation);
        return length < buffer.Length
            ? new Bytes(buffer.AsMemory(0, length))
            : throw new CtlException($"the value has more than {Units.Size(MaxValueBytes)}: store a smaller value");
    }

    private static async Task<int> DeleteAsync(CommandContext context)
    {
        var range = KeySelection.GetRange(context);
        if (range == KeyRange.All && !context.Get(Confirmation.Yes))
        {
            // An unset shell variable must not empty the store.
            throw new UsageException("an empty prefix selects all keys; to delete them, add --yes");
        }

        var isPrefix = context.Get(KeySelection.Prefix);
        if (isPrefix && !context.Get(Confirmation.Yes))
        {
            await ConfirmDeleteAsync(context, range);
        }

        var result = await context.Client.DeleteAsync(range, context.Cancellation);
        var json = new JsonObject { ["deleted"] = result.Deleted, ["revision"] = result.Revision };
        context.Output.Result($"deleted {Units.Count(result.Deleted, "key")}", json);
        if (isPrefix && result.Deleted > 0)
        {
            var undo = RevertCommands.CommandLineFor(context.Get(KeySelection.Key), isPrefix, result.Revision - 1);
            context.Output.Warn($"to undo this: {undo}");
        }

        return Ctl.Success;
    }

    private static async Task ConfirmDeleteAsync(CommandContext context, KeyRange range)
    {
        // Counting the keys needs read permission. A user who may only write can still delete, so ignore that refusal.
        var count = new RangeOperation(range) { CountOnly = true };
        var found = await context.Client.RangeAsync(count, context.Cancellation).TryAsync();
        if (found.Failure is { Error: not StoreError.PermissionDenied } failure)
        {
            throw failure;
        }

        if (found.Value is null || found.Value.Count > (context.Prompts.CanAsk ? 0 : MaxUnconfirmedKeys))
        {
            var keys = found.Value is { } result ? Units.Count(result.Count, "key") : "all keys";
            await Confirmation.RequireAsync(context, $"This deletes {keys} under '{context.Get(KeySelection.Key)}'.");
        }
    }
}
