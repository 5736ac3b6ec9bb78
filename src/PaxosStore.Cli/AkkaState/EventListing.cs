using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;

namespace PaxosStore.Cli.AkkaState;

/// <summary>Prints the events of one persistence ID. It never deserializes them.</summary>
internal static class EventListing
{
    private const int DefaultLimit = 100;
    private const int MaxLimit = 100_000;
    private const int MaxSuggestions = 10;

    internal static readonly Option<string> Id = Symbols.Text(
        "--events",
        "ID",
        "Instead print the newest events of this persistence ID, oldest first."
    );

    private static readonly Option<long?> From = Symbols.Integer(
        "--from",
        "N",
        "Begin with the event of this sequence number.",
        min: 1
    );

    private static readonly Option<long?> Limit = Symbols.Integer(
        "--limit",
        "N",
        $"Print at most N events (default {DefaultLimit}).",
        min: 1,
        max: MaxLimit
    );

    private static readonly Option<string> Plugin = Symbols.Text(
        "--plugin",
        "NAME",
        "The identifier of the journal, if the application has several."
    );

    /// <summary>The options that need <see cref="Id"/>.</summary>
    internal static readonly Option[] Options = [From, Limit, Plugin];

    internal static bool HasOptions(CommandContext context) =>
        (context.Get(From), context.Get(Limit), context.Get(Plugin)) is not (null, null, null);

    internal static async Task PrintAsync(CommandContext context, KeyLayout layout, string? application, string id)
    {
        application ??= await FindOnlyApplicationAsync(context, layout);
        var prefix = layout.Application(application);
        var keys = new StreamKeys(context.Get(Plugin) is { } plugin ? StreamKeys.PrefixOf(prefix, plugin) : prefix, id);
        var read = await context.Client.RangeAsync(Operation.Get(keys.Head), context.Cancellation);
        if (read.Entries is [])
        {
            throw new CtlException(await DescribeMissingAsync(context, keys));
        }

        var highest = Head.From(read).SequenceNr;
        var limit = context.Get(Limit) ?? DefaultLimit;
        var from = context.Get(From) ?? Math.Max(1, highest - limit + 1);
        var events = await context
            .Client.ListAsync(keys.Writes(from), read.Revision, context.Cancellation)
            .SelectMany(Decode)
            .Where(row => row.SequenceNr >= from)
            .Take((int)limit)
            .ToListAsync(context.Cancellation);
        if (context.Output.IsJson)
        {
            context.Output.JsonArray(events.Select(ToJson));
        }
        else
        {
            context.Output.Table(
                events,
                new("number", row => row.SequenceNr),
                new("time", row => row.Time),
                new("tags", row => string.Join(", ", row.Item.Tags)) { IsDetail = true },
                new("manifest", row => row.Item.Payload.Manifest) { IsDetail = true },
                new("event", row => SafeText.Escape(row.Item.Payload.Bytes))
            );
        }

        if (events.Count < highest)
        {
            var oldest = new RangeOperation(keys.Writes())
            {
                Limit = 1,
                KeysOnly = true,
                Revision = read.Revision,
            };
            context.Output.Warn(
                (await context.Client.RangeAsync(oldest, context.Cancellation)).Entries is [var entry]
                    ? $"note: the journal has the events {StreamKeys.ParseWrite(entry).First} to {highest}; "
                        + $"{From.Name} and {Limit.Name} select among them"
                    : $"note: the application has deleted all events, up to {highest}"
            );
        }
    }

    private static List<EventRow> Decode(Entry entry)
    {
        try
        {
            var first = StreamKeys.ParseWrite(entry).First;
            return
            [
                .. StreamValue
                    .Split(entry)
                    .Select(StreamValue.DecodeEvent)
                    .Select((item, index) => new EventRow(first + index, FormatTime(item.Timestamp), item)),
            ];
        }
        catch (Exception e) when (e is IOException or FormatException or OverflowException or ArgumentException)
        {
            throw StreamKeys.Foreign(entry);
        }
    }

    private static string FormatTime(long ticks) =>
        new DateTime(ticks, DateTimeKind.Utc).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    private static JsonObject ToJson(EventRow row)
    {
        var json = new JsonObject
        {
            ["sequence_nr"] = row.SequenceNr,
            ["time"] = row.Time,
            ["writer"] = row.Item.WriterGuid,
            ["tags"] = new JsonArray([.. row.Item.Tags.Select(tag => (JsonNode)tag)]),
            ["adapter_manifest"] = row.Item.Manifest,
            ["serializer_id"] = row.Item.Payload.SerializerId,
            ["manifest"] = row.Item.Payload.Manifest,
        };
        EntryJson.AddBytes(json, "event", row.Item.Payload.Bytes);
        return json;
    }

    private static async Task<string> FindOnlyApplicationAsync(CommandContext context, KeyLayout layout) =>
        await ListFoldersAsync(context, layout.Applications, KeyRange.Prefix(layout.Applications)) switch
        {
            [var only] => only,
            [] => throw new CtlException($"{layout.Applications} has no events; {AkkaCommand.PrefixHint}"),
            var names => throw new UsageException($"several systems store events; name one, such as {Quote(names)}"),
        };

    private static async Task<string> DescribeMissingAsync(CommandContext context, StreamKeys keys)
    {
        var known = await ListFoldersAsync(context, keys.JournalPrefix, StreamKeys.AllStreams(keys.JournalPrefix));
        var hint = known is [] ? $"it is empty, so check SYSTEM; {AkkaCommand.PrefixHint}" : $"it has {Quote(known)}";
        return $"the journal {keys.JournalPrefix} has no persistence ID '{keys.PersistenceId}': {hint}";
    }

    private static string Quote(List<string> names) =>
        string.Join(", ", names.Select(name => SafeText.Quote(SafeText.Escape(name))))
        + (names.Count == MaxSuggestions ? ", ..." : "");

    /// <summary>Returns the names of the first folders below a prefix. It reads one key of each.</summary>
    private static async Task<List<string>> ListFoldersAsync(
        CommandContext context,
        string prefix,
        params KeyRange[] ranges
    )
    {
        List<string> names = [];
        foreach (var range in ranges)
        {
            var next = new RangeOperation(range) { Limit = 1, KeysOnly = true };
            while (
                names.Count < MaxSuggestions
                && (await context.Client.RangeAsync(next, context.Cancellation)).Entries is [var entry]
            )
            {
                var folder = StreamKeys.FolderOf(prefix, entry.Key);
                names.AddRange(folder is null ? [] : [StreamKeys.Unescape(folder[prefix.Length..^1])]);
                var start = folder is null ? StreamKeys.After(entry.Key) : KeyRange.Prefix(folder).End;
                next = next with { Range = range with { Start = start } };
            }
        }

        return names;
    }

    private sealed record EventRow(long SequenceNr, string Time, EventItem Item);
}
