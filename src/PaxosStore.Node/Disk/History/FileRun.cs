using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.History;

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

    /// <summary>Gets the approximate space of each block's <see cref="MainAuthor.Bytes"/>, by name.</summary>
    public ImmutableSortedDictionary<string, long> AuthorBytes { get; private init; } =
        ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal);

    /// <summary>Gets whether a block has lost the values of its main author.</summary>
    public bool IsThinned { get; private init; }

    private bool HasSharedBlock { get; init; }

    /// <summary>Returns the run that a block begins.</summary>
    public static FileRun From(HistoryFiles files, string name, BlockFrame first) =>
        new FileRun(files, name, first.Offset, first.End, first.Summary.Revisions, first.Summary.LogTime).Add(first);

    /// <summary>Returns this run with the block that follows it in the file.</summary>
    public FileRun Add(BlockFrame next) =>
        AddAuthor(next) with
        {
            End = next.End,
            Revisions = Revisions with { Through = next.Summary.Revisions.Through },
            LogTime = next.Summary.LogTime,
        };

    /// <summary>Returns whether one author has made all changes.</summary>
    public bool IsOnlyOf(string author) => !HasSharedBlock && AuthorBytes.Keys.All(name => name == author);

    public IReadOnlyList<HistoryBlock> ReadBlocks() =>
        Read(file =>
        {
            var blocks = BlockFrame.ReadAll(file, Offset, End).Select(frame => new Block(this, frame)).ToList();
            return blocks is [.., var last] && last.End == End ? blocks : null;
        });

    private FileRun AddAuthor(BlockFrame block)
    {
        if (block.Summary.MainAuthor is not { } main)
        {
            return this;
        }

        var bytes = main.HasLostValues
            ? 0
            : ((long)block.Events.Bytes + block.Values.Bytes)
                * main.Bytes
                / Math.Max(1L, (long)block.Events.RawBytes + block.Values.RawBytes);
        return this with
        {
            AuthorBytes = AuthorBytes.SetItem(main.Name, AuthorBytes.GetValueOrDefault(main.Name) + bytes),
            IsThinned = IsThinned || main.HasLostValues,
            HasSharedBlock = HasSharedBlock || !main.IsAlone,
        };
    }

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
            // Handle it like damage. Suspect, below, schedules a new scan of the file, which finds out whether the file
            // was deleted, is damaged, or can be read again.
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
