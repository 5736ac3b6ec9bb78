using System.Diagnostics.Metrics;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>A counter with one cell for each processor, so that requests do not compete for a cache line.</summary>
internal sealed class StripedCounter
{
    // The cells are 128 bytes apart, which is the largest usual cache line.
    private const int Stride = 16;

    private readonly long[] _cells = new long[(Environment.ProcessorCount + 1) * Stride];

    public StripedCounter(IMeterFactory meters, string name, string description) =>
        meters.CreateApiMeter().CreateObservableCounter(name, _cells.Sum, description: description);

    // The first line stays unused, because every call reads the array's length from it.
    public void Add(long count) =>
        Interlocked.Add(
            ref _cells[((Thread.GetCurrentProcessorId() % Environment.ProcessorCount) + 1) * Stride],
            count
        );
}
