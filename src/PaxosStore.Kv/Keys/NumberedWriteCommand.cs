using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// A <see cref="WriteCommand"/> that is applied at most once, through however many members a client sends it. A repeat
/// gets the first result, or <see cref="KvErrorCode.RequestForgotten"/>.
/// </summary>
/// <param name="ClientId">The ID from a <see cref="RegisterClientCommand"/> of the same user.</param>
/// <param name="Number">The request's number, starting at 1.</param>
/// <param name="AcknowledgedBelow">The client no longer needs the results below this number.</param>
/// <param name="Op">The write.</param>
public sealed record NumberedWriteCommand(long ClientId, long Number, long AcknowledgedBelow, KvOp Op) : KvCommand
{
    internal const byte Tag = 9;

    private WriteCommand Inner => new(Op) { Caller = Caller };

    /// <summary>
    /// The wrapper is exempt, because the quota is checked when the inner command runs, and the cached results have a
    /// limit of their own.
    /// </summary>
    internal override QuotaRule QuotaRule => QuotaRule.Exempt;

    /// <inheritdoc/>
    public override bool WritesRawRecords() => Inner.WritesRawRecords();

    /// <inheritdoc/>
    public override bool AddsData() => Op.HasPut;

    internal static NumberedWriteCommand Read(ref ByteReader reader) =>
        new(reader.Signed(), reader.Signed(), reader.Signed(), WriteCommand.Read(ref reader).Op);

    internal override void Write(ByteWriter writer) =>
        Op.Write(writer.Byte(Tag).Signed(ClientId).Signed(Number).Signed(AcknowledgedBelow));

    internal override IEnumerable<ValueComparison> FindValueComparisons(ApiSettings apis) =>
        Inner.FindValueComparisons(apis);

    internal override KvErrorCode Check(in Authorizer caller) => Op.Check(caller);

    /// <summary>Checks only permissions. A repeat gets its result even if the store has become full since.</summary>
    internal override KvErrorCode Validate(KvState state) => Check(state.AuthorizerFor(Caller));

    internal override KvResult Apply(KvState state)
    {
        var client = state.RetryClients.Find(ClientId);
        if (client is null || client.User != (Caller?.User ?? "") || Number <= client.ForgottenThrough)
        {
            return new RefusedResult(KvErrorCode.RequestForgotten);
        }

        if (client.TryGetResult(Number, out var remembered))
        {
            return remembered ?? new RefusedResult(KvErrorCode.RequestForgotten);
        }

        var result = state.Run(Inner);
        var isTooLarge = result is WriteResult written && Size(written.Op) > Costs.MaxRetryResultBytes;
        state.Budget.Record(Costs.UnitsPerRetryChange);
        state.RetryClients.Remember(
            ClientId,
            Number,
            isTooLarge ? null : result,
            forgetThrough: Math.Clamp(AcknowledgedBelow, 1, Number) - 1,
            state.LogTime,
            state.Quota.CacheBytes
        );
        return result;
    }

    private static long Size(KvOpResult result) =>
        result switch
        {
            PutResult { Previous: { } previous } => Size(previous),
            DeleteRangeResult delete => delete.Previous.Sum(Size),
            RangeResult range => range.Kvs.Sum(Size),
            TxnResult txn => txn.Responses.Sum(Size),
            _ => 0,
        };

    private static long Size(KeyValue pair) => (long)Costs.RetryEntryBytes + pair.Key.Length + pair.Stored.Length;
}
