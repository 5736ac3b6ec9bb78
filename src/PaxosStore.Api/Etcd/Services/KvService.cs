using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Reads, writes, transactions and compaction.</summary>
internal sealed class KvService(ReplyHeaders headers, IOptions<EtcdApiOptions> options) : KV.KVBase
{
    private readonly EtcdApiOptions _limits = options.Value;

    /// <inheritdoc/>
    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var op = ToKv.Op(request);
        var view = await ReadAsync(op, request.Serializable, context);
        var reply = FromKv.Reply(view.Range(op));
        reply.Header = headers.At(view);
        return reply;
    }

    /// <summary>
    /// Sends a range of one state in pieces. The last one has the header and the totals. Memory holds one piece at a
    /// time, however large the range is.
    /// </summary>
    public override async Task RangeStream(
        RangeRequest request,
        IServerStreamWriter<RangeStreamResponse> responseStream,
        ServerCallContext context
    )
    {
        RequestChecks.Check(request);
        RequestChecks.CheckStream(request);
        var op = ToKv.Op(request);
        var view = await ReadAsync(op, request.Serializable, context);
        var pieces = new RangePieces(view, op, _limits.MaxRequestBytes);
        while (pieces.Next() is { } piece)
        {
            var reply = FromKv.Reply(piece);
            if (pieces.AtEnd)
            {
                reply.Header = headers.At(view);
            }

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
        var result = await WriteAsync(request, ToKv.Op(request), context);
        var reply = FromKv.Reply((PutResult)result.Op);
        reply.Header = headers.At(result);
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var result = await WriteAsync(request, ToKv.Op(request), context);
        var reply = FromKv.Reply((DeleteRangeResult)result.Op);
        reply.Header = headers.At(result);
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request, _limits.MaxTxnOps);
        var op = ToKv.Op(request);
        TxnResult outcome;
        ResponseHeader header;
        if (op.IsReadOnly)
        {
            var view = await ReadAsync(op, AllSerializable(request), context);
            outcome = view.Evaluate(op);
            header = headers.At(view);
        }
        else
        {
            var result = await WriteAsync(request, op, context);
            outcome = (TxnResult)result.Op;
            header = headers.At(result);
        }

        var reply = FromKv.Reply(outcome, header.Revision);
        reply.Header = header;
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        // The field "physical" asks to wait until the space is free. The node frees it in the background soon, and
        // Defragment waits for that.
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

        return (WriteResult)await context.Store().ExecuteAsync(new WriteCommand(op), context.CancellationToken);
    }

    // While the alarm CORRUPT is up, members have different states and nobody knows which is right. So linearizable
    // reads fail.
    private static async ValueTask<KvView> ReadAsync(KvOp op, bool serializable, ServerCallContext context)
    {
        var consistency = serializable ? ReadConsistency.Serializable : ReadConsistency.Linearizable;
        var seen = await context.Store().ReadAsync(consistency, context.CancellationToken);
        seen.Demand(op);
        var view = seen.View;
        return !serializable && view.Alarms.Count > 0 && view.Alarms.Any(a => a.Kind == AlarmKind.Corrupt)
            ? throw EtcdErrors.CorruptCluster
            : view;
    }

    // False for a transaction of comparisons alone: nobody asked for a stale answer.
    private static bool AllSerializable(TxnRequest request)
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
