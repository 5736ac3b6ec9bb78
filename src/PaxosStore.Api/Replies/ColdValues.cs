using System.Collections.Concurrent;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// The values of one read that were not in the page cache, each with the buffer that waits for it.
/// <see cref="FetchAsync"/> fills the buffers side by side.
/// </summary>
internal sealed class ColdValues
{
    // A common cloud volume transfers about this much in the time of one more request.
    private const int MaxGapBytes = 32 << 10;

    // A get of one key may wait in the disk's queue behind one such read for each thread.
    private const int MaxStepBytes = 256 << 10;

    private readonly Dictionary<LargeValue, Memory<byte>> _buffers = [];
    private readonly List<(LargeValue Value, Memory<byte> Buffer)> _repeated = [];
    private List<LargeValue> _missing = [];

    public ColdValues(ReadOnlySpan<ValueCopy> copies)
    {
        foreach (var (value, buffer) in copies)
        {
            if (_buffers.TryAdd(value, buffer))
            {
                _missing.Add(value);
            }
            else
            {
                _repeated.Add((value, buffer));
            }
        }
    }

    private bool HasMissing => _missing.Count > 0;

    /// <summary>Fills all buffers. It waits for the repair of damaged values, and holds no thread meanwhile.</summary>
    /// <exception cref="KvException">A value has been freed, or was not repaired in time.</exception>
    public async Task FetchAsync(ConnectionAccount connection, CancellationToken cancellation)
    {
        using var pin = new ReplyPin(connection, _missing);
        await ReadOrRepairAsync(connection.Member, connection.Caller, cancellation);
        _repeated.ForEach(copy => _buffers[copy.Value].CopyTo(copy.Buffer));
    }

    private async Task ReadOrRepairAsync(ClientAccounts member, string caller, CancellationToken cancellation)
    {
        await ReadMissingAsync(member.DiskThreads, caller, cancellation);
        if (!HasMissing)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(member.RequestTimeout, member.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        try
        {
            while (HasMissing)
            {
                // The failed reads have begun all these repairs, so they run side by side too.
                foreach (var value in _missing)
                {
                    await value.WaitForRepairAsync(limit.Token);
                }

                await ReadMissingAsync(member.DiskThreads, caller, limit.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new KvException(KvErrorCode.ValueDamaged);
        }
    }

    /// <summary>Reads the missing values, and leaves the damaged ones missing.</summary>
    private async Task ReadMissingAsync(DiskThreads threads, string caller, CancellationToken cancellation)
    {
        var steps = GroupNeighbors(_missing);
        var damaged = new ConcurrentQueue<LargeValue>();
        await threads.RunAsync(caller, steps.Count, step => Read(steps[step], damaged), cancellation);
        _missing = [.. damaged];
    }

    private void Read(Neighbors step, ConcurrentQueue<LargeValue> damaged)
    {
        if (step.Values.Count > 1)
        {
            step.Values[0].ReadAhead(step.Bytes);
        }

        foreach (var value in step.Values)
        {
            if (!value.TryCopyTo(_buffers[value].Span))
            {
                damaged.Enqueue(value);
            }
        }
    }

    /// <summary>
    /// Groups the values that lie close together. A list of 10,000 objects would otherwise make 10,000 requests to a
    /// disk that may allow 3,000 in a second. A value that moves meanwhile only makes a group less useful.
    /// </summary>
    private static List<Neighbors> GroupNeighbors(List<LargeValue> values)
    {
        var sorted = values.ToArray();
        var locations = Array.ConvertAll(sorted, value => value.Location);
        Array.Sort(locations, sorted);
        var groups = new List<Neighbors>();
        for (var first = 0; first < sorted.Length; )
        {
            var next = first + 1;
            while (
                next < sorted.Length
                && locations[next] - GetEnd(next - 1) <= MaxGapBytes
                && GetEnd(next) - locations[first] <= MaxStepBytes
            )
            {
                next++;
            }

            groups.Add(new Neighbors(new(sorted, first, next - first), (int)(GetEnd(next - 1) - locations[first])));
            first = next;
        }

        return groups;

        long GetEnd(int index) => locations[index] + sorted[index].Length;
    }

    /// <param name="Values">The values, in the order of their locations.</param>
    /// <param name="Bytes">The distance from the start of the first value to the end of the last.</param>
    private readonly record struct Neighbors(ArraySegment<LargeValue> Values, int Bytes);
}
