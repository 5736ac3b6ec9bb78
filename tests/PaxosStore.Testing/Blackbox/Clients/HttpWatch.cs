using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Reads a watch of the HTTP facade as the replies that the watch checker knows.</summary>
internal static class HttpWatch
{
    /// <summary>Resumes before the revision <paramref name="start"/>, as an <c>EventSource</c> does.</summary>
    public static async IAsyncEnumerable<WatchReply> ReadAsync(
        string url,
        long start,
        Credentials credentials,
        [EnumeratorCancellation] CancellationToken cancellation
    )
    {
        using var facade = new FacadeClient();
        (string, string)[] headers = [("Last-Event-ID", $"{start - 1}"), .. credentials.Headers];
        using var reply = await facade.SendAsync("GET", url, body: null, headers, cancellation);
        if (reply.Status != 200)
        {
            yield return ToCancellation(reply.Json);
            yield break;
        }

        await foreach (var item in reply.ReadEvents(cancellation))
        {
            if (item.EventType == "problem")
            {
                yield return ToCancellation(item.Data);
                yield break;
            }

            var revision = long.Parse(item.EventId!, CultureInfo.InvariantCulture);
            yield return item.EventType == "progress"
                ? new WatchReply(HistoryRecorder.Now, WatchReplyKind.Progress, revision, [])
                : new WatchReply(HistoryRecorder.Now, WatchReplyKind.Events, revision, ToEvents(item.Data));
        }
    }

    private static SeenEvent[] ToEvents(JsonElement data) =>
        [
            .. from change in data.GetProperty("changes").EnumerateArray()
            select new SeenEvent(
                data.GetProperty("revision").GetInt64(),
                change.GetProperty("key").GetString()!,
                change.GetProperty("type").GetString() == "put" ? change.GetProperty("value").GetString() : null,
                Previous: null,
                CreateRevision: 0,
                SeenEvent.NoVersion
            ),
        ];

    /// <exception cref="IOException">The watch has not ended at a compaction, so it can be resumed.</exception>
    private static WatchReply ToCancellation(JsonElement problem) =>
        problem.TryGetProperty("compactRevision", out var revision)
            ? new WatchReply(HistoryRecorder.Now, WatchReplyKind.Canceled, 0, [], CompactRevision: revision.GetInt64())
            : throw new IOException(problem.ToString());
}
