using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv;

/// <summary>
/// Compares the large values of a view with the operands of one request, before the request runs. Its caller loads the
/// values, some at a time, so the request itself needs no disk. See <see cref="ComparedCommand"/>.
/// </summary>
public sealed class ComparisonPlan
{
    private readonly ulong _historyId;
    private readonly long _revision;
    private readonly List<Part> _parts;

    // Sorted by the values' locations on disk, so that one disk read loads many values.
    private readonly (Part Part, int Index)[] _steps;
    private int _done;

    private ComparisonPlan(KvView view, List<Part> parts)
    {
        _historyId = view.Cluster.HistoryId;
        _revision = view.Revision;
        _parts = parts;
        _steps =
        [
            .. parts
                .SelectMany(part => Enumerable.Range(0, part.Versions.Count).Select(index => (part, index)))
                .OrderBy(step => GetValue(step).Large?.Location ?? 0),
        ];
    }

    /// <summary>Gets whether all values have been compared.</summary>
    public bool IsDone => _done == _steps.Length;

    /// <summary>Gets the memory of the plan.</summary>
    public long Bytes => (long)_steps.Length * MemoryFactors.ComparisonBytes;

    /// <summary>Gets whether the request only tests for equality, which a damaged value answers by its hash.</summary>
    public bool OnlyTestsEquality => _parts.TrueForAll(part => part.Comparison.IsEquality);

    /// <summary>Returns false if a command compares no large value in any state. It is cheap.</summary>
    public static bool MayBeNeeded(KvView view, KvCommand command) =>
        command.FindValueComparisons(view.Auth.Apis).Any(static comparison => comparison.MayNeedDisk);

    /// <summary>
    /// Plans the comparisons of all branches of a command. Returns null if none of them needs a large value.
    /// </summary>
    /// <param name="view">The state, with the budget that pays for the plan.</param>
    /// <param name="command">The command.</param>
    /// <exception cref="KvException"><see cref="KvErrorCode.TooCostly"/>.</exception>
    public static ComparisonPlan? Create(KvView view, KvCommand command)
    {
        var parts = new List<Part>();
        var (visits, bytes) = (0L, 0L);
        foreach (var (index, comparison) in command.FindValueComparisons(view.Auth.Apis).Index())
        {
            if (!comparison.MayNeedDisk)
            {
                continue;
            }

            // Every member walks these ranges again to match the outcomes with the keys, and does so before the
            // command's own work limit applies. Without this check, that walk could stall the log.
            if (visits > Costs.MaxCommandUnits)
            {
                throw new KvException(KvErrorCode.TooCostly);
            }

            visits += view.Reader.CostOf(new RangeOp(comparison.Range));
            var versions = comparison.FindVersions(view.Reader);
            view.Reader.Budget?.Charge((long)versions.Count * MemoryFactors.ComparisonBytes, 0);
            bytes += versions.Sum(version => (long)version.Value.Length);
            if (bytes > Costs.MaxComparedBytes)
            {
                throw new KvException(KvErrorCode.TooCostly);
            }

            if (versions.Count > 0)
            {
                parts.Add(new Part(index, comparison, versions, new byte[versions.Count]));
            }
        }

        return parts.Count == 0 ? null : new ComparisonPlan(view, parts);
    }

    /// <summary>Selects the next values, until they have <paramref name="maxBytes"/>. It changes nothing.</summary>
    public List<ILoadable<ReadOnlyMemory<byte>>> SelectNext(int maxBytes, IReadBudget budget)
    {
        var values = new List<ILoadable<ReadOnlyMemory<byte>>>();
        for (var (next, bytes) = (_done, 0L); next < _steps.Length && bytes < maxBytes; next++)
        {
            budget.Charge(MemoryFactors.RecordBytes, 0);
            var value = GetValue(_steps[next]);
            values.Add(value);
            bytes += MemoryFactors.RecordBytes + value.Length;
        }

        return values;
    }

    /// <summary>Compares the bytes of the values that <see cref="SelectNext"/> has returned.</summary>
    public void Compare(IEnumerable<ReadOnlyMemory<byte>> values)
    {
        foreach (var value in values)
        {
            var (part, index) = _steps[_done++];
            part.Orders[index] = (byte)Math.Sign(value.Span.SequenceCompareTo(part.Comparison.Operand.Read().Span));
        }
    }

    /// <summary>Returns the planned command with the outcomes, for the log.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.TooCostly"/>: a value has a forged hash.</exception>
    public ComparedCommand AttachTo(KvCommand command) =>
        new(command, _historyId, _revision, [.. _parts.Select(part => part.ToRange())]);

    /// <summary>Returns the planned view with the outcomes, for a transaction that only reads.</summary>
    public KvView AttachTo(KvView view)
    {
        var known = new KnownOrders();
        foreach (var step in _steps)
        {
            if (GetValue(step).Large is { } large)
            {
                known.Add(large, step.Part.Comparison.Operand, (sbyte)step.Part.Orders[step.Index]);
            }
        }

        return view.WithKnownOrders(known);
    }

    private static StoredValue GetValue((Part Part, int Index) step) => step.Part.Versions[step.Index].Value;

    private sealed record Part(int Index, ValueComparison Comparison, KeyList Versions, byte[] Orders)
    {
        public ComparedRange ToRange()
        {
            var orders = new SortedDictionary<ulong, byte>();
            foreach (var (version, order) in Versions.Zip(Orders))
            {
                // The log entry identifies each value by its hash. If two values have the same hash but different
                // outcomes, every member would have to read them from disk while it applies the log, so refuse.
                if (!orders.TryAdd(version.Value.Hash, order) && orders[version.Value.Hash] != order)
                {
                    throw new KvException(KvErrorCode.TooCostly);
                }
            }

            return new ComparedRange(Index, Comparison.Range, [.. orders.Keys], orders.Values.ToArray());
        }
    }
}
