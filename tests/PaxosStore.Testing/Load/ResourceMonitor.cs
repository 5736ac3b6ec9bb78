using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>Measures the data directory and the memory of each member twice a second.</summary>
internal sealed class ResourceMonitor : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private readonly CancellationTokenSource _stop = new();
    private readonly Series[] _series;
    private readonly Task _running;

    public ResourceMonitor(TestCluster cluster)
    {
        _series = [.. cluster.Members.Select(n => new Series(n))];
        _running = Task.Run(RunAsync);
    }

    /// <summary>Marks the end of a phase, so that phases can be compared.</summary>
    public void Mark() => Array.ForEach(_series, s => s.Mark());

    /// <summary>Ends the run and returns the measurements of each member.</summary>
    public async Task<IReadOnlyList<ResourceUsage>> StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
        return [.. _series.Select(s => s.Result())];
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            Array.ForEach(_series, s => s.Sample());
            await Task.WhenAny(Task.Delay(Interval, _stop.Token));
        }
    }

    private sealed class Series(MemberProcess member)
    {
        private readonly List<double> _memory = [];
        private readonly List<int> _marks = [];
        private long _maxDataBytes;

        public void Sample()
        {
            lock (_memory)
            {
                _maxDataBytes = Math.Max(_maxDataBytes, member.DataBytes);
                _memory.Add(member.ResidentMegabytes);
            }
        }

        public void Mark()
        {
            Sample();
            lock (_memory)
            {
                _marks.Add(_memory.Count);
            }
        }

        public ResourceUsage Result()
        {
            Sample();
            var first = _memory.Take(_marks[0]).Max();
            var last = Median(_memory[_marks[^2]..]);
            return new ResourceUsage(member.Name, _maxDataBytes, member.DataBytes, first, last);
        }

        private static double Median(List<double> values) => values.Order().ElementAt(values.Count / 2);
    }
}

/// <summary>
/// The resource usage of a member: peak and final data size, peak memory in the first phase, and median memory in the
/// last phase.
/// </summary>
internal sealed record ResourceUsage(
    string Name,
    long MaxDataBytes,
    long LastDataBytes,
    double FirstPhasePeakMemoryMb,
    double LastPhaseMedianMemoryMb
)
{
    public override string ToString() =>
        $"{Name}: data: peak {MaxDataBytes >> 20} MB, final {LastDataBytes >> 20} MB; memory: "
        + $"{FirstPhasePeakMemoryMb:F0} MB in the first phase, {LastPhaseMedianMemoryMb:F0} MB in the last";
}
