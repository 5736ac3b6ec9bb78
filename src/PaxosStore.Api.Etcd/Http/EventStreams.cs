using System.Buffers;
using System.Text;
using System.Threading.Channels;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// Serves watches as server-sent events. One event holds all changes of one revision, and has that revision as its ID.
/// A client discards an event that has not arrived completely, so whatever <c>Last-Event-ID</c> it resumes with, it
/// neither misses nor repeats a part of a transaction.
/// </summary>
internal sealed class EventStreams(StreamCancellation streams, TimeProvider time)
{
    private const string ContentType = "text/event-stream";
    private const int BatchBytes = 256 << 10;

    // Proxies close a response that stays silent, many of them after a minute.
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(15);

    internal async Task WatchAsync(HttpCall call)
    {
        // A member that has lost its leader learns of no more changes. The end of the stream sends its client
        // elsewhere.
        using var end = streams.Begin(StreamNeed.Leader, call.Aborted, call.Mapped?.Stopping);
        try
        {
            var after = await FindStartAsync(call, end.Token);
            if (
                !call.Account.Memory.TryCharge(
                    MemoryFactors.EventStreamBytes + (MemoryFactors.PerWatchedByte * call.Keys.Start.Length)
                )
            )
            {
                throw new KvException(KvErrorCode.Overloaded);
            }

            var spec = new WatchSpec(call.Keys, after + 1) { Progress = true, OmitsPrevious = true };
            using var watcher = call.Store.Watch(spec);
            await StreamAsync(call, watcher, end.Token);
        }
        catch (OperationCanceledException) when (end.Reason() is { } reason)
        {
            throw reason;
        }
        catch (KvException e) when (e.Code == KvErrorCode.ReplyTooLarge)
        {
            // One revision is too large to send, and a client that reconnects would hit it again forever. Report it as
            // compacted, so that the client lists the keys again and watches from there.
            throw new KvException(KvErrorCode.Compacted);
        }
    }

    /// <summary>
    /// Returns whether a watch that has not begun must get its problem as an event. A browser's <c>EventSource</c>
    /// reconnects after the end of a stream, but closes for good after any status but 200. That is right only for a
    /// problem that would come again.
    /// </summary>
    internal static bool NeedsEvent(HttpRequest request, HttpProblem problem) =>
        problem.Status >= StatusCodes.Status500InternalServerError
        && request.Headers.Accept.ToString().Contains(ContentType, StringComparison.OrdinalIgnoreCase);

    /// <summary>Ends a stream with the reason.</summary>
    internal static async Task EndAsync(HttpContext http, HttpProblem problem)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.ContentType = ContentType;
        }

        var output = http.Response.BodyWriter;
        output.Write("event: problem\ndata: "u8);
        output.Write(problem.ToJsonLine(http.Request).Span);
        await output.WriteAsync("\n"u8.ToArray());
    }

    /// <summary>Authorizes the watch, and returns the last revision that the client does not need.</summary>
    private static async Task<long> FindStartAsync(HttpCall call, CancellationToken cancellation)
    {
        // A client that reconnects repeats its first URL, so the header is newer than the parameter.
        var after = call.GetNumber("after", min: 0);
        if (call.Headers["Last-Event-ID"].ToString() is { Length: > 0 } id)
        {
            after = HttpCall.ParseNumber("Last-Event-ID", id, min: 0);
        }

        // The read is linearizable, so a client with a higher revision must have got it from another store. Refuse it,
        // or the watch would silently skip all changes until this store reached that revision.
        var view = await call.Store.ReadKeysAsync(new RangeOp(call.Keys), serializable: false, cancellation);
        return after > view.Revision ? throw new KvException(KvErrorCode.FutureRevision) : after ?? view.Revision;
    }

    private async Task StreamAsync(HttpCall call, IKvWatcher watcher, CancellationToken cancellation)
    {
        // One pending signal is enough, because each turn of the loop reads all that has happened.
        var wake = Channel.CreateBounded<bool>(
            new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
        );
        watcher.OnReady(() => wake.Writer.TryWrite(true));

        // The first turn reports progress too. That gives the client an ID to resume with, even if no key has changed.
        var ticks = 1;
        await using var timer = time.CreateTimer(_ => Tick(), null, ProgressInterval, ProgressInterval);
        var events = new ReplyBuffer(call.Account);
        while (true)
        {
            var before = watcher.DeliveredThrough;
            var (isCaughtUp, isProgressDue) = await WriteChangesAsync(call, watcher, events, cancellation);
            if (Interlocked.Exchange(ref ticks, 0) > 0 || isProgressDue)
            {
                WriteProgress(events, watcher.DeliveredThrough);
            }

            await SendAsync(call, events, cancellation);
            if (isCaughtUp || watcher.DeliveredThrough == before)
            {
                await wake.Reader.ReadAsync(cancellation);
            }
        }

        void Tick()
        {
            Interlocked.Increment(ref ticks);
            wake.Writer.TryWrite(true);
        }
    }

    /// <summary>
    /// Writes the next batch. It returns no part of the batch, so that a slow client keeps no values alive.
    /// </summary>
    private static async Task<(bool IsCaughtUp, bool IsProgressDue)> WriteChangesAsync(
        HttpCall call,
        IKvWatcher watcher,
        ReplyBuffer output,
        CancellationToken cancellation
    )
    {
        using var read = await call.Account.AdmitReadAsync(cancellation);
        var batch = await call.Account.LoadAsync(watcher.TryRead(BatchBytes, call.Account), cancellation);
        if (batch.Auth is { } auth)
        {
            Authenticator.ThrowIfError(await call.Store.CheckReadAsync(auth, call.Keys));
        }

        for (var next = 0; next < batch.Events.Count; )
        {
            next = WriteRevision(output, batch.Events, next);
        }

        call.Account.Memory.EndRead();
        return (batch.CaughtUp, batch.IsProgressDue);
    }

    /// <summary>Writes the revision that begins at <paramref name="next"/>, and returns the index after it.</summary>
    private static int WriteRevision(ReplyBuffer output, IReadOnlyList<KvEvent> changes, int next)
    {
        var revision = changes[next].Kv.ModRevision;
        Encoding.ASCII.GetBytes($"id: {revision}\ndata: ", output);
        using var json = EntryJson.CreateWriter(output);
        json.WriteStartObject();
        json.WriteNumber("revision", revision);
        json.WriteStartArray("changes");
        for (; next < changes.Count && changes[next].Kv.ModRevision == revision; next++)
        {
            json.WriteStartObject();
            if (changes[next].IsDelete)
            {
                json.WriteString("type", "delete");
                json.WriteKey(changes[next].Kv);
            }
            else
            {
                json.WriteString("type", "put");
                json.WriteKeyAndValue(changes[next].Kv);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
        json.Flush();
        output.Write("\n\n"u8);
        return next;
    }

    private static void WriteProgress(ReplyBuffer output, long revision) =>
        Encoding.ASCII.GetBytes($"event: progress\nid: {revision}\ndata: {{\"revision\":{revision}}}\n\n", output);

    private static async Task SendAsync(HttpCall call, ReplyBuffer events, CancellationToken cancellation)
    {
        if (events.Length == 0)
        {
            return;
        }

        // The status is sent only after the first read, so that a start in compacted history can still get 410.
        var response = call.Response;
        if (!response.HasStarted)
        {
            response.ContentType = ContentType;

            // Without this header, nginx holds back the events.
            response.Headers["X-Accel-Buffering"] = "no";
            await response.StartAsync(cancellation);
            if (!response.HasStarted)
            {
                events.Discard();
                throw new HttpProblem(
                    StatusCodes.Status500InternalServerError,
                    "A middleware of the application holds back each reply until it is complete, so no event of a "
                        + "watch would ever arrive. Exclude this route from that middleware, with UseWhen."
                );
            }

            call.IsStreaming = true;
            call.Record(RequestCounts.Of(bytes: 0, time: null, watches: 1));
        }

        // Only the client may cancel the write. If a shutdown cut an event short, the empty line that ends the final
        // "problem" event would complete it, and the client would resume after a revision that it received only in
        // part.
        call.Record(new RequestCounts { Bytes = events.Length });
        if (!await events.SendAsync(response.BodyWriter, call.Aborted))
        {
            throw new OperationCanceledException("The client has stopped reading.");
        }

        cancellation.ThrowIfCancellationRequested();
    }
}
