using System.Globalization;
using System.Text.Json;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api.Consul;

/// <summary>What a query found.</summary>
/// <param name="Index">
/// Revision of the newest change that concerns it: the client hands it back to wait for the next.
/// </param>
/// <param name="Watch">The keys whose change changes the answer.</param>
/// <param name="Send">Writes the body.</param>
internal readonly record struct ConsulAnswer(long Index, KeyRange Watch, Func<Task> Send);

/// <summary>Answers reads, and holds those back that wait for a change.</summary>
internal sealed class ConsulReads(IKvStore store, GuardedStore guarded, StreamEnds ends)
{
    private const int JitterShare = 16;
    private static readonly TimeSpan UsualWait = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan LongestWait = TimeSpan.FromMinutes(10);

    /// <summary>The store as the client of one request uses it.</summary>
    internal CallerStore For(ConsulCall call) =>
        guarded.For(() => call.Credentials, isLong: false, call.Features, call.Gone);

    /// <summary>The part of the catalog that the client may read.</summary>
    /// <exception cref="KvException">The client may not read it.</exception>
    internal ConsulCatalog Catalog(CallerView seen)
    {
        GuardedStore.Demand(seen.View.Auth.CheckUser(seen.Caller));
        return new ConsulCatalog(seen, store.Status.Members);
    }

    /// <summary>The catalog as this member knows it, without a quorum.</summary>
    /// <exception cref="KvException">The client may not read it.</exception>
    internal async ValueTask<ConsulCatalog> LocalCatalogAsync(ConsulCall call) =>
        Catalog(await For(call).ReadAsync(ReadConsistency.Serializable, call.Gone));

    /// <summary>Answers a query of the catalog, which waits for changes of <paramref name="topic"/>.</summary>
    internal Task AnswerAsync(ConsulCall call, CatalogTopic topic, Func<ConsulCatalog, Action<Utf8JsonWriter>> ask)
    {
        call.Header(
            "X-Consul-Effective-Consistency",
            Consistency(call) == ReadConsistency.Serializable ? "stale"
                : call.Has("consistent") ? "consistent"
                : "leader"
        );
        return AnswerAsync(call, seen =>
        {
            var write = ask(Catalog(seen));
            return new ConsulAnswer(new CatalogView(seen.View).LastChange(topic), topic.Range, () =>
                call.JsonAsync(write)
            );
        });
    }

    /// <summary>
    /// Answers at once, or when the answer changes after <c>?index=</c>. It does not compare numbers: the history of
    /// the keys tells whether something has changed, also where the key is gone.
    /// </summary>
    internal async Task AnswerAsync(ConsulCall call, Func<CallerView, ConsulAnswer> ask)
    {
        var index = call.Number("index", _ => ConsulException.BadRequest("Invalid index")) ?? 0;
        var wait = Wait(call);
        var client = For(call);
        var seen = await client.ReadAsync(Consistency(call), call.Gone);

        // The client has seen a newer state on another server. Its index must not fall.
        if (index > (ulong)seen.View.Revision && store.Status.LeaderId != 0)
        {
            seen = await client.ReadAsync(ReadConsistency.Linearizable, call.Gone);
        }

        var answer = ask(seen);

        // If the last change is not newer, the wait begins here: a compaction may have cut the history at the index.
        var from = (ulong)answer.Index <= index ? seen.View.Revision + 1 : (long)index + 1;
        if (index > 0 && await HasChangedAsync(call, answer.Watch, from, wait))
        {
            seen = await client.ReadAsync(ReadConsistency.Serializable, call.Gone);
            answer = ask(seen);
        }

        call.Header("X-Consul-Index", Math.Max(1, answer.Index).ToString(CultureInfo.InvariantCulture));
        call.Header("X-Consul-KnownLeader", store.Status.LeaderId != 0 ? "true" : "false");
        call.Header("X-Consul-LastContact", "0");
        await answer.Send();
    }

    /// <summary>
    /// Waits for a change of <paramref name="keys"/> from a revision on; false when the time was up first.
    /// </summary>
    internal async ValueTask<bool> HasChangedAsync(ConsulCall call, KeyRange keys, long from, TimeSpan wait)
    {
        using var watcher = store.Watch(new WatchSpec(keys, from));
        using var end = ends.Begin(requiresLeader: false, call.Gone);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(end.Token);
        limit.CancelAfter(wait);
        try
        {
            await watcher.ReadAsync(maxBytes: 1, limit.Token);
            return true;
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            return true;
        }
        catch (OperationCanceledException) when (!call.Gone.IsCancellationRequested)
        {
            return false;
        }
    }

    private static ReadConsistency Consistency(ConsulCall call)
    {
        var isStale = call.Has("stale") || call.Has("max_stale");
        if (isStale && call.Has("consistent"))
        {
            throw ConsulException.BadRequest("Cannot specify ?stale with ?consistent, conflicting semantics.");
        }

        if (call.Has("cached") && call.Has("consistent"))
        {
            throw ConsulException.BadRequest("Cannot specify ?cached with ?consistent, conflicting semantics.");
        }

        return isStale ? ReadConsistency.Serializable : ReadConsistency.Linearizable;
    }

    /// <summary>With a random part on top, so that clients that began together do not all come back together.</summary>
    internal static TimeSpan Wait(ConsulCall call)
    {
        var wait = UsualWait;
        if (call.First("wait") is { Length: > 0 } text)
        {
            wait = Durations.Parse(text) ?? throw ConsulException.BadRequest("Invalid wait time");
        }

        if (wait <= TimeSpan.Zero)
        {
            wait = UsualWait;
        }

        if (wait > LongestWait)
        {
            wait = LongestWait;
        }

        return wait + (wait * Random.Shared.NextDouble() / JitterShare);
    }
}
