using System.Collections.Immutable;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>Writes several keys in one revision, if all conditions hold.</summary>
internal sealed class Transactions(IOptions<EtcdApiOptions> options)
{
    private readonly EtcdApiOptions _limits = options.Value;

    internal async Task RunAsync(HttpCall call)
    {
        // If the header were ignored, a write that its client believes to be fenced would always happen.
        if (Preconditions.Parse(call.Headers) != default)
        {
            throw HttpProblem.BadRequest("A transaction takes no If-Match or If-None-Match. Put conditions in \"if\".");
        }

        var body = await call.ReadBodyAsync(_limits.MaxRequestBytes)
            ?? throw HttpProblem.TooLarge("The body", _limits.MaxRequestBytes);
        await call.Account.BeginDecodingAsync(body.Length);
        var (conditions, changes) = TxnReader.Read(body, _limits);
        call.Keys = KeyOf(changes[0]);

        var written = await ExecuteAsync(call, conditions, changes);
        call.SetRevision(written.Revision);
        if (written.Op is TxnResult { Succeeded: false, Responses: var checks })
        {
            throw NotSatisfied(conditions, checks);
        }

        if (changes.Any(change => change is PutOp))
        {
            call.Response.Headers.ETag = Preconditions.FormatETag(written.Revision);
        }

        call.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static async Task<WriteResult> ExecuteAsync(
        HttpCall call,
        ImmutableArray<Comparison> conditions,
        ImmutableArray<KvOp> changes
    )
    {
        // The failure branch tests each condition alone, so that the problem can name those that do not hold.
        ImmutableArray<KvOp> checks = [.. conditions.Select(condition => new TxnOp([condition], [], []))];
        var store = call.Store;
        try
        {
            return (WriteResult)
                await store.ExecuteAsync(new WriteCommand(new TxnOp(conditions, changes, checks)), call.Aborted);
        }
        catch (KvException e) when (e.Code == KvErrorCode.PermissionDenied)
        {
            // The problem and the audit log must name the key that was denied, which need not be the first.
            var denied = checks.Concat(changes).FirstOrDefault(op => !store.Allows(op));
            call.Keys = KeyOf(denied ?? changes[0]);
            throw;
        }
    }

    private static KeyRange KeyOf(KvOp op) =>
        op switch
        {
            PutOp put => KeyRange.SingleKey(put.Key),
            DeleteRangeOp delete => delete.Range,
            _ => ((TxnOp)op).Compare[0].Range,
        };

    private static HttpProblem NotSatisfied(ImmutableArray<Comparison> conditions, ImmutableArray<KvOpResult> checks)
    {
        int[] failed = [.. Enumerable.Range(0, checks.Length).Where(i => checks[i] is TxnResult { Succeeded: false })];
        var key = RequestMonitor.Show(conditions[failed[0]].Range.Start.Span);
        return new HttpProblem(
            StatusCodes.Status412PreconditionFailed,
            $"The key \"{key}\" does not satisfy if[{failed[0]}]. Get it again for its current value and ETag."
        )
        {
            Failed = failed,
        };
    }
}
