using System.Buffers;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>Gets, puts and deletes one key.</summary>
/// <param name="maxWriteBytes">The most bytes that the key and the value of a write may have together.</param>
internal sealed class KeyOperations(int maxWriteBytes)
{
    internal static async Task GetAsync(HttpCall call)
    {
        var preconditions = Preconditions.Parse(call.Headers);
        if (await ReadAsync(call, preconditions) is { } value)
        {
            await call.SendAsync("application/octet-stream", value);
        }
    }

    internal async Task PutAsync(HttpCall call)
    {
        var preconditions = Preconditions.Parse(call.Headers);

        // Refuse partial and compressed bodies. The store would keep their bytes as they are, and later return them as
        // the whole value.
        if (call.Headers.ContentRange.Count > 0 || call.Headers.ContentEncoding is not ([] or ["identity"]))
        {
            throw HttpProblem.BadRequest("Send the whole value, without Content-Range and Content-Encoding.");
        }

        var key = call.Keys.Start;
        var value = await call.ReadBodyAsync(maxWriteBytes - key.Length) ?? throw TooLarge();
        var (revision, _) = await WriteAsync(call, new PutOp(key, value), preconditions);
        call.Response.Headers.ETag = Preconditions.FormatETag(revision);
        call.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    internal async Task DeleteAsync(HttpCall call)
    {
        var preconditions = Preconditions.Parse(call.Headers);
        if (call.Keys.Start.Length > maxWriteBytes)
        {
            throw TooLarge();
        }

        var (_, result) = await WriteAsync(call, new DeleteRangeOp(call.Keys), preconditions);
        if (result is DeleteRangeResult { Deleted: 0 })
        {
            throw HttpProblem.KeyNotFound(call.Keys.Start.Span);
        }

        call.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    /// <summary>Returns the value, or null if the client has it already.</summary>
    private static async Task<ReplyBuffer?> ReadAsync(HttpCall call, Preconditions preconditions)
    {
        var read = new RangeOp(call.Keys);
        var view = await call.Store.ReadKeysAsync(read, serializable: false, call.Aborted);
        call.SetRevision(view.Revision);
        var selected = view.Range(read).Kvs is [var found]
            ? found
            : throw HttpProblem.KeyNotFound(call.Keys.Start.Span);
        var entry = await call.Account.LoadAsync(selected, call.Aborted);
        if (preconditions.IfMatch?.Matches(entry.ModRevision) == false)
        {
            throw HttpProblem.PreconditionFailed();
        }

        call.Response.Headers.ETag = Preconditions.FormatETag(entry.ModRevision);
        if (preconditions.IfNoneMatch?.Matches(entry.ModRevision) == true)
        {
            call.Response.StatusCode = StatusCodes.Status304NotModified;
            return null;
        }

        var value = new ReplyBuffer(call.Account);
        value.Write(entry.Value.Span);
        return value;
    }

    /// <summary>Runs a write if its preconditions hold, in one step with their check.</summary>
    private static async Task<(long Revision, KvOpResult Result)> WriteAsync(
        HttpCall call,
        KvOp write,
        Preconditions preconditions
    )
    {
        var command = new WriteCommand(preconditions.Guard(call.Keys, write));
        var written = (WriteResult)await call.Store.ExecuteAsync(command, call.Aborted);
        call.SetRevision(written.Revision);
        return (written.Revision, Preconditions.Unwrap(written.Op) ?? throw HttpProblem.PreconditionFailed());
    }

    private HttpProblem TooLarge() =>
        new(
            StatusCodes.Status413PayloadTooLarge,
            $"The key and the value may have {maxWriteBytes} bytes together. Store less, or raise --max-request-bytes."
        )
        {
            Code = KvErrorCode.RequestTooLarge,
        };
}
