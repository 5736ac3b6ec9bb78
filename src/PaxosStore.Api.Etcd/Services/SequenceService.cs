using System.Collections.Immutable;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Runs the writes of one client in order and in one slot. See <c>sequence.proto</c>.</summary>
/// <remarks>
/// A transaction that is refused, or needs any special treatment, ends the sequence before it. It is then the first of
/// the client's next call, and <see cref="KvService"/> serves it alone, with the errors and the records of any other.
/// </remarks>
internal sealed class SequenceService(KvService kv, ReplyHeaders headers, IOptions<EtcdApiOptions> options)
{
    private readonly EtcdApiOptions _limits = options.Value;

    public void Bind(EtcdMethods methods) =>
        methods.AddUnary<SequenceRequest>("paxosstorepb.Sequence", "Write", WriteAsync);

    private async ValueTask<EtcdReply> WriteAsync(SequenceRequest request, ServerCallContext context)
    {
        var replies = await WriteTogetherAsync(request, context);
        if (replies.Count == 0 && request.Transactions is [var first, ..])
        {
            replies.Add(await kv.TxnAsync(first, context));
        }

        return new EtcdReply(new SequenceResponse())
        {
            Field = SequenceResponse.ResultsFieldNumber,
            Children = replies,
        };
    }

    /// <summary>Returns the replies of the leading transactions that the store has applied as one command.</summary>
    private async ValueTask<List<EtcdReply>> WriteTogetherAsync(SequenceRequest request, ServerCallContext context)
    {
        List<EtcdReply> replies = [];
        if (await PlanAsync(request, context) is not { } command)
        {
            return replies;
        }

        var applied = await context.Store().ExecuteWithoutLoadingAsync(command, context.CancellationToken);
        foreach (var result in ((SequenceResult)applied).Results)
        {
            if (result is not WriteResult { Op: TxnResult outcome })
            {
                break;
            }

            kv.CountRanges(outcome);
            replies.Add(FromKv.ToReply(outcome, headers.At(result)));
        }

        return replies;
    }

    /// <summary>Returns the command for the leading transactions, or null unless at least two can share it.</summary>
    private async ValueTask<SequenceCommand?> PlanAsync(SequenceRequest request, ServerCallContext context)
    {
        var (view, caller) = await context.Store().ReadAsync(ReadConsistency.Serializable, context.CancellationToken);
        var commands = ImmutableArray.CreateBuilder<KvCommand>();
        var bytes = 0L;
        foreach (var transaction in request.Transactions)
        {
            bytes += transaction.CalculateSize();
            if (bytes > _limits.MaxRequestBytes || Convert(transaction) is not { IsReadOnly: false } op)
            {
                break;
            }

            // A member with full disks refuses a command with any put as a whole. The delete at the head of a sequence
            // would fail for the put behind it, although the delete is what frees the disks.
            var next = RetryService.CommandFor(op, context, offset: commands.Count);
            var endangersFirst = commands is [var first, ..] && next.AddsData() && !first.AddsData();
            var isDenied = view.Check(caller, op) != KvErrorCode.None;
            if (endangersFirst || isDenied || op.SortsByValue() || ComparisonPlan.MayBeNeeded(view, next))
            {
                break;
            }

            commands.Add(next);
        }

        return commands.Count > 1 ? new SequenceCommand(commands.ToImmutable()) { StopsAtRefusal = true } : null;
    }

    /// <summary>Returns null for an invalid transaction, which gets its error when it is the first.</summary>
    private TxnOp? Convert(TxnRequest transaction)
    {
        try
        {
            RequestChecks.Check(transaction, _limits.MaxTxnOps);
            return ToKv.ConvertOp(transaction, _limits);
        }
        catch (RpcException)
        {
            return null;
        }
    }
}
