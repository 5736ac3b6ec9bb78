using System.Text;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/kv/</c>: keys and the locks on them.</summary>
internal sealed class KvEndpoint(ConsulReads reads) : IConsulEndpoint
{
    private const int MaxValueBytes = 512 * 1024;

    public IEnumerable<ConsulRoute> Routes =>
        [new("GET", "/v1/kv/", GetAsync), new("PUT", "/v1/kv/", PutAsync), new("DELETE", "/v1/kv/", DeleteAsync)];

    private Task GetAsync(ConsulCall call)
    {
        var key = call.Rest;
        if (call.Has("keys"))
        {
            return reads.AnswerAsync(call, seen => Names(call, seen, key));
        }

        if (call.Has("recurse"))
        {
            return reads.AnswerAsync(call, seen => Tree(call, seen, key));
        }

        if (key.Length == 0)
        {
            throw ConsulException.BadRequest("Missing key name");
        }

        return reads.AnswerAsync(call, seen => Single(call, seen, key));
    }

    private async Task PutAsync(ConsulCall call)
    {
        DemandOne(call, "cas", "acquire", "release");
        var key = Key(call);
        var flags = call.Number("flags", NoNumber) ?? 0;
        var value = await call.BodyAsync(MaxValueBytes);
        var op = new ConsulKvOp(ConsulVerb.Set, key, value, flags);
        if (call.Has("cas"))
        {
            op = op with { Verb = ConsulVerb.Cas, Index = (long)(call.Number("cas", NoNumber) ?? 0) };
        }
        else if (call.Has("acquire"))
        {
            op = op with { Verb = ConsulVerb.Lock, Session = Session(call, "acquire") };
        }
        else if (call.Has("release"))
        {
            op = op with { Verb = ConsulVerb.Unlock, Session = Session(call, "release") };
        }

        await ChangeAsync(call, op);
    }

    private async Task DeleteAsync(ConsulCall call)
    {
        DemandOne(call, "cas", "recurse");
        if (call.Has("recurse"))
        {
            await ChangeAsync(call, new ConsulKvOp(ConsulVerb.DeleteTree, call.Rest));
        }
        else if (call.Has("cas"))
        {
            await ChangeAsync(
                call,
                new ConsulKvOp(ConsulVerb.DeleteCas, Key(call), Index: (long)(call.Number("cas", NoNumber) ?? 0))
            );
        }
        else
        {
            await ChangeAsync(call, new ConsulKvOp(ConsulVerb.Delete, Key(call)));
        }
    }

    private async Task ChangeAsync(ConsulCall call, ConsulKvOp op)
    {
        var result = (ConsulTxnResult)await reads.For(call).ExecuteAsync(new ConsulTxnCommand([op]), call.Gone);
        switch (result.Failures)
        {
            case [{ Error: ConsulError.PermissionDenied }]:
                throw new ConsulException(StatusCodes.Status403Forbidden, "Permission denied");
            case [{ Error: ConsulError.InvalidSession }]:
                throw ConsulException.Fault($"invalid session \"{call.First("acquire")}\"");
        }

        await call.JsonAsync(json => json.WriteBooleanValue(result.Failures.IsEmpty));
    }

    private static ConsulAnswer Single(ConsulCall call, CallerView seen, byte[] key)
    {
        var range = KeyRange.SingleKey(key);
        GuardedStore.Demand(seen.Check(range));
        if (new CatalogView(seen.View).Key(key) is not { } entry)
        {
            return new ConsulAnswer(seen.View.LastChange(EveryKey), range, () =>
                call.EmptyAsync(StatusCodes.Status404NotFound)
            );
        }

        return new ConsulAnswer(entry.ModRevision, range, () =>
            call.Has("raw") ? RawAsync(call, entry) : call.JsonAsync(json => json.List([entry], json.Write))
        );
    }

    private static KeyRange EveryKey => KeyRange.Prefix(default);

    private static ConsulAnswer Tree(ConsulCall call, CallerView seen, byte[] prefix)
    {
        var entries = Visible(seen, prefix);
        return new ConsulAnswer(LastChange(seen, prefix), KeyRange.Prefix(prefix), () =>
            entries.Count == 0
                ? call.EmptyAsync(StatusCodes.Status404NotFound)
                : call.JsonAsync(json => json.List(entries, json.Write))
        );
    }

    /// <summary>Names only, cut behind the first separator after the prefix, each once.</summary>
    private static ConsulAnswer Names(ConsulCall call, CallerView seen, byte[] prefix)
    {
        var separator = Encoding.UTF8.GetBytes(call.First("separator") ?? call.First("seperator") ?? "");
        var names = new List<string>();
        foreach (var entry in Visible(seen, prefix))
        {
            var key = entry.Key.Span;
            var cut = separator.Length == 0 ? -1 : key[prefix.Length..].IndexOf(separator);
            var name = Encoding.UTF8.GetString(cut < 0 ? key : key[..(prefix.Length + cut + separator.Length)]);
            if (names.Count == 0 || names[^1] != name)
            {
                names.Add(name);
            }
        }

        return new ConsulAnswer(LastChange(seen, prefix), KeyRange.Prefix(prefix), () =>
            names.Count == 0 && prefix.Length > 0
                ? call.EmptyAsync(StatusCodes.Status404NotFound)
                : call.JsonAsync(json => json.List(names, json.WriteStringValue))
        );
    }

    private static List<ConsulEntry> Visible(CallerView seen, byte[] prefix) =>
        [
            .. new CatalogView(seen.View)
                .Keys(prefix)
                .Where(entry => seen.Check(KeyRange.SingleKey(entry.Key)) == KvErrorCode.None),
        ];

    /// <summary>Nothing was ever written there: the last change anywhere.</summary>
    private static long LastChange(CallerView seen, byte[] prefix) =>
        seen.View.LastChange(KeyRange.Prefix(prefix)) is > 0 and var last ? last : seen.View.LastChange(EveryKey);

    private static Task RawAsync(ConsulCall call, ConsulEntry entry)
    {
        call.Header("X-Content-Type-Options", "nosniff");
        call.Header("Content-Security-Policy", "sandbox");
        return call.BytesAsync(entry.Value ?? default, "text/plain");
    }

    private static byte[] Key(ConsulCall call) =>
        call.Rest.Length > 0 ? call.Rest : throw ConsulException.BadRequest("Missing key name");

    private static long Session(ConsulCall call, string name)
    {
        var id = call.First(name)!;
        return id.Length > 0 ? ConsulJson.Session(id) : throw ConsulException.Fault("missing session");
    }

    private static void DemandOne(ConsulCall call, params ReadOnlySpan<string> names)
    {
        var given = 0;
        foreach (var name in names)
        {
            given += call.Has(name) ? 1 : 0;
        }

        if (given > 1)
        {
            throw ConsulException.BadRequest(
                "Conflicting flags: " + string.Join('&', call.Query.Split('&').Order(StringComparer.Ordinal))
            );
        }
    }

    private static ConsulException NoNumber(string text) =>
        ConsulException.Fault($"strconv.ParseUint: parsing \"{text}\": invalid syntax");
}
