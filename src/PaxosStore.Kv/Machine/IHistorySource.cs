using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Holds what compaction has discarded. It is local to a member, so no command may read it. The present state and the
/// events after a revision give the state at that revision.
/// </summary>
public interface IHistorySource
{
    /// <summary>Gets whether the member may still get runs that are older than its oldest one. Thread-safe.</summary>
    bool ExpectsOlderRuns { get; }

    /// <summary>Returns the runs of one history, in any order. They may overlap. Thread-safe.</summary>
    /// <param name="historyId">The <see cref="ClusterMetadata.HistoryId"/>.</param>
    /// <exception cref="KvException"><see cref="KvErrorCode.NotReady"/>: the source is still loading.</exception>
    IReadOnlyList<IHistoryRun> GetRuns(ulong historyId);
}

/// <summary>The events of consecutive revisions, without a gap.</summary>
public interface IHistoryRun
{
    /// <summary>Gets the revisions that are complete. The blocks may also hold parts of their neighbors.</summary>
    RevisionRange Revisions { get; }

    /// <summary>Returns the blocks, oldest first.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.HistoryGap"/>: the run is damaged or gone.</exception>
    IReadOnlyList<HistoryBlock> ReadBlocks();
}

/// <summary>The revisions after one revision, up to and including another.</summary>
public readonly record struct RevisionRange(long After, long Through)
{
    /// <summary>Gets whether the range has no revision.</summary>
    public bool IsEmpty => Through <= After;

    /// <summary>Returns the revisions that both ranges have.</summary>
    public RevisionRange Intersect(RevisionRange other) =>
        new(Math.Max(After, other.After), Math.Min(Through, other.Through));

    /// <summary>Divides this range among runs, newest first. A part that no run holds is a gap, and has null.</summary>
    public IEnumerable<(RevisionRange Part, TRun? Run)> Divide<TRun>(IEnumerable<TRun> runs)
        where TRun : class, IHistoryRun
    {
        var rest = this;
        foreach (var run in runs.OrderByDescending(run => run.Revisions.Through))
        {
            if (rest.Intersect(run.Revisions) is { IsEmpty: false } part)
            {
                if (part.Through < rest.Through)
                {
                    yield return (rest with { After = part.Through }, null);
                }

                yield return (part, run);
                rest = rest with { Through = part.After };
            }
        }

        if (!rest.IsEmpty)
        {
            yield return (rest, null);
        }
    }

    /// <inheritdoc/>
    public override string ToString() => After + 1 == Through ? $"{Through}" : $"{After + 1} to {Through}";
}

/// <summary>Describes a <see cref="HistoryBlock"/>, so that a reader can pass over it.</summary>
/// <param name="Revisions">
/// The revisions that a run has if it begins or ends with this block. A large revision spans several blocks.
/// </param>
/// <param name="FirstRevision">The revision of the first event, or 0 if there is none.</param>
/// <param name="LastRevision">The revision of the last event, or 0 if there is none.</param>
/// <param name="MinUnixMs">The earliest time of an event.</param>
/// <param name="MaxUnixMs">The latest time of an event.</param>
/// <param name="Keys">A range that holds the internal keys of all events.</param>
/// <param name="LogTime">The log time of the compaction.</param>
public readonly record struct BlockSummary(
    RevisionRange Revisions,
    long FirstRevision,
    long LastRevision,
    long MinUnixMs,
    long MaxUnixMs,
    KeyRange Keys,
    TimeSpan LogTime
)
{
    /// <summary>Gets the author that a thinning would take the most from, or null if the block has no event.</summary>
    public MainAuthor? MainAuthor { get; init; }

    /// <summary>Returns the summary of a block that has no event.</summary>
    public static BlockSummary WithoutEvents(RevisionRange revisions, TimeSpan logTime) =>
        new(revisions, 0, 0, 0, 0, KeyRange.Prefix(new byte[] { 0xFE }), logTime);

    /// <summary>Returns whether the block may have an event for a range of internal keys.</summary>
    internal bool MayHave(in KeyRange range) =>
        Keys.Contains(range.Start.Span) || (!range.IsSingle && range.Contains(Keys.Start.Span));
}

/// <summary>The author whose replaced values and long keys take the most of a <see cref="HistoryBlock"/>.</summary>
/// <param name="Name">The user, or the address of a client without a name.</param>
/// <param name="Bytes">The size of the values that its changes have replaced, and of the ends of its long keys.</param>
/// <param name="IsAlone">Whether it has made all changes of the block.</param>
/// <param name="HasLostValues">Whether the block lacks those bytes, to save space.</param>
public sealed record MainAuthor(string Name, int Bytes, bool IsAlone, bool HasLostValues = false)
{
    /// <summary>A user is one author through all its addresses and APIs.</summary>
    internal static string NameOf(Author? author) =>
        author?.User is { Length: > 0 } user ? user : author?.Address ?? "";
}

/// <summary>
/// Some consecutive events, each with the version that it replaced. The values are apart, because most readers need
/// few of them.
/// </summary>
public abstract class HistoryBlock(BlockSummary summary)
{
    /// <summary>Gets the summary.</summary>
    public BlockSummary Summary => summary;

    /// <summary>Returns the encoded events.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.HistoryGap"/>: the block is damaged or gone.</exception>
    public abstract ReadOnlyMemory<byte> ReadEvents();

    /// <summary>Returns the replaced values, one after the other.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.HistoryGap"/>: the block is damaged or gone.</exception>
    public abstract ReadOnlyMemory<byte> ReadValues();
}
