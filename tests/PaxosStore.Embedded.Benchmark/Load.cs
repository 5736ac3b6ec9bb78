using System.Diagnostics;
using System.Globalization;

namespace PaxosStore.Embedded.Benchmark;

/// <summary>Callers that each wait for a reply before their next call. Each has a key of its own.</summary>
/// <param name="Operation"><c>put</c>, <c>get</c> (linearizable) or <c>get-serializable</c>.</param>
/// <param name="Callers">Their number.</param>
internal sealed record Load(string Operation, int Callers)
{
    public const int KeyBytes = 16;

    /// <summary>Gets whether the load runs right after the start, without a warm-up.</summary>
    public bool IsCold { get; init; }

    /// <exception cref="FormatException">The text names no load.</exception>
    public static Load Parse(string text) =>
        text.Split(':') is [var operation and ("put" or "get" or "get-serializable"), var number]
        && int.TryParse(number, CultureInfo.InvariantCulture, out var callers)
        && callers > 0
            ? new Load(operation, callers)
            : throw new FormatException(
                $"'{text}' is no load: write put, get or get-serializable, a colon and a number"
            );

    /// <summary>Runs the callers for some time, and returns the number of their calls.</summary>
    public async Task<long> RunAsync(IStore store, int valueBytes, TimeSpan duration)
    {
        var end = Stopwatch.GetTimestamp() + (long)(duration.TotalSeconds * Stopwatch.Frequency);
        var callers = Enumerable
            .Range(0, Callers)
            .Select(caller => Task.Run(() => CallAsync(store, caller, valueBytes, end)));
        return (await Task.WhenAll(callers)).Sum();
    }

    public override string ToString() => $"{Operation}:{Callers}{(IsCold ? ", cold" : "")}";

    private async Task<long> CallAsync(IStore store, int caller, int valueBytes, long end)
    {
        var key = $"key/{caller:D12}";
        var value = new byte[valueBytes];
        var (writes, isLinearizable) = (Operation == "put", Operation == "get");
        var calls = 0L;
        do
        {
            if (writes)
            {
                await store.PutAsync(key, value);
            }
            else if (await store.GetAsync(key, isLinearizable) != valueBytes)
            {
                throw new InvalidOperationException($"{key} has a wrong value.");
            }

            calls++;
        } while (Stopwatch.GetTimestamp() < end);

        return calls;
    }
}
