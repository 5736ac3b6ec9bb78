using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Admin;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Implements etcd's KV service: reads, writes, transactions and compaction.</summary>
internal sealed class KvService(ReplyHeaders headers, IOptions<EtcdApiOptions> options) : KV.KVBase
{
    private readonly EtcdApiOptions _limits = options.Value;

    /// <inheritdoc/>
    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var op = ToKv.ConvertOp(request);
        var view = await ReadAsync(op, request.Serializable, context);
        var reply = FromKv.ToReply(await context.Store().Account.RangeAsync(view, op, context.CancellationToken));
        reply.Header = headers.At(view);
        return reply;
    }

    /// <summary>
    /// Streams a range from one view in chunks, and keeps only one chunk in memory. The last chunk contains the header
    /// and the totals.
    /// </summary>
    public override async Task RangeStream(
        RangeRequest request,
        IServerStreamWriter<RangeStreamResponse> responseStream,
        ServerCallContext context
    )
    {
        RequestChecks.Check(request);
        RequestChecks.CheckStream(request);
        var op = ToKv.ConvertOp(request);
        var view = await ReadAsync(op, request.Serializable, context);
        var header = headers.At(view);
        var chunks = new RangeChunker(view, op, _limits.MaxRequestBytes);
        var store = context.Store();

        // Each chunk reads the latest view at the same revision, so a slow client keeps no old view in memory.
        RangeResult ReadChunk(CallerStore caller, IReadBudget budget) => chunks.Read(caller.View.WithBudget(budget));
        while (!chunks.IsAtEnd)
        {
            var chunk = await store.Account.ReadAsync(
                store,
                ReadChunk,
                context.CancellationToken,
                ValueReads.GetUse(op)
            );
            var reply = FromKv.ToReply(chunks.Advance(chunk));
            reply.Header = chunks.IsAtEnd ? header : null;
            await responseStream.WriteAsync(
                new RangeStreamResponse { RangeResponse = reply },
                context.CancellationToken
            );
        }
    }

    /// <inheritdoc/>
    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var result = await WriteAsync(request, ToKv.ConvertOp(request), context);
        var reply = FromKv.ToReply((PutResult)result.Op);
        reply.Header = headers.At(result);
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var result = await WriteAsync(request, ToKv.ConvertOp(request), context);
        var reply = FromKv.ToReply((DeleteRangeResult)result.Op);
        reply.Header = headers.At(result);
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request, _limits.MaxTxnOps);
        var op = ToKv.ConvertOp(request);
        TxnResult outcome;
        ResponseHeader header;
        if (op.IsReadOnly)
        {
            var view = await ReadAsync(op, AreAllSerializable(request), context);
            outcome = await context.Store().Account.EvaluateAsync(view, op, context.CancellationToken);
            header = headers.At(view);
        }
        else
        {
            var result = await WriteAsync(request, op.RemoveValueSorts(), context);
            outcome = (TxnResult)op.FinishValueSorts(result.Op);
            header = headers.At(result);
        }

        var reply = FromKv.ToReply(outcome, header.Revision);
        reply.Header = header;
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        // The "physical" field, which asks to wait until the space is freed, is ignored. The member frees the space in
        // the background. Defragment waits for that work.
        var result = await context
            .Store()
            .ExecuteAsync(new CompactCommand(request.Revision), context.CancellationToken);
        return new CompactionResponse { Header = headers.At(result) };
    }

    private async ValueTask<WriteResult> WriteAsync(IMessage request, KvOp op, ServerCallContext context)
    {
        if (request.CalculateSize() > _limits.MaxRequestBytes)
        {
            throw EtcdErrors.RequestTooLarge;
        }

        var command = RetryService.CommandFor(op, context);
        return (WriteResult)await context.Store().ExecuteAsync(command, context.CancellationToken);
    }

    private static ValueTask<KvView> ReadAsync(KvOp op, bool serializable, ServerCallContext context) =>
        context.Store().ReadKeysAsync(op, serializable, context.CancellationToken);

    // Returns false if the transaction has only comparisons, because the client did not opt in to stale reads.
    private static bool AreAllSerializable(TxnRequest request)
    {
        var any = false;
        foreach (var op in request.Success.Concat(request.Failure))
        {
            if (op.RequestRange is not { Serializable: true })
            {
                return false;
            }

            any = true;
        }

        return any;
    }
}
