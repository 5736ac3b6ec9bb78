using System.Collections.Concurrent;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Remembers which records answer a question, such as "the critical checks" or "the instances of web with the tag
/// blue". The first read scans. A later one looks only at its last answer and at the records that have changed since.
/// </summary>
/// <remarks>
/// The index is local to the member and thread-safe. A stored index would make each registration cost more, and would
/// need a new format. This one pays only for what clients ask, and the memory account can take it back at any time.
/// </remarks>
/// <param name="account">The account that pays for the answers.</param>
public sealed class CatalogIndex(MemoryAccount account) : IDisposable
{
    /// <summary>A scan of fewer records is as fast as the index.</summary>
    internal const int MinRecords = 64;

    // Clients choose the questions, so an account without a limit would keep an answer for each tag that they invent.
    private const long MaxBytes = 32 << 20;

    private readonly Lock _gate = new();
    private Answers? _answers;

    /// <inheritdoc/>
    public void Dispose() => _answers?.Dispose();

    /// <summary>Returns the live records of a table that match, in the order of their keys.</summary>
    /// <param name="view">The state.</param>
    /// <param name="table">The table.</param>
    /// <param name="question">A name that only this condition has.</param>
    /// <param name="candidates">Returns all records that may match, in the order of their keys.</param>
    /// <param name="matches">The condition.</param>
    /// <param name="isPerRecord">
    /// Whether the condition depends on nothing but the record. If not, any change of the table needs a new scan.
    /// </param>
    internal IEnumerable<KeyVersion> Find(
        KvView view,
        byte table,
        string question,
        Func<IEnumerable<KeyVersion>> candidates,
        Func<KeyVersion, bool> matches,
        bool isPerRecord = true
    )
    {
        var range = KeyRange.Prefix(CatalogKeys.Of(table));
        var changedAt = KeyTree.GetMaxModRevision(view.Root, range);
        var answers = OpenAnswers();

        // A restore brings back records with their old revisions, so nothing marks them as changed.
        var known = answers.Find(question) is { } last && last.Incarnation == view.Cluster.Incarnation ? last : null;
        if (known is not null && known.Revision <= view.Revision && changedAt <= known.Revision)
        {
            // A compaction hides a delete. The deleted record may have been the reason why another one did not match.
            if (isPerRecord || FindLive(view, known.Keys).Count() == known.Keys.Length)
            {
                return FindLive(view, known.Keys);
            }
        }

        var versions =
            known is null || known.Revision > view.Revision || !isPerRecord
                ? candidates()
                : FindLive(view, known.Keys)
                    .Where(version => version.ModRevision <= known.Revision)
                    .Concat(view.Reader.LiveSince(range, known.Revision));
        var keys = new List<byte[]>();
        foreach (var version in versions.Where(matches))
        {
            view.Reader.Budget?.Charge(MemoryFactors.IndexedKeyBytes + version.Key.Length, 0);
            keys.Add(version.Key);
        }

        keys.Sort(ByteOrder.Instance);
        if (known is null || known.Revision < view.Revision)
        {
            answers.Keep(question, new Answer(view.Cluster.Incarnation, view.Revision, [.. keys]));
        }

        return FindLive(view, keys);
    }

    /// <summary>A compaction drops the tombstone of a deleted record, so an answer may still have its key.</summary>
    private static IEnumerable<KeyVersion> FindLive(KvView view, IEnumerable<byte[]> keys) =>
        keys.Select(view.Find).OfType<KeyVersion>();

    private Answers OpenAnswers()
    {
        lock (_gate)
        {
            if (_answers is { IsUsable: true })
            {
                return _answers;
            }

            _answers?.Dispose();
            return _answers = new Answers(account);
        }
    }

    private sealed record Answer(ulong Incarnation, long Revision, byte[][] Keys);

    /// <summary>All answers are one holder of memory, and are dropped together.</summary>
    private sealed class Answers : MemoryHolder
    {
        private readonly ConcurrentDictionary<string, Answer> _byQuestion = new();

        public Answers(MemoryAccount account)
            : base(account)
        {
            Owner = "catalog index";
            Open();
        }

        public bool IsUsable => !IsClosed && Bytes <= MaxBytes;

        public Answer? Find(string question) => _byQuestion.GetValueOrDefault(question);

        /// <summary>Stores an answer, unless the memory is short or another read has just stored one.</summary>
        public void Keep(string question, Answer answer)
        {
            var bytes = Measure(question, answer);
            if (!TryCharge(bytes))
            {
                return;
            }

            var former = Find(question);
            var isKept = former is null
                ? _byQuestion.TryAdd(question, answer)
                : _byQuestion.TryUpdate(question, answer, former);
            var dropped = isKept ? former : answer;
            Release(dropped is null ? 0 : Measure(question, dropped));
        }

        protected internal override void OnCancelled() => Dispose();

        protected override void OnDisposed() => _byQuestion.Clear();

        private static long Measure(string question, Answer answer) =>
            MemoryFactors.RecordBytes
            + (sizeof(char) * question.Length)
            + answer.Keys.Sum(key => (long)MemoryFactors.IndexedKeyBytes + key.Length);
    }
}
