using System.Runtime;
using Microsoft.Extensions.Hosting;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Returns memory to the system after the start and after each busy period. The runtime collects only when the heap
/// grows, so an idle member would keep its peak size, and its heartbeats would fill a young generation meant for load.
/// </summary>
internal sealed class MemoryReleaser(TimeProvider time) : BackgroundService
{
    private const long MaxIdleBytesPerPeriod = 6 << 20;
    private const long MinBusyBytes = 64 << 20;
    private const long MinReleasedBytes = 8 << 20;

    // A collection costs about the same however little it frees, so an idle member waits for this much garbage.
    private const long MinYoungBytes = 3 << 20;

    // Only a compaction returns memory, and it stops all threads. Its pause must stay far below the election timeout.
    private const long MaxCompactedBytes = 96 << 20;

    // The runtime also compacts by itself, when most of the old generation is free. That happens after millions of keys
    // have been packed, and the peers would then elect another leader. So a larger heap is compacted only if memory
    // runs out.
    private const long MaxSelfCompactingBytes = 512 << 20;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(3);

    private long _allocated;
    private long _allocatedAtYoung;
    private long _busyBytes = MinBusyBytes;
    private Collection _last;

    /// <summary>The kinds of garbage collection.</summary>
    internal enum Collection
    {
        None,

        /// <summary>Frees the little garbage of an idle period, so that the next period reuses its memory.</summary>
        Young,

        /// <summary>Runs while the member serves, and leaves only live objects in the heap's size.</summary>
        Background,

        /// <summary>Pauses the member, and returns all free memory.</summary>
        Compacting,
    }

    /// <summary>Records a sample and returns the collection to start.</summary>
    /// <param name="allocated">The bytes allocated since the process started.</param>
    /// <param name="used">The bytes of the objects in the heap.</param>
    /// <param name="committed">The bytes that the heap has taken from the system.</param>
    internal Collection Sample(long allocated, long used, long committed)
    {
        var isIdle = allocated - _allocated <= MaxIdleBytesPerPeriod;
        _busyBytes += isIdle ? 0 : allocated - _allocated;
        _allocated = allocated;
        if (!isIdle)
        {
            return _last = Collection.None;
        }

        if (_busyBytes >= MinBusyBytes)
        {
            _busyBytes = 0;
            return _last = Collection.Background;
        }

        var isWorthCompacting = used <= MaxCompactedBytes && committed - used >= MinReleasedBytes;
        if (_last == Collection.Background && isWorthCompacting)
        {
            return _last = Collection.Compacting;
        }

        if (allocated - _allocatedAtYoung < MinYoungBytes)
        {
            return _last = Collection.None;
        }

        _allocatedAtYoung = allocated;
        return _last = Collection.Young;
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Period, time);
        using var stop = stoppingToken.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            var committed = GC.GetGCMemoryInfo().TotalCommittedBytes;
            GCSettings.LatencyMode =
                committed > MaxSelfCompactingBytes ? GCLatencyMode.SustainedLowLatency : GCLatencyMode.Interactive;
            switch (Sample(GC.GetTotalAllocatedBytes(), GC.GetTotalMemory(forceFullCollection: false), committed))
            {
                case Collection.Young:
                    GC.Collect(0);
                    break;
                case Collection.Background:
                    GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
                    break;
                case Collection.Compacting:
                    GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
                    break;
            }
        }
    }
}
