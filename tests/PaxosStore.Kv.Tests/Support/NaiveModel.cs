using System.Collections.Immutable;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A slow but simple reference model of the state machine. It stores all changes in a list and replays the list for
/// every query.
/// </summary>
internal sealed class NaiveModel
{
    /// <summary>A change. Its key begins with the number of its key space.</summary>
    private sealed record Change(long Revision, string Key, string? Value, long Lease);

    private readonly List<Change> _changes = [];
    private readonly SortedDictionary<long, (long Ttl, TimeSpan Deadline)> _leases = [];

    public long Revision { get; private set; } = 1;

    public long Compact { get; private set; } = -1;

    public TimeSpan Now { get; private set; }

    public IEnumerable<long> LeaseIds => _leases.Keys;

    /// <summary>Returns the live keys at a revision.</summary>
    public SortedDictionary<string, KeyValue> At(long revision)
    {
        var live = new SortedDictionary<string, KeyValue>(StringComparer.Ordinal);
        foreach (var (mod, key, value, lease) in _changes.Where(c => c.Revision <= revision))
        {
            live.TryGetValue(key, out var before);
            if (value is null)
            {
                live.Remove(key);
            }
            else
            {
                live[key] = new KeyValue(
                    Bytes.Of(key[1..]),
                    Bytes.Of(value),
                    before?.CreateRevision ?? mod,
                    mod,
                    (before?.Version ?? 0) + 1,
                    lease
                );
            }
        }

        return live;
    }

    private static string KeyOf(KeySpace space, ReadOnlyMemory<byte> key) => (char)space + Bytes.Text(key);

    private static bool IsInRange(string key, KeyRange range) =>
        key[0] == (char)range.Space && range.Contains(Bytes.Of(key[1..]).Span);

    private static List<KeyValue> In(KeyRange range, SortedDictionary<string, KeyValue> live) =>
        [.. live.Where(kv => IsInRange(kv.Key, range)).Select(kv => kv.Value)];

    private List<KeyValue> In(KeyRange range, long revision) => In(range, At(revision));

    public RangeResult Range(RangeOp op, long highest)
    {
        Check(op, highest);
        var all = In(op.Range, op.Revision <= 0 ? long.MaxValue : op.Revision);
        var kvs = all.Where(kv =>
            (op.MaxModRevision == 0 || kv.ModRevision <= op.MaxModRevision)
            && (op.MinModRevision == 0 || kv.ModRevision >= op.MinModRevision)
            && (op.MaxCreateRevision == 0 || kv.CreateRevision <= op.MaxCreateRevision)
            && (op.MinCreateRevision == 0 || kv.CreateRevision >= op.MinCreateRevision)
        );
        var order = Comparer<KeyValue>.Create(
            (x, y) =>
                op.Target switch
                {
                    SortTarget.Version => x.Version.CompareTo(y.Version),
                    SortTarget.Create => x.CreateRevision.CompareTo(y.CreateRevision),
                    SortTarget.Mod => x.ModRevision.CompareTo(y.ModRevision),
                    SortTarget.Value => x.Value.Span.SequenceCompareTo(y.Value.Span),
                    _ => x.Key.Span.SequenceCompareTo(y.Key.Span),
                }
        );
        var sorted = (
            op.Order == SortOrder.Descend ? kvs.OrderByDescending(kv => kv, order) : kvs.OrderBy(kv => kv, order)
        ).ToList();
        if (op.CountOnly)
        {
            return new RangeResult([], false, all.Count);
        }

        var cut = op.Limit > 0 && sorted.Count > op.Limit ? sorted.Take((int)op.Limit) : sorted;
        return new RangeResult(
            [.. cut.Select(kv => op.KeysOnly ? kv with { Value = default } : kv)],
            cut != sorted,
            all.Count
        );
    }

    private void Check(RangeOp op, long highest)
    {
        if (op.Revision > highest)
        {
            throw new KvException(KvErrorCode.FutureRevision);
        }

        if (op.Revision > 0 && op.Revision < Compact)
        {
            throw new KvException(KvErrorCode.Compacted);
        }
    }

    private void Check(PutOp put, bool leaseFirst)
    {
        var badLease = put.Lease != 0 && !_leases.ContainsKey(put.Lease);
        if (badLease && leaseFirst)
        {
            throw new KvException(KvErrorCode.LeaseNotFound);
        }

        if ((put.IgnoreLease || put.IgnoreValue) && !At(Revision).ContainsKey(KeyOf(put.Space, put.Key)))
        {
            throw new KvException(KvErrorCode.KeyNotFound);
        }

        if (badLease)
        {
            throw new KvException(KvErrorCode.LeaseNotFound);
        }
    }

    /// <summary>Runs one write at one revision. Throws if the store must refuse it.</summary>
    public KvOpResult Write(KvOp op)
    {
        var initial = At(Revision);
        var ops = new List<KvOp>();
        var outcomes = new Queue<bool>();
        Take(op, initial, ops, outcomes);
        foreach (var put in ops.OfType<PutOp>())
        {
            Check(put, leaseFirst: op is not TxnOp);
        }

        foreach (var range in ops.OfType<RangeOp>())
        {
            Check(range, Revision);
        }

        var result = Run(op, Revision + 1, outcomes);
        if (_changes.Count > 0)
        {
            Revision = Math.Max(Revision, _changes[^1].Revision);
        }

        return result;
    }

    private static void Take(KvOp op, SortedDictionary<string, KeyValue> initial, List<KvOp> ops, Queue<bool> outcomes)
    {
        ops.Add(op);
        if (op is not TxnOp txn)
        {
            return;
        }

        var holds = txn.Compare.All(c => Holds(c, initial));
        outcomes.Enqueue(holds);
        foreach (var inner in holds ? txn.Success : txn.Failure)
        {
            Take(inner, initial, ops, outcomes);
        }
    }

    private static bool Holds(Comparison c, SortedDictionary<string, KeyValue> initial)
    {
        var kvs = In(c.Range, initial);
        if (kvs.Count == 0 && c.Target == CompareTarget.Value)
        {
            return false;
        }

        if (kvs.Count == 0)
        {
            kvs.Add(new KeyValue(default, default, 0, 0, 0, 0));
        }

        return kvs.TrueForAll(kv =>
        {
            var order = c.Target switch
            {
                CompareTarget.Version => kv.Version.CompareTo(c.Number),
                CompareTarget.Create => kv.CreateRevision.CompareTo(c.Number),
                CompareTarget.Mod => kv.ModRevision.CompareTo(c.Number),
                CompareTarget.Lease => kv.Lease.CompareTo(c.Number),
                _ => kv.Value.Span.SequenceCompareTo(c.Value.Span),
            };
            return c.Result switch
            {
                CompareResult.Equal => order == 0,
                CompareResult.NotEqual => order != 0,
                CompareResult.Greater => order > 0,
                _ => order < 0,
            };
        });
    }

    private KvOpResult Run(KvOp op, long at, Queue<bool> outcomes)
    {
        switch (op)
        {
            case PutOp put:
                var key = KeyOf(put.Space, put.Key);
                At(at).TryGetValue(key, out var previous);
                var previousValue = previous is null ? "" : Bytes.Text(previous.Value);
                var value = put.IgnoreValue ? previousValue : Bytes.Text(put.Value);
                _changes.Add(new Change(at, key, value, put.IgnoreLease ? previous?.Lease ?? 0 : put.Lease));
                return new PutResult(put.PreviousKv ? previous : null);
            case DeleteRangeOp delete:
                var deleted = In(delete.Range, at);
                deleted.ForEach(kv => _changes.Add(new Change(at, KeyOf(delete.Range.Space, kv.Key), null, 0)));
                return new DeleteRangeResult(deleted.Count, delete.PreviousKvs ? [.. deleted] : []);
            case RangeOp range:
                return Range(range, at - 1);
            default:
                var txn = (TxnOp)op;
                var holds = outcomes.Dequeue();
                return new TxnResult(
                    holds,
                    (holds ? txn.Success : txn.Failure).Select(o => Run(o, at, outcomes)).ToImmutableArray()
                );
        }
    }

    public void CompactTo(long revision)
    {
        if (revision <= Compact)
        {
            throw new KvException(KvErrorCode.Compacted);
        }

        if (revision > Revision)
        {
            throw new KvException(KvErrorCode.FutureRevision);
        }

        Compact = revision;
    }

    public void Grant(long id, long ttl)
    {
        if (!_leases.TryAdd(id, (ttl, Now + TimeSpan.FromSeconds(ttl))))
        {
            throw new KvException(KvErrorCode.LeaseExists);
        }
    }

    public long Revoke(long id)
    {
        if (!_leases.Remove(id))
        {
            throw new KvException(KvErrorCode.LeaseNotFound);
        }

        var keys = At(Revision).Where(kv => kv.Value.Lease == id).Select(kv => kv.Key).ToList();
        keys.ForEach(key => _changes.Add(new Change(Revision + 1, key, null, 0)));
        if (keys.Count > 0)
        {
            Revision++;
        }

        return keys.Count;
    }

    public long KeepAlive(long id)
    {
        if (!_leases.TryGetValue(id, out var lease))
        {
            return 0;
        }

        _leases[id] = (lease.Ttl, Now + TimeSpan.FromSeconds(lease.Ttl));
        return lease.Ttl;
    }

    public void Advance(TimeSpan now)
    {
        Now = now;
        foreach (
            var (id, _) in _leases
                .Where(l => l.Value.Deadline <= now)
                .OrderBy(l => l.Value.Deadline)
                .ThenBy(l => l.Key)
                .ToList()
        )
        {
            Revoke(id);
        }
    }

    public IEnumerable<string> KeysOf(long lease) =>
        At(Revision).Where(kv => kv.Value.Lease == lease && kv.Key[0] == 0).Select(kv => kv.Key[1..]);

    /// <summary>Returns the expected events for a watcher that starts at <paramref name="start"/>.</summary>
    public List<KvEvent> Events(WatchSpec spec, long start) =>
        [
            .. _changes
                .Select((change, index) => (change, index))
                .Where(c =>
                    c.change.Revision >= start
                    && IsInRange(c.change.Key, spec.Range)
                    && (c.change.Value is null ? spec.IncludeDeletes : spec.IncludePuts)
                )
                .Select(c => ToEvent(c.change, c.index)),
        ];

    private KvEvent ToEvent(Change change, int index)
    {
        var before = change.Revision - 1 >= Compact ? At(change.Revision - 1).GetValueOrDefault(change.Key) : null;
        if (change.Value is null)
        {
            return new KvEvent(
                true,
                new KeyValue(Bytes.Of(change.Key[1..]), default, 0, change.Revision, 0, 0),
                before
            );
        }

        var upTo = _changes[..(index + 1)];
        var lastDelete = upTo.FindLastIndex(c => c.Key == change.Key && c.Value is null);
        var generation = upTo.Skip(lastDelete + 1).Where(c => c.Key == change.Key).ToList();
        var key = Bytes.Of(change.Key[1..]);
        var value = Bytes.Of(change.Value);
        return new KvEvent(
            false,
            new KeyValue(key, value, generation[0].Revision, change.Revision, generation.Count, change.Lease),
            before
        );
    }
}
