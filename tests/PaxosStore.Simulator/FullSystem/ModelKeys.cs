using System.Collections.Immutable;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>One version of one key in the model. A deletion is a version without a value.</summary>
internal sealed record ModelKeyValue(
    string Key,
    string Value,
    long CreateRevision,
    long ModRevision,
    long Version,
    long Lease,
    bool Deleted
)
{
    /// <summary>Gets the Consul flags of the key. Writes through the etcd API preserve them.</summary>
    public ulong Flags { get; init; }

    /// <summary>Gets the number of times that the key was locked through the Consul API.</summary>
    public long LockIndex { get; init; }

    /// <summary>Gets the key as clients see it.</summary>
    public string Name => ModelKeys.Split(Key).Name;

    public override string ToString() =>
        Deleted
            ? $"{Name} gone@{ModRevision}"
            : ReplyText.KeyValue(Name, Value, CreateRevision, ModRevision, Version, Lease);
}

/// <summary>A change of a key, and the key before the revision of the change, or null if it did not exist.</summary>
internal sealed record ModelEvent(ModelKeyValue After, ModelKeyValue? Before);

/// <summary>
/// The keys of the model: every version of every key, forever, in a plain sorted dictionary. It follows etcd's
/// description of its API and shares no code with the store.
/// </summary>
internal sealed class ModelKeys
{
    // A key outside the user's space begins with a character that is no byte: this one plus the number of its space.
    private const char SpaceMark = '\u0100';

    private readonly SortedDictionary<string, List<ModelKeyValue>> _keys = new(StringComparer.Ordinal);
    private long _pendingRevision;

    /// <summary>Gets all changes, in order.</summary>
    public List<ModelEvent> Events { get; } = [];

    public long Revision { get; private set; } = 1;

    public long Compacted { get; private set; } = -1;

    /// <summary>Gets whether a lease exists.</summary>
    public required Func<long, bool> HasLease { get; init; }

    /// <summary>Called when a key changes its lease, with the old lease, the new one and the key.</summary>
    public required Action<long, long, string> Moved { get; init; }

    // Reading.

    /// <summary>Returns the key at a revision, or null if it did not exist.</summary>
    public ModelKeyValue? Find(string key, long revision)
    {
        if (!_keys.TryGetValue(key, out var versions))
        {
            return null;
        }

        for (var i = versions.Count - 1; i >= 0; i--)
        {
            if (versions[i].ModRevision <= revision)
            {
                return versions[i].Deleted ? null : versions[i];
            }
        }

        return null;
    }

    /// <summary>Returns the keys of a range at a revision, in order.</summary>
    public IEnumerable<ModelKeyValue> Live(KeyRange range, long revision) =>
        _keys.Keys.Where(k => Within(range, k)).Select(k => Find(k, revision)).OfType<ModelKeyValue>();

    /// <summary>Gets all keys, including deleted ones.</summary>
    public IEnumerable<string> AllKeys => _keys.Keys;

    /// <summary>Returns whether a read at a revision is allowed, given the newest and the compacted revision.</summary>
    public static KvErrorCode MayRead(long asked, long revision, long compacted)
    {
        if (asked > revision)
        {
            return KvErrorCode.FutureRevision;
        }

        return asked > 0 && asked < compacted ? KvErrorCode.Compacted : KvErrorCode.None;
    }

    /// <summary>
    /// Returns the answer to a range request, at <paramref name="newest"/> unless it names a revision.
    /// </summary>
    public string Range(RangeOp op, long newest)
    {
        var found = Live(op.Range, op.Revision > 0 ? op.Revision : newest).ToList();
        var count = found.Count;
        if (op.CountOnly)
        {
            return ReplyText.Range([], false, count);
        }

        found.RemoveAll(v =>
            (op.MinModRevision != 0 && v.ModRevision < op.MinModRevision)
            || (op.MaxModRevision != 0 && v.ModRevision > op.MaxModRevision)
            || (op.MinCreateRevision != 0 && v.CreateRevision < op.MinCreateRevision)
            || (op.MaxCreateRevision != 0 && v.CreateRevision > op.MaxCreateRevision)
        );
        IEnumerable<ModelKeyValue> sorted = op.Target switch
        {
            SortTarget.Version => Sort(found, v => v.Version, op.Order),
            SortTarget.Create => Sort(found, v => v.CreateRevision, op.Order),
            SortTarget.Mod => Sort(found, v => v.ModRevision, op.Order),
            SortTarget.Value when op.Order == SortOrder.Descend => found.OrderByDescending(
                v => v.Value,
                StringComparer.Ordinal
            ),
            SortTarget.Value => found.OrderBy(v => v.Value, StringComparer.Ordinal),
            _ => op.Order == SortOrder.Descend ? Enumerable.Reverse(found) : found,
        };
        var limit = op.Limit > 0 ? (int)op.Limit : int.MaxValue;
        return ReplyText.Range(
            sorted.Take(limit).Select(v => (op.KeysOnly ? v with { Value = "" } : v).ToString()),
            found.Count > limit,
            count
        );
    }

    private static IEnumerable<ModelKeyValue> Sort(
        List<ModelKeyValue> found,
        Func<ModelKeyValue, long> by,
        SortOrder order
    ) => order == SortOrder.Descend ? found.OrderByDescending(by) : found.OrderBy(by);

    public static KeyRange RangeOf(string key) => KeyRange.SingleKey(ReplyText.Bytes(key));

    public static bool Within(KeyRange range, string key)
    {
        var (space, name) = Split(key);
        if (space != range.Space)
        {
            return false;
        }

        var start = ReplyText.Text(range.Start);
        if (range.End is not { } end)
        {
            return name == start;
        }

        return string.CompareOrdinal(name, start) >= 0
            && (end.IsEmpty || string.CompareOrdinal(name, ReplyText.Text(end)) < 0);
    }

    /// <summary>Returns the space of a key of the model, and the key within that space.</summary>
    public static (KeySpace Space, string Name) Split(string key) =>
        key is [> SpaceMark, ..] ? ((KeySpace)(key[0] - SpaceMark), key[1..]) : (KeySpace.User, key);

    // Writing.

    public KvErrorCode Compact(long revision)
    {
        if (revision <= Compacted)
        {
            return KvErrorCode.Compacted;
        }

        if (revision > Revision)
        {
            return KvErrorCode.FutureRevision;
        }

        Compacted = revision;
        return KvErrorCode.None;
    }

    /// <summary>Deletes keys at one revision.</summary>
    public void DeleteAll(IEnumerable<string> keys)
    {
        _pendingRevision = Revision + 1;
        foreach (var key in keys)
        {
            Delete(Find(key, _pendingRevision)!);
        }

        Commit();
    }

    /// <summary>Executes a write and returns its reply or error.</summary>
    public (string? Reply, KvErrorCode Refusal) Write(KvOp op)
    {
        KvErrorCode refusal;
        if (op is TxnOp txn)
        {
            var putError = Validate(txn, Refuses.Puts);
            refusal = putError != KvErrorCode.None ? putError : Validate(txn, Refuses.Ranges);
        }
        else
        {
            refusal = ValidateOperation(op);
        }

        if (refusal != KvErrorCode.None)
        {
            return (null, refusal);
        }

        _pendingRevision = Revision + 1;
        var reply = Run(op, Revision);
        Commit();
        return (reply, KvErrorCode.None);
    }

    /// <summary>Commits the changes of a Consul command, once per key and in key order.</summary>
    public void Take(ModelDraft draft, bool changedElsewhere)
    {
        _pendingRevision = Revision + 1;
        foreach (var after in draft.Changed)
        {
            var before = Find(after.Key, Revision);
            var isNew = after.Deleted || after.CreateRevision == _pendingRevision;

            // The reply already contains a revision for a key that was written and then deleted, so the key must appear
            // in the history.
            if (before is null && after.Deleted)
            {
                Add(
                    before = new ModelKeyValue(after.Key, "", _pendingRevision, _pendingRevision, 1, 0, Deleted: false)
                );
            }

            if (before is not null && isNew)
            {
                Delete(before);
            }

            if (after.Deleted)
            {
                continue;
            }

            Add(after);
            Moved(isNew ? 0 : before!.Lease, after.Lease, after.Key);
        }

        Commit();
        if (changedElsewhere)
        {
            Revision = _pendingRevision;
        }
    }

    /// <summary>Uses up a revision for a change outside these keys.</summary>
    public void Advance() => Revision++;

    /// <summary>Skips revisions and compacts them, as a restore does.</summary>
    public void Skip(long revisions) => Compacted = Revision += revisions;

    private void Commit()
    {
        if (Events.Count > 0 && Events[^1].After.ModRevision == _pendingRevision)
        {
            Revision = _pendingRevision;
        }
    }

    private KvErrorCode ValidateOperation(KvOp op) =>
        op switch
        {
            PutOp { Lease: not 0 } put when !HasLease(put.Lease) => KvErrorCode.LeaseNotFound,
            PutOp put when (put.IgnoreValue || put.IgnoreLease) && Find(Key(put), Revision) is null =>
                KvErrorCode.KeyNotFound,
            RangeOp range => MayRead(range.Revision, Revision, Compacted),
            _ => KvErrorCode.None,
        };

    private enum Refuses
    {
        Puts,
        Ranges,
    }

    /// <summary>
    /// Returns the error of a transaction. Errors of puts, at any depth of the executed branches, come before those of
    /// ranges.
    /// </summary>
    private KvErrorCode Validate(TxnOp txn, Refuses what)
    {
        foreach (var op in GetTakenBranch(txn, Revision))
        {
            var refusal = (op, what) switch
            {
                (TxnOp inner, _) => Validate(inner, what),
                (PutOp put, Refuses.Puts)
                    when (put.IgnoreValue || put.IgnoreLease) && Find(Key(put), Revision) is null =>
                    KvErrorCode.KeyNotFound,
                (PutOp or RangeOp, _) when op is RangeOp == (what == Refuses.Ranges) => ValidateOperation(op),
                _ => KvErrorCode.None,
            };
            if (refusal != KvErrorCode.None)
            {
                return refusal;
            }
        }

        return KvErrorCode.None;
    }

    private ImmutableArray<KvOp> GetTakenBranch(TxnOp txn, long revision) =>
        txn.Compare.All(c => Holds(c, revision)) ? txn.Success : txn.Failure;

    private string Run(KvOp op, long before)
    {
        switch (op)
        {
            case PutOp put:
                var previous = Put(put);
                return ReplyText.Put(put.PreviousKv ? previous?.ToString() : null);
            case RangeOp range:
                return Range(range, _pendingRevision);
            case DeleteRangeOp delete:
                var gone = Live(delete.Range, _pendingRevision).ToList();
                foreach (var version in gone)
                {
                    Delete(version);
                }

                return ReplyText.Delete(gone.Count, delete.PreviousKvs ? gone.Select(v => v.ToString()) : []);
            case TxnOp txn:
                // All comparisons, also nested ones, use the state before the transaction.
                var holds = txn.Compare.All(c => Holds(c, before));
                return ReplyText.Txn(holds, (holds ? txn.Success : txn.Failure).Select(inner => Run(inner, before)));
            default:
                throw new InvalidOperationException($"the model does not support {op.GetType().Name}");
        }
    }

    private ModelKeyValue? Put(PutOp put)
    {
        var key = Key(put);
        var current = Find(key, _pendingRevision);
        var value = put.IgnoreValue ? current?.Value ?? "" : ReplyText.Text(put.Value);
        var lease = put.IgnoreLease ? current?.Lease ?? 0 : put.Lease;
        Add(
            new ModelKeyValue(
                key,
                value,
                current?.CreateRevision ?? _pendingRevision,
                _pendingRevision,
                (current?.Version ?? 0) + 1,
                lease,
                Deleted: false
            )
            {
                Flags = current?.Flags ?? 0,
                LockIndex = current?.LockIndex ?? 0,
            }
        );
        Moved(current?.Lease ?? 0, lease, key);
        return current;
    }

    private void Delete(ModelKeyValue live)
    {
        Add(new ModelKeyValue(live.Key, "", 0, _pendingRevision, 0, 0, Deleted: true));
        Moved(live.Lease, 0, live.Key);
    }

    private void Add(ModelKeyValue version)
    {
        if (!_keys.TryGetValue(version.Key, out var versions))
        {
            _keys.Add(version.Key, versions = []);
        }

        Events.Add(new ModelEvent(version, Find(version.Key, _pendingRevision - 1)));
        versions.Add(version);
    }

    /// <summary>
    /// Returns whether a comparison holds for all keys in its range. A missing key counts as zeros and has no value.
    /// </summary>
    public bool Holds(Comparison c, long revision)
    {
        var found = Live(c.Range, revision).ToList();
        if (found.Count == 0)
        {
            return c.Target != CompareTarget.Value && Satisfies(c.Result, 0L.CompareTo(c.Number));
        }

        return found.All(v =>
            Satisfies(
                c.Result,
                c.Target switch
                {
                    CompareTarget.Version => v.Version.CompareTo(c.Number),
                    CompareTarget.Create => v.CreateRevision.CompareTo(c.Number),
                    CompareTarget.Mod => v.ModRevision.CompareTo(c.Number),
                    CompareTarget.Lease => v.Lease.CompareTo(c.Number),
                    _ => string.CompareOrdinal(v.Value, ReplyText.Text(c.Value)),
                }
            )
        );
    }

    private static bool Satisfies(CompareResult wanted, int order) =>
        wanted switch
        {
            CompareResult.Equal => order == 0,
            CompareResult.NotEqual => order != 0,
            CompareResult.Greater => order > 0,
            _ => order < 0,
        };

    private static string Key(PutOp put) =>
        (put.Space == KeySpace.User ? "" : $"{(char)(SpaceMark + (int)put.Space)}") + ReplyText.Text(put.Key);
}
