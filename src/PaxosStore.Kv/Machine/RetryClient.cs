using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>The results of one application client's unacknowledged writes.</summary>
/// <param name="Id">The ID that a member has issued.</param>
/// <param name="User">The only user who may use the ID; empty if authentication was disabled.</param>
/// <param name="LastUsed">The log time of the last write.</param>
internal sealed record RetryClient(long Id, string User, TimeSpan LastUsed)
{
    /// <summary>The caller that the client's memory counts for; see <see cref="KvCommand.GetCallerName"/>.</summary>
    public string Caller { get; init; } = "";

    /// <summary>Requests up to this number are never applied, because their results may be gone.</summary>
    public long ForgottenThrough { get; private init; }

    /// <summary>
    /// The results by request number; null for one that was too large to keep, or was erased. They only refer to their
    /// large values, so that keeping them needs no disk.
    /// </summary>
    public ImmutableSortedDictionary<long, KvResult?> Results { get; private init; } =
        ImmutableSortedDictionary<long, KvResult?>.Empty;

    /// <summary>The approximate memory of the client.</summary>
    public long Bytes => Costs.RetryClientBytes + (2L * (User.Length + Caller.Length)) + ResultBytes;

    private long ResultBytes { get; init; }

    public static RetryClient Read(ref ByteReader reader, ByteReader.Item<KvResult> readResult)
    {
        var client = new RetryClient(reader.Signed(), reader.Text(), new TimeSpan(reader.Signed()))
        {
            Caller = reader.Text(),
            ForgottenThrough = reader.Signed(),
        };
        var previous = client.ForgottenThrough;
        for (var count = reader.Count(); count > 0; count--)
        {
            var number = reader.Signed();
            if (number <= previous)
            {
                throw new FormatException("the results of a client are not in order");
            }

            var encoded = reader.Bytes().ToArray();
            var result = encoded.Length == 0 ? null : ByteCodec.Decode(encoded, readResult, reader.Detached);
            client = client.Remember(number, result);
            previous = number;
        }

        return client;
    }

    public void Write(ByteWriter writer)
    {
        writer.Signed(Id).Text(User).Signed(LastUsed.Ticks).Text(Caller);
        writer.Signed(ForgottenThrough).Unsigned((uint)Results.Count);
        foreach (var (number, result) in Results)
        {
            writer.Signed(number).Bytes(result is null ? [] : ByteCodec.Encode(result.Write, writer.Detached));
        }
    }

    /// <summary>Keeps only that a request was applied.</summary>
    public RetryClient Forget(long number) =>
        this with
        {
            Results = Results.SetItem(number, null),
            ResultBytes = ResultBytes - Measure(Results[number]),
        };

    public RetryClient Remember(long number, KvResult? result)
    {
        var client = this with
        {
            Results = Results.Add(number, result),
            ResultBytes = ResultBytes + Costs.RetryResultBytes + Measure(result),
        };
        while (client.ResultBytes > Costs.MaxRetryClientBytes)
        {
            client = client.ForgetThrough(client.Results.Keys.First());
        }

        return client;
    }

    public RetryClient ForgetThrough(long number)
    {
        var forgotten = Results.TakeWhile(result => result.Key <= number).ToList();
        return this with
        {
            ForgottenThrough = Math.Max(ForgottenThrough, number),
            Results = Results.RemoveRange(forgotten.Select(result => result.Key)),
            ResultBytes = ResultBytes - forgotten.Sum(result => Costs.RetryResultBytes + Measure(result.Value)),
        };
    }

    private static long Measure(KvResult? result) => result?.Measure() ?? 0;
}
