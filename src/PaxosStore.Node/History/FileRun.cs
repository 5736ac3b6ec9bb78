using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.History;

/// <summary>Consecutive intact blocks of one file. Any thread may read them.</summary>
/// <param name="Files">The files, which learn of any damage that a reader finds.</param>
/// <param name="Name">The file.</param>
/// <param name="Offset">The position of the first block.</param>
/// <param name="End">The position after the last block.</param>
/// <param name="Revisions">The complete revisions.</param>
/// <param name="LogTime">The log time of the last block.</param>
internal sealed record FileRun(
    HistoryFiles Files,
    string Name,
    long Offset,
    long End,
    RevisionRange Revisions,
    TimeSpan LogTime
) : IHistoryRun
{
    /// <inheritdoc cref="ClusterMetadata.HistoryId"/>
    public ulong HistoryId { get; } = HistoryFiles.ParseName(Name).HistoryId;

    /// <summary>Returns the run that a block begins.</summary>
    public static FileRun From(HistoryFiles files, string name, BlockFrame first) =>
        new(files, name, first.Offset, first.End, first.Summary.Revisions, first.Summary.LogTime);

    /// <summary>Returns this run with the block that follows it in the file.</summary>
    public FileRun Add(BlockFrame next) =>
        this with
        {
            End = next.End,
            Revisions = Revisions with { Through = next.Summary.Revisions.Through },
            LogTime = next.Summary.LogTime,
        };

    public IReadOnlyList<HistoryBlock> ReadBlocks() =>
        Read(file =>
        {
            var blocks = BlockFrame.ReadAll(file, Offset, End).Select(frame => new Block(this, frame)).ToList();
            return blocks is [.., var last] && last.End == End ? blocks : null;
        });

    /// <summary>Reads from the file. A result of null means damage.</summary>
    private T Read<T>(Func<Stream, T?> read)
        where T : class
    {
        try
        {
            using var file = Files.Disk.Open(Name);
            if (read(file) is { } result)
            {
                return result;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The check of the file finds out whether it has expired, or whether the error lasts.
        }

        Files.Suspect(Name);
        throw new KvException(KvErrorCode.HistoryGap);
    }

    private sealed class Block(FileRun run, BlockFrame frame) : HistoryBlock(frame.Summary)
    {
        public long End => frame.End;

        public override ReadOnlyMemory<byte> ReadEvents() => run.Read(file => frame.Events.Read(file));

        public override ReadOnlyMemory<byte> ReadValues() => run.Read(file => frame.Values.Read(file));
    }
}
