using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.History;

// Keeps the history within its size limit by dropping old values of the client (author) that uses the most space.
internal sealed partial class HistoryFiles
{
    // In the budget of TryThin, a thinned file counts as at least 1/128 of a full one. Thinned files can be tiny, so
    // their real size would not limit their number.
    private const int MaxThinnedPerFile = 128;

    /// <summary>
    /// Thins one file: it rewrites the oldest file with values or long keys of the largest author, without those.
    /// </summary>
    /// <remarks>
    /// If the oldest file always went first, one client that overwrites a large value for a minute would end the undo
    /// of all others. Two quarters of the limit keep this rule from doing harm itself:
    /// <list type="bullet">
    /// <item>The author keeps a quarter for its newest values. A large delete by mistake makes an operator the largest
    /// author, and must still be undone.</item>
    /// <item>Thinned files take at most a quarter. Otherwise old events would evict all new values.</item>
    /// </list>
    /// </remarks>
    /// <param name="historyId">The history.</param>
    /// <param name="maxBytes">The limit of all files.</param>
    /// <param name="freeBytes">The space that the new file may take beside the old one.</param>
    /// <returns>The author, or null if the oldest file should go instead.</returns>
    /// <exception cref="IOException">A file can't be read, written or deleted. No revision is lost.</exception>
    public string? TryThin(ulong historyId, long maxBytes, long freeBytes)
    {
        var runs = GetRuns(historyId).OrderBy(run => run.Revisions.Through).ToList();
        var (author, bytes) = runs.SelectMany(run => run.AuthorBytes)
            .AggregateBy(share => share.Key, 0L, (sum, share) => sum + share.Value)
            .OrderByDescending(share => share.Value)
            .FirstOrDefault();
        var thinnedBytes = runs.Where(run => run.IsThinned)
            .Sum(run => Math.Max(run.End - run.Offset, FileBytes / MaxThinnedPerFile));
        if (bytes == 0 || runs[0].IsOnlyOf(author) || thinnedBytes >= maxBytes / 4)
        {
            return null;
        }

        var oldest = runs.First(run => run.AuthorBytes.GetValueOrDefault(author) > 0);
        if (
            bytes - oldest.AuthorBytes[author] < maxBytes / 4
            || oldest.Name == _open?.Name
            || _lengths[oldest.Name] > freeBytes
        )
        {
            return null;
        }

        var thinned = runs.FindAll(run => run.Name == oldest.Name).ConvertAll(run => WriteThinned(run, author));
        _runs = _runs.AddRange(thinned);
        Delete(oldest.Name);
        return author;
    }

    /// <summary>Writes a durable file. After an error it has no run, so <see cref="Erase"/> deletes it.</summary>
    private FileRun WriteThinned(FileRun run, string author)
    {
        var name = GetName(run.Revisions.After + 1, run.HistoryId);
        using var file = disk.Create(name);
        SetLength(name, 0);
        FileRun? thinned = null;
        try
        {
            foreach (var block in run.ReadBlocks())
            {
                var frame = BlockFrame.Write(
                    file,
                    block.Summary.MainAuthor?.Name == author ? new ThinnedBlock(block) : block
                );
                thinned = thinned?.Add(frame) ?? FileRun.From(this, name, frame);
                SetLength(name, frame.End);
            }
        }
        catch (KvException e) when (e.Code == KvErrorCode.HistoryGap)
        {
            throw new IOException($"{run.Name} is damaged", e);
        }

        disk.Flush(file);
        return thinned!;
    }
}
