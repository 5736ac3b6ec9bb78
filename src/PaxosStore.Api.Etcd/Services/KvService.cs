using System.Diagnostics.Metrics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using KeyValue = PaxosStore.Kv.Primitives.KeyValue;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Implements etcd's KV service: reads, writes, transactions and compaction.</summary>
internal sealed class KvService(ReplyHeaders headers, IOptions<EtcdApiOptions> options, IMeterFactory meters)
{
    private const string Name = "etcdserverpb.KV";

    private readonly EtcdApiOptions _limits = options.Value;
    private readonly StripedCounter _ranges = new(meters, "etcd_mvcc_range_total", "Ranges read.");

    /// <summary>Adds the methods. The generated binding would demand whole messages as their replies.</summary>
    public void Bind(EtcdMethods methods)
    {
        methods.AddUnary<RangeRequest>(Name, "Range", RangeAsync);
        methods.AddUnary<PutRequest>(Name, "Put", PutAsync);
        methods.AddUnary<DeleteRangeRequest>(Name, "DeleteRange", DeleteRangeAsync);
        methods.AddUnary<TxnRequest>(Name, "Txn", TxnAsync);
        methods.AddUnary<CompactionRequest>(Name, "Compact", CompactAsync);
        methods.AddMethod(
            EtcdMethods.Describe<RangeRequest, RangeStreamResponse>(MethodType.ServerStreaming, Name, "RangeStream"),
            RangeStreamAsync
        );
    }

    private async ValueTask<EtcdReply> RangeAsync(RangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        var op = ToKv.ConvertOp(request);
        var (view, selection) = await context
            .Store()
            .SelectKeysAsync(op, request.Serializable, context.CancellationToken);
        _ranges.Add(1);
        return FromKv.ToReply(selection, headers.At(view));
    }

    /// <summary>
    /// Streams a range from one view in chunks, and keeps only one chunk in memory. The last chunk contains the header
    /// and the totals.
    /// </summary>
    private async Task RangeStreamAsync(
        RangeRequest request,
        IServerStreamWriter<RangeStreamResponse> replies,
        ServerCallContext context
    )
    {
        RequestChecks.Check(request);
        RequestChecks.CheckStream(request);
        var account = context.Store().Account;
        await account.AdmitAsync(context.Method, context.CancellationToken);
        var op = ToKv.ConvertOp(request);
        var (view, (kvs, more, count)) = await context
            .Store()
            .SelectKeysAsync(op, request.Serializable, context.CancellationToken);
        var header = headers.At(view);
        _ranges.Add(1);

        account.Memory.KeepRead();
        using var pin = new ReplyPin(account.Connection, kvs.Select(kv => kv.Stored.Large).OfType<LargeValue>());
        var next = 0;
        do
        {
            var chunk = await ReadChunkAsync(kvs, next, account, context.CancellationToken);
            next += chunk.Kvs.Count;
            if (next == kvs.Count)
            {
                chunk.Header = header;
                chunk.More = more;
                chunk.Count = count;
            }

            var writing = replies.WriteAsync(new() { RangeResponse = chunk }, context.CancellationToken);
            await ReplyStream.WaitForClientAsync(
                writing,
                account.Connection,
                context.Call().Abort,
                context.CancellationToken
            );
        } while (next < kvs.Count);
    }

    private async ValueTask<RangeResponse> ReadChunkAsync(
        IReadOnlyList<KeyValue> kvs,
        int first,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        using var read = await account.AdmitReadAsync(cancellation);
        var selected = new List<KeyValue>();
        var bytesLeft = Math.Min(_limits.MaxRequestBytes, ReplyStream.PieceBytes);
        for (var i = first; i < kvs.Count && bytesLeft > 0; i++)
        {
            var kv = kvs[i];
            bytesLeft -= RecordWire.GetSize(kv);
            account.Charge(MemoryFactors.RecordBytes, 0);
            selected.Add(kv);
        }

        var loaded = await account.LoadAsync(selected, cancellation);
        return new RangeResponse { Kvs = { loaded.Select(FromKv.ToWire) } };
    }

    private ValueTask<EtcdReply> PutAsync(PutRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        return WriteAsync(request, ToKv.ConvertOp(request, _limits), context);
    }

    private ValueTask<EtcdReply> DeleteRangeAsync(DeleteRangeRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request);
        return WriteAsync(request, ToKv.ConvertOp(request), context);
    }

    internal ValueTask<EtcdReply> TxnAsync(TxnRequest request, ServerCallContext context)
    {
        RequestChecks.Check(request, _limits.MaxTxnOps);
        var op = ToKv.ConvertOp(request, _limits);
        return op.IsReadOnly
            ? EvaluateAsync(op, RequestChecks.AreAllSerializable(request), context)
            : WriteAsync(request, op, context);
    }

    private async ValueTask<EtcdReply> EvaluateAsync(TxnOp op, bool serializable, ServerCallContext context)
    {
        var view = await context.Store().ReadKeysAsync(op, serializable, context.CancellationToken);
        var outcome = await context.Store().Account.EvaluateAsync(view, op, context.CancellationToken);
        CountRanges(outcome);
        return FromKv.ToReply(outcome, headers.At(view));
    }

    private async ValueTask<EtcdReply> CompactAsync(CompactionRequest request, ServerCallContext context)
    {
        // The "physical" field, which asks to wait until the space is freed, is ignored. The member frees the space in
        // the background. Defragment waits for that work.
        var result = await context
            .Store()
            .ExecuteAsync(new CompactCommand(request.Revision), context.CancellationToken);
        return new EtcdReply(new CompactionResponse { Header = headers.At(result) });
    }

    private async ValueTask<EtcdReply> WriteAsync(IMessage request, KvOp op, ServerCallContext context)
    {
        if (request.CalculateSize() > _limits.MaxRequestBytes)
        {
            throw EtcdErrors.RequestTooLarge;
        }

        var command = RetryService.CommandFor(op.RemoveValueSorts(), context);
        var result = op.SortsByValue()
            ? await context.Store().ExecuteAsync(command, context.CancellationToken)
            : await context.Store().ExecuteWithoutLoadingAsync(command, context.CancellationToken);
        var outcome = op.FinishValueSorts(((WriteResult)result).Op);
        CountRanges(outcome);

        // A client that reuses a request number for a different request gets the cached result of the first one, which
        // may be of another type.
        var fits = (op, outcome) is (PutOp, PutResult) or (DeleteRangeOp, DeleteRangeResult) or (TxnOp, TxnResult);
        return fits ? FromKv.ToReply(outcome, headers.At(result)) : throw EtcdErrors.BadRequestNumber;
    }

    internal void CountRanges(KvOpResult outcome)
    {
        if (outcome is TxnResult txn)
        {
            foreach (var response in txn.Responses)
            {
                CountRanges(response);
            }
        }
        else if (outcome is not (PutResult or DeleteRangeResult))
        {
            _ranges.Add(1);
        }
    }
}
