using System.Collections.Concurrent;
using System.Runtime;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Testing.Growth;

/// <summary>
/// Checks that every batch and every request of this process allocates at most a fixed multiple of its charge, plus a
/// constant. Garbage measures both time and peak memory, and the runtime counts it whatever the code forgets.
/// </summary>
internal static class AllocationMeter
{
    /// <summary>The bytes that work may allocate for each charged byte.</summary>
    public const int Multiple = 16;

    /// <summary>What a batch may allocate without a charge.</summary>
    public const int BatchBytes = 128 << 10;

    /// <summary>What a request may allocate without a charge.</summary>
    public const int RequestBytes = 128 << 10;

    /// <summary>
    /// What HTTP and DNS may allocate besides, because their libraries build tables at the first use.
    /// </summary>
    public const int LibraryBytes = 1 << 20;

    // Code that runs for the first time initializes its types and fills their caches.
    private const int BytesPerCompiledMethod = 16 << 10;

    private static readonly ConcurrentQueue<string> Violations = new();
    private static readonly AsyncLocal<Measurement?> CurrentRequest = new(change => SwitchTo(change.CurrentValue));

    [ThreadStatic]
    private static Measurement? _running;

    [ThreadStatic]
    private static (long Bytes, long Methods) _counted;

    // The period of the running work in which this thread has begun to count.
    [ThreadStatic]
    private static int _countedPeriod;

    /// <summary>Starts to measure. A batch that exceeds its charge also throws.</summary>
    public static void Install()
    {
        Metering.Meter = static work => new Measurement(work);
        Metering.PoolGrown = static bytes => _running?.Add(_countedPeriod, -bytes, compiledMethods: 0);
    }

    /// <summary>Returns the violations since the last call.</summary>
    public static List<string> TakeViolations()
    {
        var taken = new List<string>();
        while (Violations.TryDequeue(out var violation))
        {
            taken.Add(violation);
        }

        return taken;
    }

    /// <summary>Gives what this thread has allocated to the running work, and goes on with another.</summary>
    private static void SwitchTo(Measurement? next)
    {
        var now = (Bytes: GC.GetAllocatedBytesForCurrentThread(), Methods: JitInfo.GetCompiledMethodCount(true));
        _running?.Add(_countedPeriod, now.Bytes - _counted.Bytes, now.Methods - _counted.Methods);
        _counted = now;
        _countedPeriod = next?.Period ?? 0;
        _running = next;
    }

    private sealed class Measurement : IMeasurement
    {
        private readonly Lock _gate = new();
        private readonly MeteredWork _work;
        private readonly Measurement? _outer = _running;
        private long _allocatedBytes;
        private long _chargedBytes;
        private long _compiledMethods;

        public Measurement(MeteredWork work)
        {
            _work = work;
            if (work == MeteredWork.Request)
            {
                CurrentRequest.Value = this;
            }

            SwitchTo(this);
        }

        /// <summary>Gets the number of checks so far.</summary>
        public int Period { get; private set; }

        /// <remarks>
        /// A thread reports only when it leaves the work. If it is preempted just before that, another thread can
        /// continue the work and pass its check. The late bytes must not count against the next period's charge.
        /// </remarks>
        public void Add(int period, long allocatedBytes, long compiledMethods)
        {
            lock (_gate)
            {
                _allocatedBytes += period == Period ? allocatedBytes : 0;
                _compiledMethods += compiledMethods;
            }
        }

        public void Charge(long bytes) => Interlocked.Add(ref _chargedBytes, bytes);

        public void Check(object subject)
        {
            SwitchTo(_running);
            var (allocated, compiledMethods) = EndPeriod();
            SwitchTo(_running);
            var charged = Interlocked.Exchange(ref _chargedBytes, 0);
            var constant =
                (_work == MeteredWork.Batch ? BatchBytes : RequestBytes)
                + (subject is string ? LibraryBytes : 0)
                + (BytesPerCompiledMethod * compiledMethods);
            if (allocated <= constant + (Multiple * charged))
            {
                return;
            }

            var violation = $"{Describe(subject)} allocated {allocated:N0} bytes, but was charged {charged:N0}";
            Violations.Enqueue(violation);
            if (_work == MeteredWork.Batch)
            {
                throw new InvalidOperationException(violation);
            }
        }

        public void Dispose()
        {
            if (_work == MeteredWork.Batch)
            {
                SwitchTo(_outer);
            }
        }

        private (long Bytes, long Methods) EndPeriod()
        {
            lock (_gate)
            {
                var counted = (_allocatedBytes, _compiledMethods);
                _allocatedBytes = 0;
                _compiledMethods = 0;
                Period++;
                return counted;
            }
        }

        private static string Describe(object subject) =>
            subject is IEnumerable<string> commands
                ? $"A batch of [{string.Join(", ", commands.Distinct())}]"
                : $"{subject}";
    }
}
