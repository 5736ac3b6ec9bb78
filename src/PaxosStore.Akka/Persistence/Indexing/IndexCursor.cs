using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>
/// How far the index has followed the journal. Each transaction that adds to the index compares and replaces it, so any
/// number of nodes can index at once.
/// </summary>
/// <param name="Revision">Every write up to this revision is in the index.</param>
/// <param name="End">Every offset up to this one has all its entries. Queries read no further.</param>
/// <param name="Assigned">
/// The highest offset that a write has. It exceeds <paramref name="End"/> while a write with many tags is indexed in
/// several transactions.
/// </param>
/// <param name="Version">The version of the cursor's key after this value was put.</param>
/// <param name="Incarnation">The incarnation of the store in which it was put; empty if that is unknown.</param>
/// <param name="Round">
/// The <see cref="IndexRound"/> that has put it. Two rounds can reach the same numbers with different entries, and the
/// next transaction of one must not continue the other.
/// </param>
internal readonly record struct IndexCursor(
    long Revision,
    long End,
    long Assigned,
    long Version,
    string Incarnation,
    Guid Round
)
{
    /// <summary>Parses the result of reading the cursor's key.</summary>
    public static IndexCursor From(RangeResult read)
    {
        if (read.Entries is not [var entry])
        {
            return new IndexCursor(0, 0, 0, 0, Incarnation: "", Guid.Empty);
        }

        return
            entry.Value.ToString().Split(' ')
                is [var first, var second, var third, var fourth, var incarnation, var last]
            && long.TryParse(first, out var revision)
            && long.TryParse(second, out var end)
            && long.TryParse(third, out var assigned)
            && long.TryParse(fourth, out var version)
            && Guid.TryParse(last, out var round)
            ? new IndexCursor(revision, end, assigned, version, incarnation, round)
            : throw StreamKeys.Foreign(entry);
    }

    /// <summary>
    /// Returns whether an indexer has put this value. If <c>paxosctl revert</c> or a copy of the keys has put it, the
    /// index has gone back as in a restore, and its revision may be one of another store.
    /// </summary>
    public bool IsOriginalIn(RangeResult read) =>
        read.Entries is [var entry] && entry.Version == Version && entry.ModRevision > Revision;

    public Bytes ToBytes() => $"{Revision} {End} {Assigned} {Version} {Incarnation} {Round}";
}
