using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>
/// Keeps a <see cref="PastChange"/> for each compacted revision that changed an entry. Four queues have their own room:
/// for signed-in users and for others, each for deletes and for other changes. So heartbeats displace no delete, and a
/// caller who has not signed in displaces nothing that a user did.
/// </summary>
internal sealed class ChangeRecorder
{
    private const int Queues = 4;

    private readonly List<PastChange> _newestFirst = [];
    private readonly long[] _freeBytes;

    private ChangeRecorder(long maxBytes) => _freeBytes = [.. Enumerable.Repeat(maxBytes / Queues, Queues)];

    /// <summary>Records what the batch has compacted. The next batch frees those versions.</summary>
    public static void RecordCompactions(KvState state)
    {
        var compactions = state.Store.Compactions;
        if (compactions.Count == 0)
        {
            return;
        }

        var recorder = new ChangeRecorder(state.Quota.CacheBytes);
        for (var i = compactions.Count - 1; i >= 0; i--)
        {
            recorder.Add(compactions[i], state.Store.History.View);
        }

        for (var i = state.PastChanges.Length - 1; i >= 0; i--)
        {
            recorder.Add(state.PastChanges[i]);
        }

        recorder._newestFirst.Reverse();
        state.PastChanges = [.. recorder._newestFirst];
        compactions.Clear();
    }

    private static int QueueOf(Author author, int deleted) => (author.IsSignedIn ? 2 : 0) + (deleted > 0 ? 1 : 0);

    private void Add(Compaction compaction, HistoryView history)
    {
        for (var position = compaction.End - 1; position >= compaction.Start; )
        {
            var sum = default(ChangeSum);
            var last = history[position]!;
            for (; position >= compaction.Start && history[position]!.ModRevision == last.ModRevision; position--)
            {
                if (EntryNames.Of(history[position]!) is { } name)
                {
                    sum.Add(history[position]!, name);
                }
            }

            if (sum.First is not null && compaction.Authors.TryGetValue(last.AuthorId, out var author))
            {
                Add(sum, author);
            }
        }
    }

    private void Add(in ChangeSum sum, Author author)
    {
        // A large compaction fills the queues early, and must not allocate a record for each further revision.
        if (_freeBytes[QueueOf(author, sum.Deleted)] > 0)
        {
            var prefix = sum.Prefix[..Math.Min(sum.Prefix.Length, PastChange.MaxPrefixBytes)].ToArray();
            var (revision, unixMs) = (sum.First!.ModRevision, sum.First.ModifiedAtUnixMs);
            Add(new PastChange(revision, unixMs, author, sum.Space, prefix, sum.Created, sum.Changed, sum.Deleted));
        }
    }

    private void Add(PastChange change)
    {
        ref var freeBytes = ref _freeBytes[QueueOf(change.Author, change.Deleted)];
        freeBytes -= change.Bytes;
        if (freeBytes >= 0)
        {
            _newestFirst.Add(change);
        }
    }
}
