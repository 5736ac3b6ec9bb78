using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/session/</c>: what holds locks.</summary>
internal sealed class SessionEndpoint(ConsulReads reads, ClientNodes nodes) : IConsulEndpoint
{
    private const int MaxBodyBytes = 512 * 1024;
    private static readonly TimeSpan ShortestTtl = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LongestTtl = TimeSpan.FromHours(24);
    private static readonly TimeSpan UsualLockDelay = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan LongestLockDelay = TimeSpan.FromSeconds(60);

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/session/create", CreateAsync),
            new("PUT", "/v1/session/destroy/", DestroyAsync),
            new("PUT", "/v1/session/renew/", RenewAsync),
            new("GET", "/v1/session/info/", InfoAsync),
            new("GET", "/v1/session/node/", OfNodeAsync),
            new("GET", "/v1/session/list", ListAsync),
        ];

    private async Task CreateAsync(ConsulCall call)
    {
        var body = await call.JsonAsync(MaxBodyBytes) ?? JsonDocument.Parse("{}").RootElement;
        var behavior = body.Text("Behavior");
        if (behavior is not ("" or "release" or "delete"))
        {
            throw ConsulException.Fault($"Invalid Behavior setting '{behavior}'");
        }

        var (text, ttl) = Ttl(body);
        var client = reads.For(call);
        var node = await NodeAsync(call, client, body.Text("Node"));
        var nodeChecks = body.Texts("NodeChecks") ?? body.Texts("Checks") ?? [CatalogCheck.NodeAlive];
        var serviceChecks = body.Field("ServiceChecks") is { ValueKind: JsonValueKind.Array } list
            ? list.EnumerateArray().Select(check => check.Text("ID"))
            : [];

        // A session lasts twice its TTL: clients halve what they mean.
        var session = new CatalogSession(
            0,
            body.Text("Name"),
            node,
            LockDelay(body),
            behavior == "delete",
            text,
            2 * ttl,
            [.. nodeChecks],
            [.. serviceChecks]
        );
        try
        {
            var result = (SessionResult)await client.ExecuteAsync(new SessionCreateCommand(session), call.Gone);
            await call.JsonAsync(json =>
            {
                json.WriteStartObject();
                json.WriteString("ID", ConsulJson.SessionId(result.Session.Id));
                json.WriteEndObject();
            });
        }
        catch (KvException e)
            when (e.Code is KvErrorCode.NodeNotFound or KvErrorCode.CheckNotFound or KvErrorCode.CheckCritical)
        {
            throw ConsulException.Fault(await RefusalAsync(call, client, e.Code, session));
        }
    }

    private async Task RenewAsync(ConsulCall call)
    {
        var id = ConsulJson.Session(call.RestText);
        var client = reads.For(call);
        try
        {
            await client.ExecuteAsync(new SessionRenewCommand(id), call.Gone);
        }
        catch (KvException e) when (e.Code == KvErrorCode.SessionNotFound)
        {
            throw new ConsulException(StatusCodes.Status404NotFound, $"Session id '{call.RestText}' not found");
        }

        var seen = await client.ReadAsync(ReadConsistency.Serializable, call.Gone);
        await call.JsonAsync(json => json.List(Found(seen, id), json.Write));
    }

    private async Task DestroyAsync(ConsulCall call)
    {
        await reads.For(call).ExecuteAsync(new SessionDestroyCommand(ConsulJson.Session(call.RestText)), call.Gone);
        await call.JsonAsync(json => json.WriteBooleanValue(true));
    }

    private Task InfoAsync(ConsulCall call)
    {
        var id = ConsulJson.Session(call.RestText);
        return AnswerAsync(call, seen => Found(seen, id));
    }

    private Task ListAsync(ConsulCall call) => AnswerAsync(call, seen => [.. new CatalogView(seen.View).Sessions]);

    private Task OfNodeAsync(ConsulCall call)
    {
        var node = call.RestText.Length > 0 ? call.RestText : throw ConsulException.BadRequest("Missing node name");
        return AnswerAsync(call, seen =>
            [
                .. new CatalogView(seen.View).Sessions.Where(s =>
                    string.Equals(s.Record.Node, node, StringComparison.OrdinalIgnoreCase)
                ),
            ]
        );
    }

    /// <summary>
    /// Name of the session's node: the client's own unless it names one. A node without a record gets one, for the
    /// session hangs on it.
    /// </summary>
    private async ValueTask<string> NodeAsync(ConsulCall call, CallerStore client, string name)
    {
        var catalog = reads.Catalog(await client.ReadAsync(ReadConsistency.Serializable, call.Gone));
        var node = name.Length == 0 ? nodes.Find(catalog, call) : catalog.AnyNode(name)?.Record;
        if (node is null)
        {
            return name;
        }

        if (!catalog.IsRecorded(node))
        {
            await client.ExecuteAsync(
                new CatalogRegisterCommand(node, KeepsNode: true, null, [], KeepsStatus: true, ReplacesChecks: false),
                call.Gone
            );
        }

        return node.Name;
    }

    private Task AnswerAsync(ConsulCall call, Func<CallerView, Recorded<CatalogSession>[]> find) =>
        reads.AnswerAsync(call, seen =>
        {
            var topic = CatalogTopic.Sessions;
            var catalog = reads.Catalog(seen);
            var found = find(seen).Where(session => catalog.Shows(AclResource.Session, session.Record.Node));
            return new ConsulAnswer(new CatalogView(seen.View).LastChange(topic), topic.Range, () =>
                call.JsonAsync(json => json.List(found, json.Write))
            );
        });

    private static Recorded<CatalogSession>[] Found(CallerView seen, long id) =>
        new CatalogView(seen.View).Session(id) is { } session ? [session] : [];

    private static (string Text, TimeSpan Ttl) Ttl(JsonElement body)
    {
        var text = body.Field("TTL") is { ValueKind: JsonValueKind.Number } number
            ? number.GetRawText() + "ns"
            : body.Text("TTL");
        if (text.Length == 0)
        {
            return ("", TimeSpan.Zero);
        }

        var ttl = Durations.Parse(text)
            ?? throw ConsulException.Fault($"Session TTL '{text}' invalid: time: invalid duration \"{text}\"");
        if (ttl == TimeSpan.Zero)
        {
            return (text, ttl);
        }

        return ttl >= ShortestTtl && ttl <= LongestTtl
            ? (text, ttl)
            : throw ConsulException.Fault($"Invalid Session TTL '{ttl.Ticks * 100}', must be between [10s=24h0m0s]");
    }

    /// <summary>Text, nanoseconds, or seconds where the number is small.</summary>
    private static TimeSpan LockDelay(JsonElement body)
    {
        var delay = body.Field("LockDelay") switch
        {
            null => UsualLockDelay,
            { ValueKind: JsonValueKind.Number } number when number.TryGetDouble(out var value) => value < 1000
                ? TimeSpan.FromSeconds(Math.Max(value, 0))
                : new TimeSpan((long)(value / 100)),
            { ValueKind: JsonValueKind.String } text => Durations.Parse(text.GetString()!)
                ?? throw ConsulException.BadRequest($"Request decode failed: time: invalid duration \"{text}\""),
            _ => throw ConsulJson.WrongType("LockDelay"),
        };
        return delay > LongestLockDelay ? LongestLockDelay
            : delay < TimeSpan.Zero ? TimeSpan.Zero
            : delay;
    }

    private static async ValueTask<string> RefusalAsync(
        ConsulCall call,
        CallerStore client,
        KvErrorCode code,
        CatalogSession session
    )
    {
        var catalog = new CatalogView((await client.ReadAsync(ReadConsistency.Serializable, call.Gone)).View);
        var checks = session.NodeChecks.Concat(session.ServiceChecks).Where(id => id != CatalogCheck.NodeAlive);
        return code switch
        {
            KvErrorCode.NodeNotFound => "Missing node registration",
            KvErrorCode.CheckNotFound =>
                $"Missing check '{checks.FirstOrDefault(id => catalog.Check(session.Node, id) is null)}' registration",
            _ => "Check "
                + "'"
                + $"{checks.FirstOrDefault(id => catalog.Check(session.Node, id)?.Record.Status == CheckStatus.Critical)}"
                + "' is in critical state",
        };
    }
}
