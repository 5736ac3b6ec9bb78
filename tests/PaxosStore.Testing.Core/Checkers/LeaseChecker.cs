using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>
/// Checks lease expiry in the log. A lease must last at least its last acknowledged TTL, delete all its keys in one
/// revision, and get no new keys afterwards. A restore keeps its keys, and brings those of the backup back on new
/// leases. No lease may remain at the end of a run.
/// </summary>
public sealed class LeaseChecker
{
    private readonly List<string> _violations = [];
    private readonly Dictionary<string, Operation> _authors;
    private readonly Dictionary<long, long> _earliestEnds;
    private readonly ILookup<long, Operation> _revocations;
    private readonly IReadOnlyDictionary<long, long> _seenAt;
    private readonly Dictionary<string, long> _leaseOf = [];
    private readonly Dictionary<long, HashSet<string>> _keysOf = [];
    private readonly Dictionary<long, long> _endedAt = [];

    private LeaseChecker(IReadOnlyList<Operation> operations, IReadOnlyDictionary<long, long> seenAt)
    {
        _seenAt = seenAt;
        _authors = operations.Where(o => o.Value is not null).ToDictionary(o => o.Value!);
        _earliestEnds = LeaseTimes.EarliestEnds(operations.Where(o => o.Outcome != Outcome.Fail));
        _revocations = operations
            .Where(o => o.Kind == OperationKind.LeaseRevoke && o.Outcome != Outcome.Fail)
            .ToLookup(o => o.Lease);
    }

    /// <summary>
    /// Checks the log. <paramref name="seenAt"/> has the time at which a client first saw each revision, where known.
    /// With <paramref name="allEnded"/> every lease must have ended.
    /// </summary>
    public static Verdict Check(
        IReadOnlyList<Operation> operations,
        LogDump log,
        IReadOnlyDictionary<long, long> seenAt,
        bool allEnded
    )
    {
        var checker = new LeaseChecker(operations, seenAt);
        var restoredAt = log.Restore?.Revision ?? long.MaxValue;
        checker.Apply(log.Changes.Where(c => c.Revision < restoredAt));
        if (log.Restore is not null)
        {
            checker.Restore(operations, log.Restore, log.FindDiscarded());
            checker.Apply(log.Changes.Where(c => c.Revision >= restoredAt));
        }

        checker.CheckRevocations(log);
        if (allEnded)
        {
            foreach (var (key, lease) in checker._leaseOf)
            {
                checker._violations.Add($"lease {lease} never ended: {key} is left over");
            }
        }

        return new Verdict(checker._violations);
    }

    private void Apply(IEnumerable<KeyChange> changes)
    {
        foreach (var revision in changes.GroupBy(c => c.Revision))
        {
            Apply(revision.Key, [.. revision]);
        }
    }

    /// <summary>
    /// Checks that a restore has kept exactly the keys that had a lease. The log may lack the last changes before it,
    /// so a key may also have lost its lease by an expiry or a write that no watcher saw.
    /// </summary>
    private void Restore(IReadOnlyList<Operation> operations, Restore restore, RevisionGap discarded)
    {
        var kept = restore.Kept.Where(put => !restore.HasReturned(put)).ToDictionary(put => put.Key);
        var unseen = operations
            .Where(o => o.Mutates && o.Outcome != Outcome.Fail && o.Call <= restore.Return)
            .Where(o => o.Revision == 0 || discarded.Contains(o.Revision))
            .Select(o => o.Key)
            .ToHashSet();
        foreach (var (key, lease) in _leaseOf.Where(leased => !kept.ContainsKey(leased.Key)))
        {
            if (!unseen.Contains(key) && _earliestEnds.GetValueOrDefault(lease) > restore.Return)
            {
                _violations.Add($"lease {lease} lost {key} in the restore");
            }
        }

        var before = new Dictionary<string, long>(_leaseOf);
        _leaseOf.Clear();
        _keysOf.Clear();
        foreach (var put in restore.Kept)
        {
            var lease = _authors.GetValueOrDefault(put.Value!)?.Lease ?? 0;
            if (lease != 0 && restore.HasReturned(put))
            {
                // No client knows the new lease, which takes the place of the former one.
                Attach(new KeyChange(put.Revision, put.Key, put.Value), ~lease);
                continue;
            }

            if (lease == 0 || !(discarded.Contains(put.Revision) || before.GetValueOrDefault(put.Key) == lease))
            {
                _violations.Add($"the restore kept {put}, which had no lease then");
                continue;
            }

            Attach(new KeyChange(put.Revision, put.Key, put.Value), lease);
        }
    }

    private void Apply(long revision, KeyChange[] changes)
    {
        if (changes.All(c => c.IsDelete))
        {
            End(revision, changes);
        }

        foreach (var change in changes)
        {
            if (_leaseOf.Remove(change.Key, out var before))
            {
                _keysOf[before].Remove(change.Key);
            }

            if (
                change.Value is { } value
                && _authors.TryGetValue(value, out var author)
                && author is { Kind: OperationKind.Put, Lease: not 0 }
            )
            {
                Attach(change, author.Lease);
            }
        }
    }

    private void Attach(KeyChange change, long lease)
    {
        if (_endedAt.TryGetValue(lease, out var end))
        {
            _violations.Add(
                $"{change.Key} was attached at revision {change.Revision} to lease {lease}, which ended at {end}"
            );
        }

        _leaseOf[change.Key] = lease;
        if (!_keysOf.TryGetValue(lease, out var keys))
        {
            _keysOf[lease] = keys = [];
        }

        keys.Add(change.Key);
    }

    private void End(long revision, KeyChange[] changes)
    {
        var leases = changes.Select(c => _leaseOf.GetValueOrDefault(c.Key)).Distinct().ToArray();
        if (leases is not [not 0])
        {
            _violations.Add(
                $"revision {revision} deletes [{string.Join(", ", changes.Select(c => c.Key))}], but no "
                    + "single lease owns these keys"
            );
            return;
        }

        var lease = leases[0];
        _endedAt[lease] = revision;
        var left = _keysOf[lease].Except(changes.Select(c => c.Key)).ToArray();
        if (left.Length > 0)
        {
            _violations.Add($"lease {lease} ended at revision {revision} without [{string.Join(", ", left)}]");
        }

        if (
            _seenAt.TryGetValue(revision, out var time)
            && _earliestEnds.TryGetValue(lease, out var earliest)
            && time < earliest
        )
        {
            _violations.Add(
                $"lease {lease} ended too early: revision {revision} was seen {(earliest - time) / 1e6:F0} ms "
                    + "before its time to live was over"
            );
        }
    }

    /// <summary>Checks that each revoked lease ended no later than the revision in the revoke response.</summary>
    private void CheckRevocations(LogDump log)
    {
        foreach (var revoked in _revocations.SelectMany(r => r).Where(r => r.Outcome == Outcome.Ok))
        {
            var late = log.Changes.Where(c =>
                c.Value is { } v
                && c.Revision > revoked.Revision
                && _authors.TryGetValue(v, out var a)
                && a is { Kind: OperationKind.Put }
                && a.Lease == revoked.Lease
            );
            foreach (var change in late)
            {
                _violations.Add(
                    $"{change.Key} was attached at revision {change.Revision} to lease {revoked.Lease}, "
                        + $"revoked by revision {revoked.Revision}"
                );
            }

            if (_endedAt.TryGetValue(revoked.Lease, out var end) && end > revoked.Revision)
            {
                _violations.Add(
                    $"lease {revoked.Lease} ended at revision {end}, although its revocation was acknowledged "
                        + $"at {revoked.Revision}"
                );
            }
        }
    }
}
