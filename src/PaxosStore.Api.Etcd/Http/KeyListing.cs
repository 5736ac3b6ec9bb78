using System.Buffers;
using System.Net;
using System.Text;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// Lists a prefix in pages. The link to the next page names the revision of the first one, so all pages together show
/// one state of the store, also when different members serve them.
/// </summary>
internal static class KeyListing
{
    private const int DefaultLimit = 100;
    private const int MaxLimit = 1_000;

    // A page ends early once it has this many bytes, so that a prefix with large values fits into any member's memory.
    private const int PageBytes = 1 << 20;

    internal static async Task ListAsync(HttpCall call)
    {
        var page = await ReadPageAsync(call);
        await call.SendAsync("application/json", page);
    }

    private static async Task<ReplyBuffer> ReadPageAsync(HttpCall call)
    {
        var limit = (int)Math.Min(call.GetNumber("limit", min: 1) ?? DefaultLimit, MaxLimit);
        var revision = call.GetNumber("revision", min: 1);
        var prefix = call.GetBytes("prefix") ?? [];
        var from = call.GetBytes("from") is { Length: > 0 } given ? given : call.Keys.Start;
        if (!from.Span.StartsWith(prefix))
        {
            throw HttpProblem.BadRequest("The parameter from must begin with the prefix. Follow the link in \"next\".");
        }

        var read = new RangeOp(call.Keys with { Start = from }) { Revision = revision ?? 0 };
        var view = await call.Store.ReadKeysAsync(read, serializable: false, call.Aborted);
        revision ??= view.Revision;
        call.SetRevision(revision.Value);
        var (count, nextFrom) = FindEndOfPage(view, read, limit);
        var selected = count > 0 ? view.Range(read with { Limit = count }).Kvs : [];
        var entries = await call.Account.LoadAsync<KeyValue>(selected, call.Aborted);

        var page = new ReplyBuffer(call.Account);
        using var json = EntryJson.CreateWriter(page);
        json.WriteStartObject();
        json.WriteNumber("revision", revision.Value);
        json.WriteStartArray("entries");
        foreach (var entry in entries)
        {
            json.WriteStartObject();
            json.WriteKeyAndValue(entry);
            json.WriteNumber("revision", entry.ModRevision);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        if (nextFrom is { } next)
        {
            var query = $"prefix={Encode(prefix)}&from={Encode(next)}&limit={limit}&revision={revision}";

            // The link is relative, because a proxy may serve the facade below a path that the member does not know.
            json.WriteString("next", $"kv?{query}");
        }

        json.WriteEndObject();
        json.Flush();
        page.Write("\n"u8);
        return page;
    }

    /// <summary>Returns the number of entries on the page and where the next one begins. It loads no value.</summary>
    private static (int Count, ReadOnlyMemory<byte>? NextFrom) FindEndOfPage(KvView view, RangeOp read, int limit)
    {
        var entries = view.Range(read with { Limit = limit + 1 }).Kvs;
        var count = 0;
        for (var bytes = 0L; count < Math.Min(limit, entries.Length) && bytes < PageBytes; count++)
        {
            bytes += entries[count].Key.Length + entries[count].Stored.Length;
        }

        if (count == entries.Length)
        {
            return (count, null);
        }

        // A key can be too long for a URL, so the link holds only the shortest prefix of the next key that sorts after
        // the last key of this page.
        var next = entries[count].Key;
        return (count, next[..(next.Span.CommonPrefixLength(entries[count - 1].Key.Span) + 1)]);
    }

    private static string Encode(ReadOnlyMemory<byte> bytes) =>
        Encoding.ASCII.GetString(WebUtility.UrlEncodeToBytes(bytes.ToArray(), 0, bytes.Length));
}
