using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Evaluates ranges and comparisons.</summary>
internal static class RangeQueries
{
    /// <exception cref="KvException">The revision is compacted or in the future.</exception>
    public static RangeResult Range(this MvccReader reader, RangeOp op) => reader.Select(op).ToResult(reader.Budget);

    /// <inheritdoc cref="Range"/>
    public static KeySelection Select(this MvccReader reader, RangeOp op)
    {
        var error = reader.Check(op.Revision);
        if (error != KvErrorCode.None)
        {
            throw new KvException(error, compactRevision: error == KvErrorCode.Compacted ? reader.CompactRevision : 0);
        }

        var at = op.Revision <= 0 ? MvccReader.LatestRevision : op.Revision;
        var result = reader.Select(op, at);
        if (at != MvccReader.LatestRevision)
        {
            reader.Trim.ThrowIfTrimmed(at);
        }

        return result;
    }

    private static KeySelection Select(this MvccReader reader, RangeOp op, long at)
    {
        var range = op.Range.ToInternal();
        if (range.IsSingle && !HasFilters(op))
        {
            var version = KeyTree.Find(reader.Root, range.Start.Span)?.LiveAt(at);
            if (version is null)
            {
                return new KeySelection([], false, 0);
            }

            reader.ChargeVisits(1);
            return new KeySelection(op.CountOnly ? [] : [version.ToKeyValue(op.KeysOnly)], false, 1);
        }

        var count = KeyTree.Count(reader.Root, range, at, reader.Budget);
        if (op.CountOnly || count == 0)
        {
            return new KeySelection([], false, count);
        }

        var sorted = op.Target != SortTarget.Key;

        // A key that was created since a revision has also changed since then. The walk skips the subtrees without such
        // a key, so it pays as it goes. Otherwise the last change among a million keys would cost as much as them all.
        var changedSince = Math.Max(op.MinModRevision, op.MinCreateRevision);
        if (changedSince <= 0)
        {
            var visits = !sorted && op.Limit > 0 && !HasFilters(op) ? Math.Min(count, op.Limit) : count;
            reader.Budget?.ChargeSelection(visits);
        }

        var collector = new Collector(op, count, unlimited: sorted)
        {
            Budget = changedSince > 0 ? reader.Budget : null,
        };
        KeyTree.Walk(reader.Root, range, at, ref collector, !sorted && op.Order == SortOrder.Descend, changedSince);
        var versions = new KeyList(collector.Versions);
        if (!sorted)
        {
            return Limit(versions, op, count);
        }

        if (op.Target == SortTarget.Value && reader.Budget is not null)
        {
            throw new InvalidOperationException($"A request sorts by value through {nameof(ValueSorts)}.");
        }

        return reader.Sort(versions, op, count, BlockingValues.Instance);
    }

    /// <summary>Sorts the candidates of a range, and applies its limit.</summary>
    public static KeySelection Sort(
        this MvccReader reader,
        KeyList versions,
        RangeOp op,
        long count,
        ILoadedValues loaded
    )
    {
        reader.ChargeVisits(versions.Count * (long)int.Log2(versions.Count));

        // With a limit, this selects the first keys without sorting the others. One more key shows that some remain.
        var wanted = op.Limit is > 0 and < int.MaxValue ? (int)op.Limit + 1 : int.MaxValue;
        var descending = op.Order == SortOrder.Descend;
        var sorted = op.Target switch
        {
            SortTarget.Version => versions.Sort(version => version.Version, order: null, descending, wanted),
            SortTarget.Create => versions.Sort(version => version.CreateRevision, order: null, descending, wanted),
            SortTarget.Mod => versions.Sort(version => version.ModRevision, order: null, descending, wanted),
            SortTarget.Value => versions.Sort(LoadValue, ValueSorts.ByBytes, descending, wanted),
            _ => throw new ArgumentOutOfRangeException(nameof(op), "A walk has the order of the keys already."),
        };
        return Limit(sorted, op, count);

        ReadOnlyMemory<byte> LoadValue(KeyVersion version)
        {
            reader.Budget?.Charge(version.CopyBytes, 0);
            return version.Value.Load(loaded);
        }
    }

    private static void ChargeSelection(this IReadBudget budget, long keys) =>
        budget.Charge(keys * MemoryFactors.SelectedKeyBytes, keys * IReadBudget.VisitBytes);

    private static KeySelection Limit(KeyList versions, RangeOp op, long count)
    {
        var more = op.Limit > 0 && versions.Count > op.Limit;
        var taken = more ? (int)op.Limit : versions.Count;
        return new KeySelection(new KeySelection.Records(versions, taken, op.KeysOnly), more, count);
    }

    /// <summary>Returns the versions of a scan without filters or sorting. The revision must be readable.</summary>
    public static IEnumerable<KeyVersion> Find(this MvccReader reader, RangeOp scan)
    {
        var count = reader.CostOf(scan);
        reader.ChargeVisits(count);
        var collector = new Collector(scan, count, unlimited: false);
        var at = scan.Revision <= 0 ? MvccReader.LatestRevision : scan.Revision;
        KeyTree.Walk(reader.Root, scan.Range.ToInternal(), at, ref collector);
        return new KeyList(collector.Versions);
    }

    /// <summary>Returns whether a range visits no keys beyond its limit.</summary>
    public static bool StopsAtLimit(this RangeOp op) =>
        op is { Limit: > 0, Target: SortTarget.Key, Order: not SortOrder.Descend } && !HasFilters(op);

    private static bool HasFilters(RangeOp op) =>
        op.MinModRevision != 0 || op.MaxModRevision != 0 || op.MinCreateRevision != 0 || op.MaxCreateRevision != 0;

    /// <summary>Whether <paramref name="comparison"/> holds in the newest state.</summary>
    public static bool Holds(this MvccReader reader, Comparison comparison)
    {
        var check = new ComparisonCheck(comparison, reader);
        KeyTree.Walk(reader.Root, comparison.Range.ToInternal(), MvccReader.LatestRevision, ref check);
        if (check.Seen)
        {
            return !check.Failed;
        }

        return comparison.Target != CompareTarget.Value
            && ComparisonCheck.Satisfies(comparison, 0L.CompareTo(comparison.Number));
    }

    /// <summary>Returns the number of live keys that a range read may visit. The revision must be readable.</summary>
    public static long CostOf(this MvccReader reader, RangeOp op)
    {
        if (op.Revision > 0)
        {
            // A count at an old revision may also visit keys that were created later.
            var range = op.Range.ToInternal();
            return Math.Max(
                KeyTree.Count(reader.Root, range, op.Revision, reader.Budget),
                KeyTree.Count(reader.Root, range, MvccReader.LatestRevision)
            );
        }

        if (op.CountOnly)
        {
            return 1;
        }

        var count = KeyTree.Count(reader.Root, op.Range.ToInternal(), MvccReader.LatestRevision);
        return op.StopsAtLimit() ? Math.Min(count, op.Limit) : count;
    }

    private readonly struct Collector : IKeyVisitor
    {
        private readonly RangeOp _op;
        private readonly long _maxCount;

        public Collector(RangeOp op, long count, bool unlimited)
        {
            _op = op;
            _maxCount = unlimited || op.Limit <= 0 || op.Limit >= count ? count : op.Limit + 1;
            Versions = new List<KeyReference>((int)(HasFilters(op) ? 0 : Math.Min(_maxCount, int.MaxValue)));
        }

        public List<KeyReference> Versions { get; }

        /// <summary>Pays for each visit, unless the caller has paid for them all.</summary>
        public IReadBudget? Budget { get; init; }

        public bool Visit(KeyVersion version, KeyReference reference)
        {
            Budget?.ChargeSelection(1);
            if (_op.MaxModRevision != 0 && version.ModRevision > _op.MaxModRevision)
            {
                return true;
            }

            if (_op.MinModRevision != 0 && version.ModRevision < _op.MinModRevision)
            {
                return true;
            }

            if (_op.MaxCreateRevision != 0 && version.CreateRevision > _op.MaxCreateRevision)
            {
                return true;
            }

            if (_op.MinCreateRevision != 0 && version.CreateRevision < _op.MinCreateRevision)
            {
                return true;
            }

            Versions.Add(reference);
            return Versions.Count < _maxCount;
        }
    }

    private struct ComparisonCheck(Comparison comparison, MvccReader reader) : IKeyVisitor
    {
        public bool Seen { get; private set; }

        public bool Failed { get; private set; }

        public bool Visit(KeyVersion version, KeyReference reference)
        {
            reader.ChargeVisits(1);
            Seen = true;
            var order = comparison.Target switch
            {
                CompareTarget.Version => version.Version.CompareTo(comparison.Number),
                CompareTarget.Create => version.CreateRevision.CompareTo(comparison.Number),
                CompareTarget.Mod => version.ModRevision.CompareTo(comparison.Number),
                CompareTarget.Lease => version.Lease.CompareTo(comparison.Number),
                _ when comparison.Result is CompareResult.Equal or CompareResult.NotEqual => reader.IsEqual(
                    version.Value,
                    comparison.Value
                )
                    ? 0
                    : 1,
                _ => reader.Compare(version.Value, comparison.Value),
            };
            Failed = !Satisfies(comparison, order);
            return !Failed;
        }

        public static bool Satisfies(Comparison comparison, int order) =>
            comparison.Result switch
            {
                CompareResult.Equal => order == 0,
                CompareResult.NotEqual => order != 0,
                CompareResult.Greater => order > 0,
                _ => order < 0,
            };
    }
}
